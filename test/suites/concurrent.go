package main

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
)

// selectConcurrent returns the import paths of the packages that have tests, and whose code or tests deal with
// goroutines. The race detector can find nothing in the tests of the others. It still checks their code when a
// selected package calls it.
func selectConcurrent(ctx context.Context, root, tags string) ([]string, error) {
	all, err := listPackages(ctx, root, tags)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, p := range all {
		if len(p.testFiles()) == 0 {
			continue
		}
		for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.testFiles()) {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			if isConcurrent(file) {
				paths = append(paths, p.ImportPath)
				break
			}
		}
	}
	if len(paths) == 0 {
		return nil, errors.New("no package has goroutines")
	}
	return paths, nil
}

// isConcurrent reports whether a file starts a goroutine, or has the means to communicate with one.
func isConcurrent(file *ast.File) bool {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.GoStmt, *ast.ChanType, *ast.SelectStmt:
			return true
		case *ast.SelectorExpr:
			// Tests pass t.Context() to code that waits, without importing package context.
			if node.Sel.Name == "AfterFunc" || node.Sel.Name == "Context" {
				return true
			}
		case *ast.ImportSpec:
			if path, _ := importedAs(node, nil); impliesGoroutines(path) {
				return true
			}
		}
	}
	return false
}

func impliesGoroutines(importPath string) bool {
	packages := []string{"sync", "sync/atomic", "context", "net", "net/http", "os/signal", "testing/synctest"}
	return slices.Contains(packages, importPath) || strings.HasPrefix(importPath, "golang.org/x/sync/")
}
