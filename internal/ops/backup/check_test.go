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

func ignoreProgress(_, _ int64) {}

func contentOf(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestFileRecordsThatItMayBeIncomplete(t *testing.T) {
	c := newCluster(t, 1, 2)
	c.overwrite("key", "value")
	c.partial, c.nodes.Partial = 1, true
	full := filepath.Join(t.TempDir(), "full")
	info := c.take(full)

	// The backup is interrupted before its end, and resumed when all owners are back.
	if err := os.Truncate(full, info.Bytes-20); err != nil {
		t.Fatal(err)
	}
	c.partial, c.nodes.Partial = 0, false
	if _, err := c.tryTake(t.Context(), &backup.TakeOptions{Path: full, Resume: true}); !errors.Is(err, backup.ErrInvalid) {
		t.Errorf("without the flag for a partial backup, resuming ends with %v", err)
	}
	c.nodes.Partial = true
	if _, err := c.tryTake(t.Context(), &backup.TakeOptions{Path: full, Resume: true}); err != nil {
		t.Fatal(err)
	}
	if r, err := backup.Check(t.Context(), []string{full}, ignoreProgress); err != nil || !r.MayBeIncomplete() || r.Files[0].Partial != 2 {
		t.Errorf("the check reports %+v, %v", r, err)
	}
	for _, o := range []*backup.RestoreOptions{{Paths: []string{full}}, {In: bytes.NewReader(contentOf(t, full))}} {
		to := newCluster(t, 2, 1)
		if r := to.restore(o); !r.Partial || r.Written != 1 || !slices.Equal(to.said, []string{"warning: " + backup.PartialWarning}) {
			t.Errorf("the restore reports %+v, and says %q", r, to.said)
		}
	}

	later := full + "-later"
	c.take(later, full)
	if r, err := backup.Check(t.Context(), []string{full, later}, ignoreProgress); err != nil || r.MayBeIncomplete() {
		t.Errorf("with a complete incremental backup, the check reports %+v, %v", r, err)
	}
}

func TestCheckStream(t *testing.T) {
	c := newCluster(t, 1, 2)
	c.overwrite("key", "value")
	c.partial, c.nodes.Partial = 1, true
	info := c.take(filepath.Join(t.TempDir(), "full"))
	content := contentOf(t, info.File)
	r, err := backup.CheckStream(t.Context(), bytes.NewReader(content), ignoreProgress)
	if err != nil || !r.MayBeIncomplete() || r.Files[0].Keys != 1 || r.Files[0].Bytes != info.Bytes {
		t.Fatalf("the check reports %+v, %v", r, err)
	}
	for i := len(content) - 1; i >= 0; i -= 13 {
		changed := bytes.Clone(content)
		changed[i] ^= 0x40
		for what, damaged := range map[string][]byte{"changed": changed, "cut": content[:i], "repeated": slices.Concat(content, content[i:])} {
			if _, err := backup.CheckStream(t.Context(), bytes.NewReader(damaged), ignoreProgress); err == nil {
				t.Errorf("a backup that is %s at byte %d has passed", what, i)
			}
		}
	}
}
