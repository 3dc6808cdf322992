package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestSeededBugsHaveRules checks that the safety rules in the READMEs of the packages name each seeded bug, and no others.
func TestSeededBugsHaveRules(t *testing.T) {
	declared := matchesIn(t, "internal/testkit/bugedit/bugs/*.yaml", `(?m)^- name: (.+)`)
	named := matchesIn(t, "internal/*/*/README.md", "bug `([a-z-]+)`")
	for _, name := range declared {
		if !slices.Contains(named, name) {
			t.Errorf("no safety rule is shown by the bug %s", name)
		}
	}
	for _, name := range named {
		if !slices.Contains(declared, name) {
			t.Errorf("a safety rule names the bug %s, which does not exist", name)
		}
	}
}

// matchesIn returns the first group of each match of the pattern in the files of the repository that match a glob.
func matchesIn(t *testing.T, files, pattern string) (groups []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root, files))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(content, -1) {
			groups = append(groups, string(m[1]))
		}
	}
	if len(groups) == 0 {
		t.Fatalf("nothing in %s matches %s", files, pattern)
	}
	return groups
}
