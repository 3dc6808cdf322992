package manual

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestPathOfARequest checks that the files and functions exist which
// contributing/ARCHITECTURE.md lists.
func TestPathOfARequest(t *testing.T) {
	known := map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func (?:\([^)]*\) )?(\w+)`)
	internal := os.DirFS(root + "/internal")
	err := fs.WalkDir(internal, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(internal, name)
		for _, m := range declared.FindAllSubmatch(source, -1) {
			known[string(m[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(root + "/contributing/ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Where to find it\n")
	section, _, _ = strings.Cut(section, "\n## Packages\n")
	for _, m := range regexp.MustCompile(`[\w/]+\.go\b`).FindAllString(string(page), -1) {
		if _, err := fs.Stat(internal, m); err != nil {
			t.Errorf("contributing/ARCHITECTURE.md names a file: %v", err)
		}
	}
	listed := regexp.MustCompile("`(?:[\\w.]+\\.)?(\\w+)`").FindAllStringSubmatch(section, -1)
	if len(listed) < 20 {
		t.Errorf("%d functions are listed", len(listed))
	}
	for _, m := range listed {
		if !known[m[1]] && m[1] != "writing" && m[1] != "reading" { // these are types
			t.Errorf("contributing/ARCHITECTURE.md lists %s, which does not exist", m[0])
		}
	}
}
