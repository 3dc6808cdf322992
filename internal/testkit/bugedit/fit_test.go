package bugedit

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

// TestEditsFit fails if a change of the product has broken the edit of a seeded bug.
func TestEditsFit(t *testing.T) {
	all, err := allEdits()
	if err != nil {
		t.Fatal(err)
	}
	imports := compiledPackages(t, slices.Collect(maps.Keys(all))...)
	for folder, edits := range all {
		if err := checkEdits(imports, folder, edits); err != nil {
			t.Errorf("%v\nMend the edit in internal/testkit/bugedit/bugs, so that it turns the same rule off.", err)
		}
	}
}

func TestRecordsAreComplete(t *testing.T) {
	records, err := Records()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, r := range records {
		if slices.Contains(names, string(r.Name)) || r.Mistake == "" || len(r.Edits) == 0 || r.Search != nil && len(r.Search.Checkers) == 0 {
			t.Errorf("the bug %s has two records, or lacks its mistake, its edits or its checkers", r.Name)
		}
		names = append(names, string(r.Name))
	}
	if err := CheckLog(strings.Join(names, "\n")); err != nil {
		t.Error(err)
	}
	got := fmt.Sprint(CheckLog(strings.Join(names[1:], "\n") + "\nmisspelt"))
	if !strings.Contains(got, names[0]) || !strings.Contains(got, "misspelt") {
		t.Errorf("a log with a missing and an unknown bug gives %q", got)
	}
}

func TestMisfitNamesItsBug(t *testing.T) {
	const folder = "internal/model/invariant"
	imports := compiledPackages(t, folder)
	fits := edit{"equal-dots", "Require", atStart("return")}
	for cause, misfit := range map[string]edit{
		"0 functions have this name":   {"reap-early", "Renamed", atStart("return")},
		`0 expressions read "!gone"`:   {"reap-early", "Require", condition("!gone", "false")},
		`0 statements begin with "go"`: {"reap-early", "Require", skip("go")},
		`2 statements begin with ""`:   {"reap-early", "Require", skip("")},
		"undefined: renamed":           {"reap-early", "Require", atStart("renamed = 0")},
	} {
		got := fmt.Sprint(checkEdits(imports, folder, []edit{fits, misfit}))
		if !strings.Contains(got, cause) || !strings.Contains(got, "reap-early") || strings.Contains(got, "equal-dots") {
			t.Errorf("got %q, want only the bug reap-early, with the cause %q", got, cause)
		}
	}
}

// checkEdits returns an error for each edit that does not compile.
func checkEdits(imports types.Importer, folder string, edits []edit) error {
	together := typeCheck(imports, folder, edits)
	if together == nil {
		return nil
	}
	// The compiler does not know which edit it complains about, so try them one by one.
	var misfits []error
	for _, e := range edits {
		if err := typeCheck(imports, folder, []edit{e}); err != nil {
			misfits = append(misfits, fmt.Errorf("%s: %w", e.bug, err))
		}
	}
	if len(misfits) == 0 {
		return together
	}
	return errors.Join(misfits...)
}

func typeCheck(imports types.Importer, folder string, edits []edit) error {
	repository := os.DirFS(root)
	changed, err := editPackage(repository, folder, edits)
	if err != nil {
		return err
	}
	listed, err := build.ImportDir(filepath.Join(root, folder), 0)
	if err != nil {
		return err
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range listed.GoFiles {
		path := folder + "/" + name
		source, err := fs.ReadFile(repository, path)
		if err != nil {
			return err
		}
		if edited, ok := changed[path]; ok {
			source = []byte(edited)
		}
		parsed, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, parsed)
	}
	_, err = (&types.Config{Importer: imports}).Check(folder, positions, files, nil)
	return err
}

// compiledPackages returns an importer of all that the edited packages in the folders import. It reads the build cache.
func compiledPackages(t *testing.T, folders ...string) types.Importer {
	t.Helper()
	args := []string{"list", "-tags=untested_go_version", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "./" + bugFolder}
	for _, folder := range folders {
		args = append(args, "./"+folder)
	}
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Dir = root
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	compiled := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		importPath, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[importPath] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(importPath string) (io.ReadCloser, error) {
		return os.Open(compiled[importPath])
	})
}
