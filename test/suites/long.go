package main

import (
	"context"
	"errors"
	"go/ast"
	"slices"
	"strings"
)

const (
	// Package seeded lets rapid check more cases with the tag long. So the tag changes the code that uses rapid, and
	// not all tests of a package that imports seeded.
	rapidPath    = "pgregory.net/rapid"
	seededSuffix = "/internal/testkit/seeded"
)

// selectLong returns the tests that the build tag long adds, or that may behave differently with it. The other tests
// would only repeat the quick run.
func selectLong(ctx context.Context, root string) ([]selection, error) {
	quick, err := listPackages(ctx, root, "")
	if err != nil {
		return nil, err
	}
	long, err := listPackages(ctx, root, "long")
	if err != nil {
		return nil, err
	}
	tag := newTagEffects(quick, long)
	var selected []selection
	for _, p := range long {
		all, err := readDeclarations(p)
		if err != nil {
			return nil, err
		}
		changesAll := tag.changed[p.ImportPath] || slices.ContainsFunc(all, tag.hasUnnamedImport)
		tests := affectedTests(all, func(d declaration) bool { return changesAll || tag.adds(p, d) || tag.changesImportOf(d) })
		if len(tests) > 0 {
			selected = append(selected, selection{p, tests})
		}
	}
	if len(selected) == 0 {
		return nil, errors.New("the build tag long changes no test")
	}
	return selected, nil
}

// tagEffects knows what the tag long changes. Its maps have import paths as keys.
type tagEffects struct {
	quick   map[string]goPackage // the packages without the tag
	names   map[string]string
	changed map[string]bool // the tag selects other files in the package, or in one that it depends on
}

func newTagEffects(quick, long []goPackage) tagEffects {
	e := tagEffects{quick: make(map[string]goPackage), names: make(map[string]string), changed: map[string]bool{rapidPath: true}}
	for _, p := range quick {
		e.quick[p.ImportPath] = p
	}
	for _, p := range long {
		e.names[p.ImportPath] = p.Name
		e.changed[p.ImportPath] = !slices.Equal(p.GoFiles, e.quick[p.ImportPath].GoFiles)
	}
	// One pass is enough, because Deps includes indirect imports.
	for _, p := range long {
		if slices.ContainsFunc(p.Deps, func(path string) bool { return e.changed[path] }) {
			e.changed[p.ImportPath] = true
		}
	}
	return e
}

// adds reports whether the tag adds the file of a declaration in the tests of p.
func (e tagEffects) adds(p goPackage, d declaration) bool {
	return !slices.Contains(e.quick[p.ImportPath].testFiles(), d.file.name)
}

// changesImportOf reports whether a declaration names a package that the tag changes.
func (e tagEffects) changesImportOf(d declaration) bool {
	return slices.ContainsFunc(d.file.imports, func(spec *ast.ImportSpec) bool {
		path, name := importedAs(spec, e.names)
		return e.changed[path] && name != "_" && d.uses[name]
	})
}

// hasUnnamedImport reports whether the file of a declaration has a blank or dot import of a package that the tag
// changes. Any test may depend on that package without naming it.
func (e tagEffects) hasUnnamedImport(d declaration) bool {
	return slices.ContainsFunc(d.file.imports, func(spec *ast.ImportSpec) bool {
		path, name := importedAs(spec, e.names)
		return e.changed[path] && (name == "_" || name == ".") && !strings.HasSuffix(path, seededSuffix)
	})
}
