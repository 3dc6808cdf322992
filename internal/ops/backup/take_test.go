package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

func TestBackupReplacesAnInterruptedOne(t *testing.T) {
	from, to := newCluster(t, 1, 16), newCluster(t, 2, 4)
	write := func(value string) {
		for i := range 100 {
			from.overwrite(fmt.Sprint("key-", i), value)
		}
	}
	write(strings.Repeat("old", 100))
	path := filepath.Join(t.TempDir(), "night")
	first := from.take(path)
	if err := os.Truncate(path, first.Bytes-20); err != nil {
		t.Fatal(err)
	}
	write("new")
	if second := from.take(path); second.ID == first.ID {
		t.Error("the backup has the ID of the interrupted one")
	}
	to.restore(&backup.RestoreOptions{Paths: []string{path}})
	wantEqual(t, from, to)
}

func TestBackupLeavesOtherFiles(t *testing.T) {
	c, dir := newCluster(t, 1, 2), t.TempDir()
	c.overwrite("key", "value")
	complete := contentOf(t, c.take(filepath.Join(dir, "complete")).File)
	foreign := contentOf(t, newCluster(t, 2, 2).take(filepath.Join(dir, "foreign")).File)
	damaged := bytes.Clone(complete)
	damaged[len(damaged)-40]++
	for name, content := range map[string][]byte{
		"a complete backup": complete, "a damaged one": damaged, "a part of another cluster's": foreign[:len(foreign)-20], "no backup": []byte("my diary"),
	} {
		for _, resume := range []bool{false, true} {
			path := filepath.Join(t.TempDir(), "target")
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			_, err := c.tryTake(t.Context(), &backup.TakeOptions{Path: path, Resume: resume})
			if !errors.Is(err, backup.ErrInvalid) || !bytes.Equal(contentOf(t, path), content) {
				t.Errorf("%s is not refused, or has changed (resume: %v): %v", name, resume, err)
			}
		}
	}
}

// A node of release 0.9 sends incomplete partitions unasked. The backup asks again, and stores none of them.
func TestBackupRefusesIncompleteAnswers(t *testing.T) {
	c := newCluster(t, 1, 1)
	c.overwrite("key", "value")
	c.partial = 1
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	st := c.nodestatus()
	c.nodes = backup.NewNodes(&st, st.Members[0].Address, nodehttp.Options{}, func(line string) { cancel(errors.New(line)) })
	defer c.nodes.Close()
	_, err := c.tryTake(ctx, &backup.TakeOptions{Path: filepath.Join(t.TempDir(), "full")})
	if said := fmt.Sprint(context.Cause(ctx)); err == nil || !strings.Contains(said, "use --partial") {
		t.Errorf("the backup ends with %v, and says %q", err, said)
	}
}
