//go:build long || race || simbugs

package library

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"iter"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/store"
)

// database is a node or a client.
type database interface {
	store.GuardedStore
	Update(ctx context.Context, key string, change func([]store.Version) ([]byte, error), options ...store.Option) (*store.Context, error)
	Expiry(key string, options ...store.Option) *store.Expiry
	NewSession() *store.Session
	NewSessionSize(maxBytes int) *store.Session
	GetMany(ctx context.Context, keys iter.Seq[string], options ...store.Option) iter.Seq[store.Got]
	PutMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote]
	DeleteMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote]
}

// onBothInLab runs a test with the first node of a lab, and with a client of another lab. change may be nil.
func onBothInLab(t *testing.T, machines int, change func(*dynamo.Config), test func(t *testing.T, l *lab, c database)) {
	t.Helper()
	t.Run("node", func(t *testing.T) {
		inLab(t, machines, 1, change, func(t *testing.T, l *lab) { test(t, l, l.hosts[0].node) })
	})
	t.Run("client", func(t *testing.T) {
		inLab(t, machines, 1, change, func(t *testing.T, l *lab) {
			cfg := client.DefaultConfig()
			cfg.Dial = l.net.Dialer("client")
			c := must(client.New(t.Context(), []string{l.hosts[0].node.Addr()}, cfg))(t)
			defer c.Close()
			test(t, l, c)
		})
	})
}

// crash ends the node of machine i at once. The machine stays up, so connections to it fail. Many messages for a
// silent machine would block a sender that holds a mutex, and then virtual time stands still.
func (l *lab) crash(i int) {
	l.t.Helper()
	l.powerOff(i)
	l.net.PowerOn(l.hosts[i].name)
}

// onDatabases is onBoth for a test that needs more than a store.Store.
func onDatabases(t *testing.T, test func(t *testing.T, c database)) {
	t.Helper()
	onBoth(t, func(t *testing.T, s store.Store) { test(t, s.(database)) })
}

// A program can replace a client by a node.
func TestNodeHasAllMethodsOfClient(t *testing.T) {
	t.Parallel()
	node, c := reflect.ValueOf(new(dynamo.Node)), reflect.ValueOf(new(client.Client))
	for i := range c.NumMethod() {
		name := c.Type().Method(i).Name
		if m := node.MethodByName(name); name != "Close" && (!m.IsValid() || m.Type() != c.Method(i).Type()) {
			t.Errorf("a node has no method %s %v", name, c.Method(i).Type())
		}
	}
}

// A program needs only one of the packages, and can replace one by the other.
func TestBothPackagesHaveAllNamesOfStore(t *testing.T) {
	t.Parallel()
	meant := map[string]string{
		"dynamo.ErrUnauthenticated": "the program of a node is no user",
		"dynamo.ErrForbidden":       "the program of a node is no user",
		"client.ErrNotReady":        "the client asks another node",
		"client.ErrStopped":         "the client asks another node",
	}
	shared := exportedNames(t, "../../store")
	for pkg, folder := range map[string]string{"dynamo": "../..", "client": "../../client"} {
		has := exportedNames(t, folder)
		for name := range shared {
			if reason := meant[pkg+"."+name]; has[name] != (reason == "") {
				t.Errorf("%s.%s exists: %t; the reason for a gap: %q", pkg, name, has[name], reason)
			}
		}
	}
}

// exportedNames returns the exported names of the package in a folder.
func exportedNames(t *testing.T, folder string) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	for _, path := range must(filepath.Glob(filepath.Join(folder, "*.go")))(t) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for name := range must(parser.ParseFile(token.NewFileSet(), path, nil, 0))(t).Scope.Objects {
			if ast.IsExported(name) {
				names[name] = true
			}
		}
	}
	if !names["Store"] {
		t.Fatalf("%s has only the names %v", folder, names)
	}
	return names
}
