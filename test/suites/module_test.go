package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newModule writes the files of a module with the path m, and returns its folder.
func newModule(t *testing.T, files map[string]string) string {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir()) // as go list reports it
	if err != nil {
		t.Fatal(err)
	}
	write(t, root, map[string]string{"go.mod": "module m\n\ngo 1.27\n"})
	write(t, root, files)
	return root
}

func write(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// wantSelected compares selections with a line for each package.
func wantSelected(t *testing.T, selected []selection, want ...string) {
	t.Helper()
	var lines []string
	for _, s := range selected {
		lines = append(lines, s.ImportPath+": "+strings.Join(s.tests, " "))
	}
	if got, want := strings.Join(lines, "\n"), strings.Join(want, "\n"); got != want {
		t.Errorf("selected:\n%s\nwant:\n%s", got, want)
	}
}
