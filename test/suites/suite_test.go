package main

import (
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// affected returns the targets of the suites that a change of a file runs.
func affected(file string) string {
	var targets []string
	for _, s := range suites() {
		if s.affected([]string{file}) != "" {
			targets = append(targets, s.target)
		}
	}
	return strings.Join(targets, " ")
}

func TestAffected(t *testing.T) {
	for file, want := range map[string]string{
		"README.md":                              "",
		"docs/design.md":                         "",
		"bench/peers/main.go":                    "race install-test peers-check",
		"deploy/systemd/dynamo.service":          "deploy-check balancers-check release-check",
		"internal/server/redis/command.go":       "race tier3 install-test redis-check web-check examples-check balancers-check",
		"internal/machine/membership/machine.go": "race sim-bugs tier3 upgrade install-test lab-check",
		"internal/osutil/safefile/safefile.go":   "race tier3 install-test",
		"test/compat/testdata/commands.txt":      "upgrade",
	} {
		if got := affected(file); got != want {
			t.Errorf("%s runs %q, want %q", file, got, want)
		}
	}
	if got := len(strings.Fields(affected("go.mod"))); got != len(suites()) {
		t.Errorf("a change of go.mod runs %d suites, want all", got)
	}
}

// TestMachinesAreListed checks that a change of any package below internal/machine/node runs the seeded bugs.
func TestMachinesAreListed(t *testing.T) {
	const module = "github.com/dynamo-kv/dynamo/"
	for folders := []string{"internal/machine/node"}; len(folders) > 0; folders = folders[1:] {
		if !strings.Contains(affected(folders[0]+"/doc.go"), "sim-bugs") {
			t.Fatalf("machines does not list %s", folders[0])
		}
		p, err := build.ImportDir(filepath.Join("..", "..", filepath.FromSlash(folders[0])), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range p.Imports {
			if folder, ok := strings.CutPrefix(path, module); ok && !slices.Contains(folders, folder) {
				folders = append(folders, folder)
			}
		}
	}
}

// TestSuitesExist checks that the Makefile has the target of each suite, and the repository what it covers.
func TestSuitesExist(t *testing.T) {
	root := filepath.Join("..", "..")
	included, err := filepath.Glob(filepath.Join(root, "*", "*.mk"))
	if err != nil {
		t.Fatal(err)
	}
	var makefile []byte
	for _, name := range append(included, filepath.Join(root, "Makefile")) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		makefile = append(makefile, text...)
	}
	for _, s := range suites() {
		if !regexp.MustCompile(`(?m)^` + s.target + `:`).Match(makefile) {
			t.Errorf("the Makefile has no target %s", s.target)
		}
		for _, entry := range slices.Concat(shared(), s.covers) {
			if strings.HasPrefix(entry, "*") {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(entry))); err != nil {
				t.Errorf("%s covers %s: %v", s.target, entry, err)
			}
		}
	}
}

func TestSameCode(t *testing.T) {
	const code = "//go:build linux\n\npackage p\n\n// F returns one.\nfunc F() int { return 1 }\n"
	for change, same := range map[string]bool{
		"one->the number one": true,
		"one.->one.\n//":      true,
		"linux->darwin":       false,
		"return 1->return 2":  false,
		"{ return->{\nreturn": true,
	} {
		older, newer, _ := strings.Cut(change, "->")
		if got := sameCode([]byte(code), []byte(strings.Replace(code, older, newer, 1))); got != same {
			t.Errorf("%s: the code is the same: %v, want %v", change, got, same)
		}
	}
}
