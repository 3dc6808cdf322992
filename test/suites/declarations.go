package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// declaration is a top-level function or method in a test file, or a group of imports, types, variables or constants.
type declaration struct {
	file *testFile
	text string // the source, without the comment above it
	// names are those through which other code reaches the declaration. A method also has the name of its type,
	// because code can call it through an interface.
	names []string
	// uses has every identifier in the source. Scopes are ignored, so it has more names than the code really uses.
	uses          map[string]bool
	readsTestdata bool // a string in it names the folder testdata
	isTest        bool // go test runs it: it is a test, a fuzzer or an example
}

// testFile is the file of a declaration.
type testFile struct {
	name    string
	imports []*ast.ImportSpec
}

// readDeclarations returns the declarations in the test files of a package.
func readDeclarations(p goPackage) ([]declaration, error) {
	var all []declaration
	for _, name := range p.testFiles() {
		source, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return nil, err
		}
		found, err := parseDeclarations(name, source)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func parseDeclarations(name string, source []byte) ([]declaration, error) {
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	file := &testFile{name: name, imports: parsed.Imports}
	var all []declaration
	for _, node := range parsed.Decls {
		d := declaration{file: file, names: namesOf(node), uses: make(map[string]bool)}
		d.text = string(source[positions.Position(node.Pos()).Offset:positions.Position(node.End()).Offset])
		function, isFunction := node.(*ast.FuncDecl)
		d.isTest = isFunction && function.Recv == nil && isTestName(function.Name.Name)
		for n := range ast.Preorder(node) {
			switch n := n.(type) {
			case *ast.Ident:
				d.uses[n.Name] = true
			case *ast.BasicLit:
				d.readsTestdata = d.readsTestdata || strings.Contains(n.Value, "testdata")
			}
		}
		all = append(all, d)
	}
	return all, nil
}

func namesOf(node ast.Decl) []string {
	var names []string
	switch node := node.(type) {
	case *ast.FuncDecl:
		names = append(names, node.Name.Name)
		if node.Recv != nil {
			names = append(names, typeName(node.Recv.List[0].Type))
		}
	case *ast.GenDecl:
		for _, spec := range node.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				names = append(names, spec.Name.Name)
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

// typeName returns the name of a receiver's type, without a star or type parameters.
func typeName(receiver ast.Expr) string {
	for n := range ast.Preorder(receiver) {
		if name, ok := n.(*ast.Ident); ok {
			return name.Name
		}
	}
	panic("a receiver has no type")
}

func isTestName(name string) bool {
	if name == "TestMain" {
		return false
	}
	return strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") || strings.HasPrefix(name, "Example")
}

// runsForAllTests reports whether the declaration can affect tests that do not name it.
func (d declaration) runsForAllTests() bool {
	return slices.ContainsFunc(d.names, func(name string) bool { return name == "init" || name == "TestMain" || name == "_" })
}

// importedAs returns the path of an import, and the name by which its file refers to it. names has the names of
// packages by their paths; a missing package is taken to be named like its folder.
func importedAs(spec *ast.ImportSpec, names map[string]string) (importPath, name string) {
	importPath, _ = strconv.Unquote(spec.Path.Value) // the parser has checked it
	if spec.Name != nil {
		return importPath, spec.Name.Name
	}
	if name, ok := names[importPath]; ok {
		return importPath, name
	}
	return importPath, path.Base(importPath)
}

// affectedTests returns the sorted names of the tests that differ, or that use a declaration that differs, directly
// or through other declarations.
func affectedTests(all []declaration, differs func(declaration) bool) []string {
	affected := make([]bool, len(all))
	var queue []declaration
	add := func(matches func(declaration) bool) {
		for i, d := range all {
			if !affected[i] && matches(d) {
				affected[i] = true
				queue = append(queue, d)
			}
		}
	}
	add(differs)

	var tests []string
	for len(queue) > 0 {
		next := queue[0]
		queue = queue[1:]
		if next.isTest {
			tests = append(tests, next.names[0])
		}
		add(func(d declaration) bool {
			return next.runsForAllTests() || slices.ContainsFunc(next.names, func(name string) bool { return d.uses[name] })
		})
	}
	slices.Sort(tests)
	return slices.Compact(tests)
}
