package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// realTimeMark begins the comment that gives the reason for a sleep in real time.
const realTimeMark = "// real time: "

// The problems that checkWaits finds.
const (
	bareTimer      = "a receive from a new timer must be one of several cases of a select"
	sleepInProduct = "the product may not sleep; select on a timer and on what ends the wait"
	sleepInTest    = "a sleep outside of synctest.Test; wait with the package eventually, or add `" + realTimeMark + "REASON`"
)

// TestWaits checks the rules of "Waiting" in contributing/testing.md, in all modules.
func TestWaits(t *testing.T) {
	positions := token.NewFileSet()
	everyFolder := func(fs.FS, string) bool { return true }
	folders := make(map[string][]*ast.File)
	for name, file := range parseFolders(t, positions, parser.ParseComments, everyFolder) {
		folders[path.Dir(name)] = append(folders[path.Dir(name)], file)
	}
	for _, files := range folders {
		checkWaits(positions, files, func(at token.Pos, problem string) {
			t.Errorf("%v: %s", positions.Position(at), problem)
		})
	}
}

// TestCheckWaits shows that checkWaits finds each kind of problem.
func TestCheckWaits(t *testing.T) {
	const product, test = "client/a.go", "client/a_test.go"
	for _, tt := range []struct{ file, code, want string }{
		{product, `func f() { <-time.After(d) }`, bareTimer},
		{product, `func f() { <-time.NewTimer(d).C }`, bareTimer},
		{product, `func f() { select { case <-time.After(d): } }`, bareTimer},
		{product, `func f() { select { case <-a: <-time.After(d); case <-b: } }`, bareTimer},
		{product, `func f() { select { case <-time.After(d): case <-stop: } }`, ""},
		{product, `func f() { time.Sleep(d) } // real time: a pause`, sleepInProduct},
		{test, `func f() { synctest.Test(t, func() { <-time.After(d) }) }`, bareTimer},
		{test, `func f() { time.Sleep(d) }`, sleepInTest},
		{test, `var pause = time.Sleep`, sleepInTest},
		{test, `func f() { time.Sleep(d) }; func g() { synctest.Test(t, h) }`, sleepInTest},
		{test, `func f() { time.Sleep(d) } // real time: the TTL`, ""},
		{test, `func f() { time.Sleep(d) }; func g() { synctest.Test(t, f) }`, ""},
		{test, `func f() { g(func() { time.Sleep(d) }) }; func g(h func()) { synctest.Test(t, h) }`, ""},
		{test, `func (*disk) Sync() { time.Sleep(d) }; func g() { synctest.Test(t, use(&disk{})) }`, ""},
		{"bench/peers/a.go", `func f() { time.Sleep(d) }`, sleepInTest},
	} {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, tt.file, "package p;"+tt.code, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		checkWaits(positions, []*ast.File{file}, func(_ token.Pos, problem string) { got += problem })
		if got != tt.want {
			t.Errorf("%s with %s: got %q, want %q", tt.file, tt.code, got, tt.want)
		}
	}
}

// checkWaits reports the forbidden waits in the files of one folder.
func checkWaits(positions *token.FileSet, files []*ast.File, report func(at token.Pos, problem string)) {
	ships := func(file *ast.File) bool { return isProduct(positions.File(file.Pos()).Name()) }
	virtual := sync.OnceValue(func() map[string]bool { // most folders have no sleep
		return namesInVirtualTime(slices.DeleteFunc(slices.Clone(files), ships))
	})
	for _, file := range files {
		for _, at := range bareTimers(file) {
			report(at, bareTimer)
		}
		for _, decl := range file.Decls {
			for _, at := range sleeps(decl) {
				switch {
				case ships(file):
					report(at, sleepInProduct)
				case !hasRealTimeMark(positions, file, at) && !virtual()[nameOf(decl)]:
					report(at, sleepInTest)
				}
			}
		}
	}
}

// isProduct reports whether a file is part of the library or of the program.
func isProduct(name string) bool {
	group := groupOf(path.Dir(name))
	return 0 <= group && group <= groupOf("cmd") && !strings.HasSuffix(name, "_test.go")
}

// hasRealTimeMark reports whether the line of a position gives a reason for sleeping in real time.
func hasRealTimeMark(positions *token.FileSet, file *ast.File, at token.Pos) bool {
	return slices.ContainsFunc(file.Comments, func(c *ast.CommentGroup) bool {
		sameLine := positions.Position(c.Pos()).Line == positions.Position(at).Line
		return sameLine && strings.HasPrefix(c.List[0].Text, realTimeMark)
	})
}

// sleeps finds the uses of time.Sleep.
func sleeps(decl ast.Decl) (found []token.Pos) {
	for n := range ast.Preorder(decl) {
		if s, ok := n.(*ast.SelectorExpr); ok && s.Sel.Name == "Sleep" && types.ExprString(s.X) == "time" {
			found = append(found, s.Pos())
		}
	}
	return found
}

// bareTimers finds the receives from new timers that nothing else can end. They are sleeps by another name.
func bareTimers(file *ast.File) (found []token.Pos) {
	hasAlternative := make(map[ast.Node]bool)
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectStmt:
			for _, clause := range n.Body.List {
				hasAlternative[clause.(*ast.CommClause).Comm] = len(n.Body.List) > 1
			}
		case *ast.UnaryExpr:
			if n.Op == token.ARROW && strings.HasPrefix(types.ExprString(n.X), "time.") {
				found = append(found, n.Pos())
			}
		}
		return !hasAlternative[n]
	})
	return found
}

// namesInVirtualTime returns the functions and types that start a bubble, directly or through a helper, and all that these use.
// It goes by names alone, so it also accepts a helper that tests in real time share with those in a bubble.
func namesInVirtualTime(files []*ast.File) map[string]bool {
	uses := make(map[string][]string)
	usedBy := make(map[string][]string)
	for _, file := range files {
		for _, decl := range file.Decls {
			name := nameOf(decl)
			if name == "" {
				continue
			}
			for used := range mentions(decl) {
				uses[name] = append(uses[name], used)
				usedBy[used] = append(usedBy[used], name)
			}
		}
	}
	starters := reachable(usedBy, []string{"synctest.Test", "testnode.Run", "clitest.Progress"})
	return reachable(uses, slices.Collect(maps.Keys(starters)))
}

// reachable returns the pending names, and all to which edges lead from them.
func reachable(edges map[string][]string, pending []string) map[string]bool {
	reached := make(map[string]bool)
	for len(pending) > 0 {
		name := pending[0]
		pending = pending[1:]
		if !reached[name] {
			reached[name] = true
			pending = append(pending, edges[name]...)
		}
	}
	return reached
}

// nameOf returns the name of a function, or "" for another declaration. A method has the name of its type, because
// the code under test may call it through an interface.
func nameOf(decl ast.Decl) string {
	f, ok := decl.(*ast.FuncDecl)
	switch {
	case !ok:
		return ""
	case f.Recv != nil:
		return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
	}
	return f.Name.Name
}

// mentions returns the names in a declaration, such as "disk" or "synctest.Test".
func mentions(decl ast.Decl) map[string]bool {
	found := make(map[string]bool)
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			found[n.Name] = true
		case *ast.SelectorExpr:
			if qualifier, ok := n.X.(*ast.Ident); ok {
				found[qualifier.Name+"."+n.Sel.Name] = true
				return false
			}
		}
		return true
	})
	return found
}
