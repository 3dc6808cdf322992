//go:build long || race

package engines_test

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// Other users of the machine cannot read the data, even if they can open the data directory.
func TestFoldersArePrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("folders have no modes")
	}
	for _, name := range []string{"pebble", "lss", "bolt", "badger"} {
		for _, keys := range []string{"", keyFile} {
			dir := t.TempDir()
			if err := os.Chmod(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			e, _, err := engines.Open(storage.Options{Engine: name, Dir: dir, Node: "n1", KeyFile: keys})
			if err != nil {
				t.Fatal(err)
			}
			if err := e.Close(); err != nil {
				t.Error(err)
			}
			folders, err := filepath.Glob(filepath.Join(dir, "*"+name+"*"))
			if err != nil || len(folders) == 0 {
				t.Fatalf("%s has no folder: %v", name, err)
			}
			for _, path := range folders {
				if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
					t.Errorf("%s with the keys %q has the mode %v, %v", name, keys, info.Mode(), err)
				}
			}
		}
	}
}
