package main

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
)

// changes describes how the working tree differs from a commit.
type changes struct {
	files []string // absolute paths of added, changed and untracked files
	// oldText has the declarations of the commit's test files that have been changed or deleted since. It ignores their
	// places, so that a test that has only moved does not count as new.
	oldText map[string]bool
}

// changesSince compares the working tree of the repository in root with the commit base.
func changesSince(ctx context.Context, root, base string) (changes, error) {
	gitFiles := func(args ...string) ([]string, error) {
		text, err := output(ctx, root, "git", args...)
		return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 }), err
	}
	diff := func(filter string) ([]string, error) {
		return gitFiles("diff", "-z", "--name-only", "--no-renames", "--diff-filter="+filter, "--end-of-options", base, "--")
	}
	present, err := diff("AM")
	if err != nil {
		return changes{}, err
	}
	replaced, err := diff("MD")
	if err != nil {
		return changes{}, err
	}
	untracked, err := gitFiles("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return changes{}, err
	}

	c := changes{oldText: make(map[string]bool)}
	for _, name := range slices.Concat(present, untracked) {
		c.files = append(c.files, filepath.Join(root, name))
	}
	for _, name := range replaced {
		if !strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := output(ctx, root, "git", "show", base+":"+name)
		if err != nil {
			return changes{}, err
		}
		old, err := parseDeclarations(name, source)
		if err != nil {
			return changes{}, err
		}
		for _, d := range old {
			c.oldText[d.text] = true
		}
	}
	return c, nil
}

// selectFrom returns the tests that are new or changed, that use a new or changed declaration of their package's test
// files, or that read a folder testdata with such a file.
func (c changes) selectFrom(packages []goPackage) ([]selection, error) {
	var selected []selection
	for _, p := range packages {
		all, err := readDeclarations(p)
		if err != nil {
			return nil, err
		}
		testdata := filepath.Join(p.Dir, "testdata") + string(filepath.Separator)
		hasNewData := slices.ContainsFunc(c.files, func(file string) bool { return strings.HasPrefix(file, testdata) })
		tests := affectedTests(all, func(d declaration) bool {
			isNew := slices.Contains(c.files, filepath.Join(p.Dir, d.file.name)) && !c.oldText[d.text]
			return isNew || hasNewData && d.readsTestdata
		})
		if len(tests) > 0 {
			selected = append(selected, selection{p, tests})
		}
	}
	return selected, nil
}

// testFilesOutside returns the changed test files that none of the packages has, because they need other build tags
// or belong to another module.
func (c changes) testFilesOutside(packages []goPackage) []string {
	built := make(map[string]bool)
	for _, p := range packages {
		for _, name := range p.testFiles() {
			built[filepath.Join(p.Dir, name)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(c.files), func(file string) bool { return built[file] || !strings.HasSuffix(file, "_test.go") })
}
