package bugedit

import (
	"fmt"
	"go/ast"
	"go/token"
	"strings"
)

// function is a function or method of a parsed file.
type function struct {
	*file
	body *ast.BlockStmt
}

// findFunction returns the function with a name as it stands in an edit.
func findFunction(files []*file, name string) (function, error) {
	var found []function
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			if d, ok := declaration.(*ast.FuncDecl); ok && nameOf(d) == name {
				found = append(found, function{file: f, body: d.Body})
			}
		}
	}
	return only(found, "functions have this name")
}

func nameOf(d *ast.FuncDecl) string {
	if d.Recv != nil {
		// The name of the type is the first identifier of T, *T and *T[K].
		for n := range ast.Preorder(d.Recv.List[0].Type) {
			if typeName, ok := n.(*ast.Ident); ok {
				return typeName.Name + "." + d.Name.Name
			}
		}
	}
	return d.Name.Name
}

// expression returns the only expression with this text.
func (f function) expression(text string) (ast.Expr, error) {
	var found []ast.Expr
	for n := range ast.Preorder(f.body) {
		if e, ok := n.(ast.Expr); ok && f.text(e) == withoutSpace(text) {
			found = append(found, e)
		}
	}
	return only(found, fmt.Sprintf("expressions read %q", text))
}

// statement returns the only statement that begins with prefix. It ignores those in the heads of if, for and switch,
// where no second statement can stand.
func (f function) statement(prefix string) (ast.Stmt, error) {
	var found []ast.Stmt
	for n := range ast.Preorder(f.body) {
		for _, s := range statementsOf(n) {
			if strings.HasPrefix(f.text(s), withoutSpace(prefix)) {
				found = append(found, s)
			}
		}
	}
	return only(found, fmt.Sprintf("statements begin with %q", prefix))
}

func statementsOf(n ast.Node) []ast.Stmt {
	switch n := n.(type) {
	case *ast.BlockStmt:
		return n.List
	case *ast.CaseClause:
		return n.Body
	}
	return nil
}

func only[T any](found []T, what string) (T, error) {
	if len(found) != 1 {
		var none T
		return none, fmt.Errorf("%d %s; the edit needs exactly one", len(found), what)
	}
	return found[0], nil
}

// text returns the source of a node without white space, so that formatting breaks no edit.
func (f function) text(n ast.Node) string {
	return withoutSpace(f.source[f.offset(n.Pos()):f.offset(n.End())])
}

func withoutSpace(s string) string {
	return strings.Join(strings.Fields(s), "")
}

func (f function) wrap(n ast.Node, before, after string) wrapping {
	return wrapping{from: f.offset(n.Pos()), to: f.offset(n.End()), before: before, after: after}
}

func (f *file) offset(p token.Pos) int {
	return int(p - f.syntax.FileStart)
}
