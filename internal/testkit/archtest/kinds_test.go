package archtest

import (
	"go/ast"
	"path"
	"slices"
	"testing"
)

// The linter accepts any switch that has a default, so it would not name that switch when a kind of guarded values is added.
func TestSwitchesOnKindsHaveNoDefault(t *testing.T) {
	switches := 0
	for name, file := range sources(t, 0) {
		for node := range ast.Preorder(file) {
			s, ok := node.(*ast.SwitchStmt)
			if !ok || s.Tag == nil {
				continue
			}
			hasKind, hasDefault := false, false
			for _, statement := range s.Body.List {
				cases := statement.(*ast.CaseClause).List
				hasDefault = hasDefault || cases == nil
				hasKind = hasKind || path.Dir(name) == "internal/model/kinds" || slices.ContainsFunc(cases, isFromKinds)
			}
			if hasKind {
				switches++
			}
			if hasKind && hasDefault {
				t.Errorf("%s: a switch on a kinds.Kind has a default; list the other kinds instead", name)
			}
		}
	}
	if switches == 0 {
		t.Error("no switch has a kinds.Kind")
	}
}

func isFromKinds(e ast.Expr) bool {
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := selector.X.(*ast.Ident)
	return ok && pkg.Name == "kinds"
}
