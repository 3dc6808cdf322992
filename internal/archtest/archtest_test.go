package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/dynamo-kv/dynamo"

// floors lists all packages from the bottom up, as folders. An entry that ends in "/..."
// includes all folders below it.
func floors() [][]string {
	return [][]string{
		{"internal/id", "internal/bug", "internal/decode"},
		{"internal/invariant"},
		{
			"internal/version", "internal/ring", "internal/merkle", "internal/phi", "internal/breaker", "internal/backoff",
			"internal/admission", "internal/latency", "internal/histogram", "internal/space", "internal/remoteclock",
		},
		{"internal/kv", "internal/decision"},
		{"internal/types"},
		{"internal/core"},
		{"internal/peercall", "internal/nodestatus", "internal/quorum"},
		{
			"internal/replica", "internal/coordinator", "internal/handoff",
			"internal/antientropy", "internal/membership/...", "internal/forget", "internal/guarded",
		},
		{"internal/node"}, // the last one without IO
		{"internal/credentials", "internal/openfiles", "internal/safefile", "internal/textfile", "internal/shell", "internal/opaque", "internal/watchdog"},
		{"store"},
		{"internal/wrap"},
		{"api/...", "internal/certs", "internal/frame"},
		{"internal/nodehttp"},
		{"internal/backup"},
		{"client", "internal/users"}, // so it depends on no node and no storage engine
		{"internal/rules"},
		{
			"internal/storage/...", "internal/transport/...", "internal/runtime", "internal/server/...",
			"internal/tracing", "internal/bench/...", "internal/procs", "internal/self",
		},
		{"internal/metrics", "internal/rpc", "internal/enginebench", "internal/migrate", "internal/doctor"},
		{"internal/settings", "internal/service"},
		{"internal/testaccess"},
		{"."},
		{"cmd/dynamo/internal/cli"},
		{"cmd/dynamo/internal/remote", "cmd/dynamo/internal/serve"},
		{"cmd/dynamo/internal/access", "cmd/dynamo/internal/sizing", "cmd/dynamo/internal/lock"},
		{"cmd/dynamo/internal/keys", "cmd/dynamo/internal/cluster", "cmd/dynamo/internal/data", "cmd/dynamo/internal/benchmark"},
		{"cmd/dynamo"},
		{"internal/testkit/..."}, // so nothing that ships imports it
		{"cmd/dynamo/internal/clitest"},
		{"test/...", "examples/...", "internal/archtest"},
	}
}

// importers lists the only packages that may import some packages.
func importers() map[string][]string {
	return map[string][]string{
		"internal/node":       {"internal/runtime", "internal/testkit/sim"}, // so the simulator runs the same code
		"internal/server":     {"internal/service"},                         // what other protocols need too is in internal/rules
		"internal/testaccess": {"."},                                        // and tests
		"internal/opaque":     {"store", "internal/wrap", "client", "."},
		"api/dynamo/v1":       {"internal/transport/...", "internal/server/...", "client", "internal/testkit/...", "test/...", "examples/..."},
	}
}

// libraries lists what packages without IO import from other modules.
func libraries() []string {
	return []string{"github.com/cespare/xxhash/v2", "github.com/tidwall/btree"}
}

// TestPackages checks all files of the module except tests.
func TestPackages(t *testing.T) {
	for name, file := range sources(t) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, problem := range check(path.Dir(name), file) {
			t.Errorf("%s: %s", name, problem)
		}
	}
}

// TestRandomPropertiesAreSeeded checks that the tests of each package that import rapid also import
// internal/testkit/seeded, so that they check the same properties in each run.
func TestRandomPropertiesAreSeeded(t *testing.T) {
	random, seeded := make(map[string]bool), make(map[string]bool)
	for name, file := range sources(t) {
		for _, spec := range file.Imports {
			switch spec.Path.Value {
			case `"pgregory.net/rapid"`:
				random[path.Dir(name)] = true
			case `"` + module + `/internal/testkit/seeded"`:
				seeded[path.Dir(name)] = true
			}
		}
	}
	delete(random, "internal/testkit/seeded")
	if len(random) == 0 {
		t.Error("no package imports rapid")
	}
	for pkg := range random {
		if !seeded[pkg] {
			t.Errorf("the tests of %s begin with another seed in each run: let one of them import %s/internal/testkit/seeded", pkg, module)
		}
	}
}

// sources parses all Go files of the module.
func sources(t *testing.T) map[string]*ast.File {
	t.Helper()
	root, parsed, files := os.DirFS("../.."), make(map[string]*ast.File), token.NewFileSet()
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			_, err := fs.Stat(root, path.Join(name, "go.mod"))
			if name != "." && (err == nil || d.Name()[0] == '.' || d.Name() == "testdata") {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		parsed[name], err = parser.ParseFile(files, name, source, parser.SkipObjectResolution)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// TestCheck shows that check finds each kind of problem.
func TestCheck(t *testing.T) {
	for _, tt := range []struct{ pkg, code, want string }{
		{"internal/nowhere", ``, "add internal/nowhere to floors()"},
		{"internal/id", `import _ "github.com/dynamo-kv/dynamo/internal/ring"`, "may not import internal/ring"},
		{"internal/ring", `import _ "github.com/dynamo-kv/dynamo/internal/version"`, "may not import internal/version"},
		{"client", `import _ "github.com/dynamo-kv/dynamo/internal/runtime"`, "may not import internal/runtime"},
		{"internal/metrics", `import _ "github.com/dynamo-kv/dynamo/internal/node"`, "may not import internal/node"},
		{"cmd/dynamo", `import _ "github.com/dynamo-kv/dynamo/internal/testkit/memconn"`, "may not import internal/testkit/memconn"},
		{"internal/node", `import _ "sync/atomic"`, "may not import sync/atomic"},
		{"internal/node", `import _ "github.com/cockroachdb/pebble/v2"`, "may not import github.com/cockroachdb/pebble/v2"},
		{"internal/node", `func f() { go f() }`, "may not start a goroutine"},
		{"internal/users", `func f() { os.Rename(a, b) }`, "may not call os.Rename; safefile.Rename also syncs the folder"},
		{"internal/node", `import _ "github.com/dynamo-kv/dynamo/internal/core"`, ""},
		{"internal/storage/lss", `import _ "github.com/dynamo-kv/dynamo/internal/storage/vfs"`, ""},
		{"internal/runtime", `import _ "sync"; func f() { go f() }`, ""},
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p;"+tt.code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(check(tt.pkg, file), "\n"); got != tt.want {
			t.Errorf("%s with %s: got %q, want %q", tt.pkg, tt.code, got, tt.want)
		}
	}
}

// check returns the problems of a file of a package.
func check(pkg string, file *ast.File) []string {
	floor, entry := find(pkg)
	if floor < 0 {
		return []string{"add " + pkg + " to floors()"}
	}
	lastWithoutIO, _ := find("internal/node")
	withoutIO := floor <= lastWithoutIO && pkg != "internal/bug" // it has an atomic switch for tests
	var problems []string
	for _, spec := range file.Imports {
		name, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			return []string{err.Error()}
		}
		allowed := !withoutIO || allowedWithoutIO(name)
		if name == module || strings.HasPrefix(name, module+"/") {
			name = path.Clean(strings.TrimPrefix(strings.TrimPrefix(name, module), "/"))
			target, family := find(name)
			only, restricted := importers()[name]
			allowed = (target < floor || family == entry && strings.HasSuffix(entry, "/...")) &&
				(!restricted || slices.ContainsFunc(only, func(entry string) bool { return matches(entry, pkg) }))
		}
		if !allowed {
			problems = append(problems, "may not import "+name)
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if _, ok := n.(*ast.GoStmt); ok && withoutIO {
			problems = append(problems, "may not start a goroutine")
		}
		if s, ok := n.(*ast.SelectorExpr); ok && types.ExprString(s) == "os.Rename" && pkg != "internal/safefile" && !matches("test/...", pkg) {
			problems = append(problems, "may not call os.Rename; safefile.Rename also syncs the folder")
		}
		return true
	})
	return problems
}

// allowedWithoutIO reports whether packages without IO may import a package of the
// standard library or of another module.
func allowedWithoutIO(name string) bool {
	first, _, _ := strings.Cut(name, "/")
	if strings.Contains(first, ".") {
		return slices.Contains(libraries(), name)
	}
	denied := []string{"context", "log", "net", "os", "runtime", "sync", "syscall"}
	return !slices.Contains(denied, first) && name != "crypto/rand" && name != "hash/maphash" && name != "io/fs"
}

// find returns the floor of a package and its entry there, or -1.
func find(pkg string) (floor int, entry string) {
	for i, entries := range floors() {
		for _, entry := range entries {
			if matches(entry, pkg) {
				return i, entry
			}
		}
	}
	return -1, ""
}

// matches reports whether an entry includes a package.
func matches(entry, pkg string) bool {
	folder, family := strings.CutSuffix(entry, "/...")
	return pkg == folder || family && strings.HasPrefix(pkg, folder+"/")
}
