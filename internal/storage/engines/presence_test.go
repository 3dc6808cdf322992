package engines_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

func TestMissingFilesAreNoticed(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not delete open files")
	}
	for name, harm := range map[string]func(dir string) error{
		"removed": os.RemoveAll,
		"moved":   func(dir string) error { return os.Rename(dir, dir+".old") },
		"replaced by a copy": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
		},
		"the engine's folder is emptied": func(dir string) error {
			folder := filepath.Join(dir, bolt.Name)
			return errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var check, fence func() error
			o := storage.Options{Engine: bolt.Name, Dir: filepath.Join(t.TempDir(), "data"), Node: "n1"}
			o.OnOpen = func(f func() error) { check = f }
			o.OnFence = func(f func() error) { fence = f }
			engine, _, err := engines.Open(o)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = engine.Close() }() // it may miss its files

			// The fence replaces the identity file, which is no loss.
			if err := errors.Join(fence(), check(), harm(o.Dir)); err != nil {
				t.Fatal(err)
			}
			if err := check(); !errors.Is(err, storage.ErrEmptied) {
				t.Errorf("the check returns %v", err)
			}
		})
	}
}
