package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// goPackage is a package as go list describes it.
type goPackage struct {
	Dir, ImportPath, Name                        string
	GoFiles, CgoFiles, TestGoFiles, XTestGoFiles []string
	Deps                                         []string // all direct and indirect imports of GoFiles
}

func (p goPackage) testFiles() []string { return slices.Concat(p.TestGoFiles, p.XTestGoFiles) }

// listPackages returns the packages of the module in root, with the files that the build tags select.
func listPackages(ctx context.Context, root, tags string) ([]goPackage, error) {
	const fields = "Dir,ImportPath,Name,GoFiles,CgoFiles,TestGoFiles,XTestGoFiles,Deps"
	text, err := output(ctx, root, "go", "list", "-tags="+tags, "-json="+fields, "./...")
	if err != nil {
		return nil, err
	}
	var all []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(text)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// output runs a program in a folder, and returns its standard output.
func output(ctx context.Context, folder, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = folder, &stderr
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", program, args[0], err, &stderr)
	}
	return text, nil
}

// selection has the tests to run in one package.
type selection struct {
	goPackage
	tests []string // sorted, and never empty
}

// patternOf returns the value of -run that matches exactly the named tests.
func patternOf(tests []string) string { return "^(" + strings.Join(tests, "|") + ")$" }

// testArguments returns the arguments of go test that run the selected tests. All packages get the same pattern, so
// a test also runs if another package has a selected test with the same name.
func testArguments(selected []selection) []string {
	var tests, paths []string
	for _, s := range selected {
		tests = append(tests, s.tests...)
		paths = append(paths, s.ImportPath)
	}
	slices.Sort(tests)
	return append([]string{"-run", patternOf(slices.Compact(tests))}, paths...)
}
