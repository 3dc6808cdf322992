package bugedit

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strings"
)

// bugFolder has the package with the switches.
const bugFolder = "internal/testkit/bug"

// bugImport follows the package clause of an edited file.
const bugImport = `; import seededbug "github.com/dynamo-kv/dynamo/` + bugFolder + `"`

// file is a source file with the changes that edits have asked for.
type file struct {
	path      string // from the root of the repository
	source    string
	syntax    *ast.File
	wrappings []wrapping
}

// editPackage applies edits to the package in a folder. It returns the sources of the changed files by their paths.
func editPackage(repository fs.FS, folder string, edits []edit) (map[string]string, error) {
	files, err := parsePackage(repository, folder)
	if err != nil {
		return nil, err
	}
	var misfits []error
	for _, e := range edits {
		if err := e.applyTo(files); err != nil {
			misfits = append(misfits, fmt.Errorf("the seeded bug %s does not fit %s in %s: %w", e.bug, e.function, folder, err))
		}
	}
	changed := make(map[string]string)
	for _, f := range files {
		if len(f.wrappings) > 0 {
			changed[f.path] = f.edited()
		}
	}
	return changed, errors.Join(misfits...)
}

// parsePackage parses the files of a folder, except its tests.
func parsePackage(repository fs.FS, folder string) ([]*file, error) {
	paths, err := fs.Glob(repository, folder+"/*.go")
	if err != nil {
		return nil, err
	}
	var files []*file
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		source, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		syntax, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, &file{path: path, source: string(source), syntax: syntax})
	}
	return files, nil
}

func (e edit) applyTo(files []*file) error {
	f, err := findFunction(files, e.function)
	if err != nil {
		return err
	}
	isOn := fmt.Sprintf("seededbug.On(%q)", e.bug)
	if e.bug == anyBug {
		isOn = "seededbug.Any()"
	}
	w, err := e.change(f, isOn)
	if err != nil {
		return err
	}
	f.wrappings = append(f.wrappings, w)
	return nil
}

// edited returns the source with all wrappings.
func (f *file) edited() string {
	// Two parts can begin or end at the same offset, such as "a" and "a && b". The smaller one is wrapped first, so
	// that the text of the larger one stands outside.
	slices.SortStableFunc(f.wrappings, func(a, b wrapping) int { return cmp.Compare(a.to-a.from, b.to-b.from) })
	inserted := map[int]string{f.offset(f.syntax.Name.End()): bugImport}
	for _, w := range f.wrappings {
		inserted[w.from] = w.before + inserted[w.from]
		inserted[w.to] += w.after
	}

	var result strings.Builder
	for offset := range len(f.source) {
		result.WriteString(inserted[offset])
		result.WriteByte(f.source[offset])
	}
	return result.String()
}
