package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowsChangesWaitForReaders(t *testing.T) {
	for name, change := range map[string]func(path string) error{
		"overwrite":  func(path string) error { return WriteFile(OS(), path, nil) },
		"replace":    func(path string) error { return ReplaceFile(OS(), filepath.Dir(path), filepath.Base(path), nil) },
		"rename":     func(path string) error { return OS().Rename(path, path+".new") },
		"remove":     OS().Remove,
		"remove all": OS().RemoveAll,
		"reuse": func(path string) error {
			f, err := OS().ReuseForWrite(path, path+".new", "")
			if err != nil {
				return err
			}
			return f.Close()
		},
	} {
		path := filepath.Join(t.TempDir(), "file")
		reader, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			time.AfterFunc(time.Second, func() { _ = reader.Close() })
			if err := change(path); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
