package backup_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// readRecords returns the records of all keys.
func (c *cluster) readRecords() (all []backup.Record) {
	c.t.Helper()
	st := c.nodestatus()
	_, err := backup.ReadRecords(c.t.Context(), c.nodes, &st, nil, false, func(b *backup.Block) error {
		all = append(all, b.Records...)
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return all
}

// Each key is read and counted once, although requests fail and answers are lost.
func TestRecordsWithFailures(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t, 1, 4), newCluster(t, 2, 2)
	from.fill()
	from.failed = 3
	records := from.readRecords()
	keys := uint64(len(from.values()))
	if uint64(len(records)) != keys {
		t.Fatalf("%d records for %d keys", len(records), keys)
	}
	to.overwrite("key-1", "value-1")
	to.overwrite("key-2", "another")
	to.lost = 3
	for _, tt := range []struct {
		dryRun, replace    bool
		written, different uint64
	}{
		{dryRun: true, written: keys - 2, different: 1},
		{written: keys - 2, different: 1},
		{different: 1},
		{replace: true, written: 1},
		{},
	} {
		o := &backup.RestoreOptions{Nodes: to.nodes, DryRun: tt.dryRun, Replace: tt.replace, Progress: func(uint64, int64, int64) {}}
		r, err := backup.WriteRecords(t.Context(), o, slices.Values(records))
		if err != nil || r.Written != tt.written || r.Present != keys-tt.written || r.Different != tt.different {
			t.Fatalf("%+v: %+v, %v", tt, r, err)
		}
	}
	want, got := from.values(), to.values()
	want["key-1"] = got["key-1"] // it has kept its timestamp
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// An error of the output ends the reading at once. Another node would not help.
func TestReadRecordsIntoFullDisk(t *testing.T) {
	t.Parallel()
	c, full := newCluster(t, 1, 4), errors.New("no space")
	st := c.nodestatus()
	_, err := backup.ReadRecords(t.Context(), c.nodes, &st, nil, false, func(*backup.Block) error { return full })
	if !errors.Is(err, full) || len(c.said) > 0 {
		t.Errorf("%v, after %q", err, c.said)
	}
}

// Blocks name no key without the prefix, not even as the place where the next block begins.
func TestReadRecordsWithPrefix(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	large := strings.Repeat("v", 200<<10) // so that each page is a block
	for i := range 30 {
		c.overwrite(fmt.Sprint("secret/", i), large)
		c.putGuarded(1, fmt.Sprint("secret/", i), text(large))
	}
	want := []string{"my +%/1", "my +%/2", "my +%/3"}
	c.overwrite(want[0], "v")
	c.overwrite(want[1], "v")
	c.putGuarded(2, want[2], text("v"))
	var keys, ends []string
	_, err := backup.ReadRecords(t.Context(), c.nodes, new(c.nodestatus()), []byte("my +%/"), false, func(b *backup.Block) error {
		for _, r := range b.Records {
			keys = append(keys, r.Key.String())
		}
		ends = append(ends, b.Through.Key.String())
		return nil
	})
	slices.Sort(keys)
	if err != nil || !slices.Equal(keys, want) || len(ends) < 6 || strings.Contains(fmt.Sprint(ends), "secret") {
		t.Errorf("the keys are %q, the blocks end at %q, and the error is %v", keys, ends, err)
	}
}
