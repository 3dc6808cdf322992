//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/examples/internal/demo"
	"github.com/dynamo-kv/dynamo/examples/internal/demotest"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

func Example() {
	if err := demo.Run("", run); err != nil {
		fmt.Println(err)
	}
	// Output:
	// after the login: map[user:ada]
	// after a change: map[theme:dark user:ada]
	// after the logout: no session
	// after a late change: no session
}

// sessionStore is Sessions, or the functions of sessions.sh.
type sessionStore interface {
	Create(ctx context.Context, user string) (string, error)
	Load(ctx context.Context, id string) (map[string][]byte, error)
	Set(ctx context.Context, id, field, value string) error
	Destroy(ctx context.Context, id string) error
}

// opener returns a session store that uses a node.
type opener func(t *testing.T, node *dynamo.Node, idle time.Duration) sessionStore

func TestSessions(t *testing.T) {
	nodes := demotest.Cluster(t)
	testAll(t, "node", nodes, func(_ *testing.T, node *dynamo.Node, idle time.Duration) sessionStore { return Sessions{node, idle} })
	testAll(t, "client", nodes, func(t *testing.T, node *dynamo.Node, idle time.Duration) sessionStore {
		t.Helper()
		return Sessions{demotest.Client(t, node), idle}
	})
}

// testAll runs all cases with one kind of session store.
func testAll(t *testing.T, name string, nodes []*dynamo.Node, open opener) {
	t.Helper()
	t.Run(name+"/expires", func(t *testing.T) { testExpires(t, nodes[0], open) })
	t.Run(name+"/extended", func(t *testing.T) { testExtended(t, nodes[1], open) })
	t.Run(name+"/logout", func(t *testing.T) { testLogout(t, open(t, nodes[2], time.Hour)) })
	t.Run(name+"/concurrent", func(t *testing.T) { testConcurrent(t, nodes, open) })
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t *testing.T, s sessionStore) string {
	t.Helper()
	id, err := s.Create(t.Context(), "ada")
	check(t, err)
	return id
}

func wantNone(t *testing.T, s sessionStore, id string) {
	t.Helper()
	if fields, err := s.Load(t.Context(), id); !errors.Is(err, ErrNoSession) {
		t.Errorf("the session %q has %s (%v); want none", id, fields, err)
	}
}

// A session that nobody uses expires.
func testExpires(t *testing.T, node *dynamo.Node, open opener) {
	s := open(t, node, 50*time.Millisecond)
	id := create(t, s)
	eventually.True(t, "the session to expire", func() bool {
		_, err := node.Expiry("session:" + id).Time(t.Context()) // unlike Load, it does not extend the session
		if errors.Is(err, dynamo.ErrKeyNotFound) {
			return true
		}
		check(t, err)
		return false
	})
	wantNone(t, s, id)
}

// A load extends a session, and writes none of its fields.
func testExtended(t *testing.T, node *dynamo.Node, open opener) {
	id := create(t, open(t, node, time.Hour))
	// A delete with this context removes only what was written so far.
	created := contextOf(t, node, "session:"+id)
	s := open(t, node, 3*time.Hour)
	_, err := s.Load(t.Context(), id)
	check(t, err)
	expires, err := node.Expiry("session:" + id).Time(t.Context())
	if left := time.Until(expires); err != nil || left <= 2*time.Hour || left > 3*time.Hour {
		t.Errorf("after a load the session expires in %v (%v); want 3h", left, err)
	}
	_, err = node.Delete(t.Context(), "session:"+id, created)
	check(t, err)
	wantNone(t, s, id)
}

// contextOf returns a context that covers the present fields of a map.
func contextOf(t *testing.T, node *dynamo.Node, key string) *dynamo.Context {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+node.Addr()+"/v1/maps/"+key, nil)
	check(t, err)
	answer, err := http.DefaultClient.Do(r)
	check(t, err)
	check(t, answer.Body.Close())
	seen, err := dynamo.ParseContext(answer.Header.Get("Dynamo-Context"))
	check(t, err)
	return seen
}

// Neither a late change nor a strange ID leads to a session.
func testLogout(t *testing.T, s sessionStore) {
	id := create(t, s)
	wantNone(t, s, id+"?r=1")
	check(t, s.Destroy(t.Context(), id))
	wantNone(t, s, id)
	check(t, s.Set(t.Context(), id, "theme", "dark"))
	if err := s.Set(t.Context(), id, "user", "bob"); err == nil {
		t.Error("the user can be changed")
	}
	wantNone(t, s, id)
}

// Requests that load and change a session through different nodes leave one session with all their fields.
func testConcurrent(t *testing.T, nodes []*dynamo.Node, open opener) {
	s := open(t, nodes[0], time.Hour)
	id := create(t, s)
	var requests errgroup.Group
	for _, node := range nodes {
		s := open(t, node, time.Hour)
		requests.Go(func() error {
			_, err := s.Load(t.Context(), id)
			return errors.Join(err, s.Set(t.Context(), id, node.ID(), `a "b" \n`), s.Set(t.Context(), id, "last", node.ID()))
		})
	}
	check(t, requests.Wait())
	fields, err := s.Load(t.Context(), id)
	check(t, err)
	last := string(fields["last"])
	want := fmt.Sprintf(`map[last:%s n1:a "b" \n n2:a "b" \n n3:a "b" \n user:ada]`, last)
	if got := fmt.Sprintf("%s", fields); got != want || fields[last] == nil {
		t.Errorf("the session is %s; want %s, with a node in last", got, want)
	}
}

func TestOnlyOwnKeysChange(t *testing.T) {
	demotest.CheckOwnKeys(t, func(addr string) error { return demo.Run(addr, run) })
}
