package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The problems that checkNodes finds.
const (
	ownStarter = "a test must start its nodes with package testnode"
	setsGossip = "a test must keep the default gossip interval; in virtual time it costs nothing"
)

// exceptions has, for each problem, the patterns of the files that may have it.
func exceptions() map[string][]string {
	return map[string][]string{
		ownStarter: {
			"internal/testkit/testnode/node.go",
			// Examples show what users write.
			"example*_test.go", "client/example_test.go", "test/manual/examples_test.go",
			// These test the checks of NewNode, and start nothing.
			"test/library/config_test.go", "client/users_test.go",
		},
		setsGossip: {
			// These test the setting itself.
			"cmd/dynamo/internal/serve/settings_test.go", "test/library/config_test.go",
			// These make the interval longer.
			"test/library/aging_test.go", "test/cluster/slow_peer_test.go",
			// Processes run in real time, and these tests wait for many failure detections, each of about ten intervals.
			"test/cluster/process_test.go", "test/cluster/tier3*_test.go", "test/cluster/upgrade*_test.go",
		},
	}
}

// TestNodesOfTests checks that tests start whole nodes in one way, with the default gossip interval.
func TestNodesOfTests(t *testing.T) {
	needed := make(map[[2]string]bool)
	everyFolder := func(fs.FS, string) bool { return true }
	for name, file := range parseFolders(t, token.NewFileSet(), 0, everyFolder) {
		for _, problem := range checkNodes(name, file) {
			patterns := exceptions()[problem]
			i := slices.IndexFunc(patterns, func(pattern string) bool { ok, _ := path.Match(pattern, name); return ok })
			if i < 0 {
				t.Errorf("%s: %s", name, problem)
				continue
			}
			needed[[2]string{problem, patterns[i]}] = true
		}
	}
	for problem, patterns := range exceptions() {
		for _, pattern := range patterns {
			if !needed[[2]string{problem, pattern}] {
				t.Errorf("%s needs no exception from the rule: %s", pattern, problem)
			}
		}
	}
}

// TestNodesOfScripts checks the gossip interval in the scripts that test the command line.
func TestNodesOfScripts(t *testing.T) {
	root := os.DirFS("../../..")
	scripts, err := fs.Glob(root, "cmd/dynamo/testdata/*.txtar")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("there are no scripts: %v", err)
	}
	flag := regexp.MustCompile(`--gossip-interval[ =]\d`)
	for _, name := range scripts {
		script, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}
		if flag.Match(script) {
			t.Errorf("%s: %s", name, setsGossip)
		}
	}
}

// TestCheckNodes shows that checkNodes finds each kind of problem.
func TestCheckNodes(t *testing.T) {
	const product, test, helper = "client/a.go", "client/a_test.go", "test/internal/a/a.go"
	for _, tt := range []struct{ file, code, want string }{
		{test, `dynamo.NewNode(id, addr, c)`, ownStarter},
		{"a_test.go", `NewNode(id, addr, c)`, ownStarter},
		{helper, `wholenode.New(options)`, ownStarter},
		{test, `testnode.New(t, id, addr, c)`, ""},
		{product, `dynamo.NewNode(id, addr, c)`, ""},
		{test, `c.N, c.GossipInterval = 1, d`, setsGossip},
		{test, `use(dynamo.Config{GossipInterval: d})`, setsGossip},
		{helper, `serve("--gossip-interval", "50ms")`, setsGossip},
		{test, `t.Setenv("DYNAMO_GOSSIP_INTERVAL", "50ms")`, setsGossip},
		{test, `d = c.GossipInterval`, ""},
		{"internal/machine/a/a_test.go", `c.GossipInterval = d`, ""},
	} {
		file, err := parser.ParseFile(token.NewFileSet(), tt.file, "package p; func f() {"+tt.code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(checkNodes(tt.file, file), ""); got != tt.want {
			t.Errorf("%s with %s: got %q, want %q", tt.file, tt.code, got, tt.want)
		}
	}
}

// checkNodes returns the problems of a file.
func checkNodes(name string, file *ast.File) (problems []string) {
	if !mayStartNodesForTests(name) {
		return nil
	}
	for n := range ast.Preorder(file) {
		switch {
		case createsNode(n):
			problems = append(problems, ownStarter)
		case setsGossipInterval(n):
			problems = append(problems, setsGossip)
		}
	}
	return problems
}

// mayStartNodesForTests reports whether a file is a test or a helper of tests. It leaves out the state machines, whose time is an
// argument, and this package, which quotes what it forbids.
func mayStartNodesForTests(name string) bool {
	isIn := func(folder string) bool { return strings.HasPrefix(name, folder+"/") }
	if isIn(lastWithoutIO) || isIn("internal/testkit/archtest") {
		return false
	}
	return strings.HasSuffix(name, "_test.go") || isIn("test") || isIn("internal/testkit")
}

func createsNode(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	return ok && slices.Contains([]string{"dynamo.NewNode", "NewNode", "wholenode.New"}, types.ExprString(call.Fun))
}

// setsGossipInterval reports whether a piece of syntax gives the setting a value: as a field, a flag or an environment variable.
func setsGossipInterval(n ast.Node) bool {
	const field = "GossipInterval"
	switch n := n.(type) {
	case *ast.AssignStmt:
		return slices.ContainsFunc(n.Lhs, func(e ast.Expr) bool { return strings.HasSuffix(types.ExprString(e), "."+field) })
	case *ast.CompositeLit:
		isField := func(e ast.Expr) bool {
			pair, ok := e.(*ast.KeyValueExpr)
			return ok && types.ExprString(pair.Key) == field
		}
		return n.Type != nil && types.ExprString(n.Type) == "dynamo.Config" && slices.ContainsFunc(n.Elts, isField)
	case *ast.BasicLit:
		return strings.Contains(n.Value, "--gossip-interval") || strings.Contains(n.Value, "DYNAMO_GOSSIP_INTERVAL")
	}
	return false
}
