package backup_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// All readers notice what follows the end of a backup, and a tail that is cut.
func TestReadersReadToTheEnd(t *testing.T) {
	c, dir := newCluster(t, 1, 2), t.TempDir()
	c.overwrite("key", "sunday")
	full := contentOf(t, c.take(filepath.Join(dir, "full")).File)
	c.overwrite("key", "monday")
	monday := contentOf(t, c.take(filepath.Join(dir, "monday"), filepath.Join(dir, "full")).File)
	for name, content := range map[string][]byte{
		"chain": slices.Concat(full, monday), "twice": slices.Concat(full, full), "text": slices.Concat(full, []byte("\n")), "cut": full[:len(full)-1],
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := backup.Check(t.Context(), []string{path}, ignoreProgress); err == nil {
			t.Errorf("%s: the file passes the check", name)
		}
		if _, err := backup.CheckStream(t.Context(), bytes.NewReader(content), ignoreProgress); err == nil {
			t.Errorf("%s: the stream passes the check", name)
		}
		o := &backup.RestoreOptions{Nodes: c.nodes, DryRun: true, Paths: []string{path}, Progress: func(uint64, int64, int64) {}}
		if _, err := backup.Restore(t.Context(), o); !errors.Is(err, backup.ErrInvalid) {
			t.Errorf("%s: the file is restored with %v", name, err)
		}
		o.Paths, o.In = nil, bytes.NewReader(content)
		r, err := backup.Restore(t.Context(), o)
		if isJoined := name == "chain" || name == "twice"; errors.Is(err, backup.ErrJoined) != isJoined || (len(r.Damage) == 0) != isJoined {
			t.Errorf("%s: the stream is restored with %+v, %v", name, r, err)
		}
	}
}
