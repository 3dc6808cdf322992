package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIsPublic(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	for mode, want := range map[os.FileMode]bool{0o600: false, 0o640: false, 0o644: true} {
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		if IsPublic(path) != want {
			t.Errorf("%v: want %v", mode, want)
		}
	}
}
