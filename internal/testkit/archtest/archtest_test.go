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

// groups lists the folders of the module in order. A folder includes all below it that are not listed themselves,
// except for ".". A package may import those of its own group and of earlier ones.
func groups() [][]string {
	return [][]string{
		{"internal/model"},
		{"internal/calc"},
		{lastWithoutIO},
		{"internal/lua"},
		{"internal/request"},
		{"store"},
		{"internal/calls"},
		{"internal/osutil"},
		{"internal/auth"},
		{"api"},
		{"internal/net"},
		{"client"}, // so it depends on no storage engine and no node
		{"internal/storage"},
		{"internal/ops"},
		{"internal/server"},
		{"internal/host"},
		{"."},
		{"cmd"},
		{"internal/testkit", "cmd/dynamo/internal/clitest", "dynamotest"}, // so nothing that ships imports them
		{"test", "examples"},
	}
}

// lastWithoutIO is the group of the state machines. It and the earlier groups have no IO, goroutines or clocks.
const lastWithoutIO = "internal/machine"

// importers lists the only folders that may import some packages.
func importers() map[string][]string {
	return map[string][]string{
		"internal/machine/node":         {"internal/host/runtime", "internal/host/wholenode", "internal/ops/salvage", "internal/testkit/sim"}, // so the simulator runs the same code
		"internal/server/httpapi":       {"internal/host/wholenode"},                                                                          // what other protocols need too is in rules
		"internal/host/testaccess":      {".", "dynamotest", "cmd/dynamo/internal/serve", "internal/testkit/testnode"},                        // and tests
		"internal/model/box":            {"store", "internal/calls"},
		"internal/request":              {"store", "internal/calls"},
		"api/dynamo/v1":                 {"internal/server/grpcapi", "client", "internal/testkit", "test", "examples"},
		"internal/net/transport/peerpb": {"internal/net/transport", "internal/testkit", "test"},
	}
}

// machineOf returns the name of the state machine that a package belongs to. Machines do not import each other. The
// name is empty for other groups, for node, which combines the machines, and for their helpers.
func machineOf(pkg string) string {
	rest, ok := strings.CutPrefix(pkg, "internal/machine/")
	name, _, _ := strings.Cut(rest, "/")
	if !ok || slices.Contains([]string{"node", "forest", "peercall", "quorum"}, name) {
		return ""
	}
	return name
}

// libraries lists what packages without IO import from other modules.
func libraries() []string {
	return []string{"github.com/cespare/xxhash/v2", "github.com/tidwall/btree"}
}

// TestPackages checks all files of the module except tests.
func TestPackages(t *testing.T) {
	for name, file := range sources(t, 0) {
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
	for name, file := range sources(t, parser.ImportsOnly) {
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
func sources(t *testing.T, mode parser.Mode) map[string]*ast.File {
	t.Helper()
	return parseFolders(t, token.NewFileSet(), mode, func(root fs.FS, folder string) bool {
		_, err := fs.Stat(root, path.Join(folder, "go.mod"))
		return err != nil
	})
}

// parseFolders parses the Go files of the repository, whatever their build tags. It enters only the wanted folders.
func parseFolders(t *testing.T, files *token.FileSet, mode parser.Mode, wanted func(root fs.FS, folder string) bool) map[string]*ast.File {
	t.Helper()
	root := os.DirFS("../../..")
	parsed := make(map[string]*ast.File)
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			hasNoSources := d.Name()[0] == '.' || d.Name() == "testdata" || d.Name() == "node_modules"
			if name != "." && (hasNoSources || !wanted(root, name)) {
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
		parsed[name], err = parser.ParseFile(files, name, source, mode|parser.SkipObjectResolution)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// TestToolsKnowTheGroupsWithoutIO checks that the Makefile, which skips these groups with the race detector, and the
// linter, which keeps clocks out of them, name the same groups as this file.
func TestToolsKnowTheGroupsWithoutIO(t *testing.T) {
	var names []string
	for _, folder := range slices.Concat(groups()[:groupOf(lastWithoutIO)+1]...) {
		names = append(names, path.Base(folder))
	}
	pattern := strings.Join(names, "|")
	for file, want := range map[string]string{"Makefile": "PURE := " + pattern + "\n", ".golangci.yml": "^internal/(" + pattern + ")/"} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), want) {
			t.Errorf("%s must have %q", file, want)
		}
	}
}

// TestCheck shows that check finds each kind of problem.
func TestCheck(t *testing.T) {
	imports := func(pkg string) string { return `import _ "` + module + "/" + pkg + `"` }
	for _, tt := range []struct{ pkg, code, want string }{
		{"internal/nowhere", ``, "move internal/nowhere into a folder of groups()"},
		{"internal/model/id", imports("internal/calc/phi"), "may not import internal/calc/phi"},
		{"internal/machine/handoff", imports("internal/machine/replica"), "may not import internal/machine/replica"},
		{"store", imports("internal/calls"), "may not import internal/calls"},
		{"client", imports("internal/model/box"), "may not import internal/model/box"},
		{"client", imports("internal/storage/pebble"), "may not import internal/storage/pebble"},
		{"internal/host/metrics", imports("internal/machine/node"), "may not import internal/machine/node"},
		{"cmd/dynamo", imports("internal/testkit/memconn"), "may not import internal/testkit/memconn"},
		{"cmd/dynamo", imports("cmd/dynamo/internal/clitest"), "may not import cmd/dynamo/internal/clitest"},
		{"internal/machine/node", `import _ "sync/atomic"`, "may not import sync/atomic"},
		{"internal/machine/node", `import _ "github.com/cockroachdb/pebble/v2"`, "may not import github.com/cockroachdb/pebble/v2"},
		{"internal/machine/node", `func f() { go f() }`, "may not start a goroutine"},
		{"internal/auth/users", `func f() { os.Rename(a, b) }`, "may not call os.Rename; safefile.Rename also syncs the folder"},
		{"internal/machine/node", imports("internal/machine/replica"), ""},
		{"internal/machine/handoff", imports("internal/machine/peercall"), ""},
		{"internal/machine/membership", imports("internal/machine/membership/gossip"), ""},
		{"internal/storage/lss", imports("internal/storage/vfs"), ""},
		{"internal/host/runtime", `import _ "sync"; func f() { go f() }`, ""},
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
	if groupOf(pkg) < 0 {
		return []string{"move " + pkg + " into a folder of groups()"}
	}
	withoutIO := groupOf(pkg) <= groupOf(lastWithoutIO)
	var problems []string
	for _, spec := range file.Imports {
		name, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			return []string{err.Error()}
		}
		allowed := !withoutIO || allowedWithoutIO(name)
		if within(module, name) {
			name = path.Clean(strings.TrimPrefix(strings.TrimPrefix(name, module), "/"))
			allowed = mayImport(pkg, name)
		}
		if !allowed {
			problems = append(problems, "may not import "+name)
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if _, ok := n.(*ast.GoStmt); ok && withoutIO {
			problems = append(problems, "may not start a goroutine")
		}
		if s, ok := n.(*ast.SelectorExpr); ok && types.ExprString(s) == "os.Rename" && pkg != "internal/osutil/safefile" && !within("test", pkg) {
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

// mayImport reports whether a package of the module may import another one.
func mayImport(pkg, target string) bool {
	if only, ok := importers()[target]; ok && !slices.ContainsFunc(only, func(folder string) bool { return within(folder, pkg) }) {
		return false
	}
	if from, to := machineOf(pkg), machineOf(target); from != "" && to != "" && from != to {
		return false
	}
	return groupOf(target) <= groupOf(pkg)
}

// groupOf returns the index in groups of the last folder that includes a package, or -1.
func groupOf(pkg string) int {
	for i, folders := range slices.Backward(groups()) {
		if slices.ContainsFunc(folders, func(folder string) bool { return within(folder, pkg) }) {
			return i
		}
	}
	return -1
}

// within reports whether a package is in a folder or below it.
func within(folder, pkg string) bool { return pkg == folder || strings.HasPrefix(pkg, folder+"/") }
