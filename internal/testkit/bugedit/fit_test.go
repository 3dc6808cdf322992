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
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

const root = "../../.."

// TestEditsFit fails if a change of the product has broken the edit of a seeded bug.
func TestEditsFit(t *testing.T) {
	all := allEdits()
	imports := compiledPackages(t, slices.Collect(maps.Keys(all))...)
	for folder, edits := range all {
		if err := checkEdits(imports, folder, edits); err != nil {
			t.Errorf("%v\nMend the edit in internal/testkit/bugedit, so that it turns the same rule off.", err)
		}
	}
}

func TestEachBugHasAnEdit(t *testing.T) {
	source, err := os.ReadFile(filepath.Join(root, bugFolder, "bug.go"))
	if err != nil {
		t.Fatal(err)
	}
	declared := regexp.MustCompile(`Bug = "(.+)"`).FindAllSubmatch(source, -1)
	if len(declared) == 0 {
		t.Fatal("bug.go declares no bug")
	}
	edits := slices.Concat(slices.Collect(maps.Values(allEdits()))...)
	for _, match := range declared {
		if !slices.ContainsFunc(edits, func(e edit) bool { return e.bug == bug.Bug(match[1]) }) {
			t.Errorf("the bug %s has no edit", match[1])
		}
	}
}

func TestMisfitNamesItsBug(t *testing.T) {
	const folder = "internal/model/invariant"
	imports := compiledPackages(t, folder)
	fits := edit{bug.EqualDots, "Require", atStart("return")}
	for cause, misfit := range map[string]edit{
		"0 functions have this name":   {bug.ReapEarly, "Renamed", atStart("return")},
		`0 expressions read "!gone"`:   {bug.ReapEarly, "Require", condition("!gone", "false")},
		`0 statements begin with "go"`: {bug.ReapEarly, "Require", skip("go")},
		`2 statements begin with ""`:   {bug.ReapEarly, "Require", skip("")},
		"undefined: renamed":           {bug.ReapEarly, "Require", atStart("renamed = 0")},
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
