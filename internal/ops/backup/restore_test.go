package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// counts compares a result without its lists.
func wantCounts(t *testing.T, r *backup.Restoration, written, present, expired uint64) {
	t.Helper()
	if r.Written != written || r.Present != present || r.Expired != expired || len(r.Failed) > 0 || len(r.Damage) > 0 {
		t.Errorf("the result is %+v; want %d written, %d present, %d ended", r, written, present, expired)
	}
}

func wantEqual(t *testing.T, want, got *cluster) {
	t.Helper()
	if diff := cmp.Diff(want.values(), got.values()); diff != "" {
		t.Error(diff)
	}
}

// A partial backup warns once if any list lacks filled owners, also one for a later block of an answer.
func TestBackupWithoutFilledOwners(t *testing.T) {
	for list, want := range map[int]int{0: 0, 1: 1, 2: 1} {
		c := newCluster(t, 1, 1)
		c.partial, c.page, c.nodes.Partial = list, 1, true
		for i := range 3 {
			c.overwrite(fmt.Sprint("key", i), strings.Repeat("v", 1<<20)) // fills a block
		}
		info := c.take(filepath.Join(t.TempDir(), "full.bak"))
		if info.Keys != 3 || info.Partial != want || len(c.said) != want {
			t.Errorf("list %d: the backup has %d keys and %d partial partitions, and says %q", list, info.Keys, info.Partial, c.said)
		}
	}
}

// TestRestoreIntoAnotherCluster checks that all values arrive, with their times, in a cluster with another
// number of partitions, although requests fail and answers are cut.
func TestRestoreIntoAnotherCluster(t *testing.T) {
	from, to := newCluster(t, 1, 8), newCluster(t, 2, 2)
	from.fill()
	path := filepath.Join(t.TempDir(), "all")
	from.failed = 3
	info := from.take(path)
	if want := uint64(len(from.values())); info.Keys != want || info.Gone != 0 || info.Cluster != "0000000000000001" {
		t.Errorf("the backup is %+v; want %d keys", info, want)
	}
	if len(from.said) == 0 || !strings.HasSuffix(from.said[0], "; trying again") {
		t.Errorf("the user was told %q", from.said)
	}
	to.failed = 3
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}}), info.Keys, 0, 0)
	wantEqual(t, from, to)

	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}}), 0, info.Keys, 0)
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}, Replace: true}), 0, info.Keys, 0)
	wantEqual(t, from, to)
}

// Missing keys are written in slices. After one has failed, its keys are repeated one by one.
func TestRestoreInSlices(t *testing.T) {
	from, path := newCluster(t, 1, 8), filepath.Join(t.TempDir(), "all")
	from.fill()
	for i := range 1000 {
		from.overwrite(fmt.Sprint("more-", i), "value")
	}
	keys := from.take(path).Keys
	for lost := range 2 {
		to := newCluster(t, 2, 4)
		to.slices, to.lostSlices = true, lost
		to.overwrite("more-1", "value")
		to.overwrite("more-2", "value")
		to.remove("more-2")
		wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}}), keys-1, 1, 0)
		wantEqual(t, from, to)
		if single := to.count(clientop.OpRestore); lost == 0 && single >= 100 || (to.repeats > 0) != (lost > 0) {
			t.Errorf("with %d lost answers, %d keys are written alone, and %d as repeats", lost, single, to.repeats)
		}
	}
}

// TestLaterBackups checks that later backups have only what has changed, and that a chain has the newest
// state.
func TestLaterBackups(t *testing.T) {
	from := newCluster(t, 1, 4)
	from.fill()
	files := []string{filepath.Join(t.TempDir(), "all")}
	from.take(files[0])
	for day := range 3 {
		before := from.count(clientop.OpGet)
		for i := range 5 {
			from.overwrite(fmt.Sprint("key-", 10*day+i), fmt.Sprint("changed on day ", day))
			from.remove(fmt.Sprint("key-", 50+10*day+i))
		}
		from.overwrite(fmt.Sprint("new-", day), "new")
		from.overwrite("key-50", "back")
		from.failed = 2
		path := filepath.Join(t.TempDir(), "later")
		info := from.take(path, files...)
		changed, gone := uint64(5+1+1), uint64(5)
		if day == 0 {
			gone-- // key-50 was removed and is back
		}
		if info.Keys != changed || info.Gone != gone {
			t.Errorf("day %d: the backup has %d keys, and %d are gone; want %d and %d", day, info.Keys, info.Gone, changed, gone)
		}
		if n := from.count(clientop.OpGet) - before; n > 3*int(changed) {
			t.Errorf("day %d: %d keys were read", day, n)
		}
		files = append(files, path)
	}
	report, err := backup.Check(t.Context(), files, func(int64, int64) {})
	if err != nil || len(report.Damage) > 0 {
		t.Fatal(report, err)
	}
	to := newCluster(t, 2, 16)
	to.restore(&backup.RestoreOptions{Paths: files})
	wantEqual(t, from, to)
}

// TestRestoreIntoUse checks which keys a restoration changes in a cluster that is in use.
func TestRestoreIntoUse(t *testing.T) {
	c := newCluster(t, 1, 4)
	soon := time.Now().Add(300 * time.Millisecond)
	for _, key := range []string{"a/same", "a/changed", "a/deleted", "b/deleted", "a/siblings"} {
		c.overwrite(key, "old")
	}
	c.put("a/ends", version.Clock{}, version.Write{Data: []byte("old"), Expires: soon.UnixNano()})
	path := filepath.Join(t.TempDir(), "all")
	c.take(path)
	c.overwrite("a/changed", "new")
	c.remove("a/deleted")
	c.remove("b/deleted")
	c.put("a/siblings", version.Clock{}, version.Write{Data: []byte("new")})
	c.overwrite("a/later", "new")
	time.Sleep(time.Until(soon)) // real time: the TTL of a/ends

	files, prefix := []string{path}, []byte("a/")
	before := c.values()
	wantCounts(t, c.restore(&backup.RestoreOptions{Paths: files, Prefix: prefix, DryRun: true}), 1, 3, 1)
	wantCounts(t, c.restore(&backup.RestoreOptions{Paths: files, Prefix: prefix, DryRun: true, Replace: true}), 3, 1, 1)
	if diff := cmp.Diff(before, c.values()); diff != "" {
		t.Error("a dry run has changed something", diff)
	}
	check := func(want map[string]string) {
		t.Helper()
		got := map[string]string{}
		for key, values := range c.values() {
			for _, v := range values {
				text, _, _ := strings.Cut(v, ",")
				got[key] += text
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
	wantCounts(t, c.restore(&backup.RestoreOptions{Paths: files, Prefix: prefix}), 1, 3, 1)
	check(map[string]string{"a/same": "old", "a/changed": "new", "a/deleted": "old", "a/siblings": "oldnew", "a/later": "new"})
	wantCounts(t, c.restore(&backup.RestoreOptions{Paths: files, Replace: true}), 3, 2, 1)
	check(map[string]string{"a/same": "old", "a/changed": "old", "a/deleted": "old", "b/deleted": "old", "a/siblings": "old", "a/later": "new"})
}

// TestRestoreBesideClients checks that a value stays which a client writes after the restoration has read the
// key.
func TestRestoreBesideClients(t *testing.T) {
	c := newCluster(t, 1, 2)
	want := map[string][]string{}
	for i := range 100 {
		key := fmt.Sprint("key-", i)
		c.overwrite(key, "backup")
		want[key] = []string{"client", "backup"}
	}
	path := filepath.Join(t.TempDir(), "all")
	c.take(path)
	c.meanwhile = map[string]string{}
	for i := range 100 {
		key := fmt.Sprint("key-", i)
		c.meanwhile[key] = "client"
		if i%2 == 0 {
			c.remove(key)
		} else {
			c.overwrite(key, "changed")
		}
	}
	wantCounts(t, c.restore(&backup.RestoreOptions{Paths: []string{path}, Replace: true}), 100, 0, 0)
	got := map[string][]string{}
	for key, set := range c.sets {
		for _, v := range set.Live() {
			got[key] = append(got[key], string(v.Data))
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestLateWrites checks that keys count as written if the first request for them was too slow to say so. They did
// not exist before.
func TestLateWrites(t *testing.T) {
	from, to := newCluster(t, 1, 8), newCluster(t, 2, 2)
	from.fill()
	path := filepath.Join(t.TempDir(), "all")
	info := from.take(path)
	const present = 2
	for key := range from.values() {
		if len(to.sets) < present {
			to.overwrite(key, "new")
		}
	}
	to.lost = 3
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}}), info.Keys-present, present, 0)
}

// TestLookups checks that a restoration lists keys if most of them are in the backup, and reads single keys
// otherwise.
func TestLookups(t *testing.T) {
	c := newCluster(t, 1, 2)
	c.page = 1000
	for i := range 2000 {
		c.overwrite(fmt.Sprint("key-", i), "v")
	}
	path := filepath.Join(t.TempDir(), "all")
	c.take(path)
	for _, tt := range []struct {
		prefix              string
		keys                uint64
		mostGets, mostLists int
	}{
		{"", 2000, 20, 30},
		{"key-199", 11, 11, 2},
	} {
		gets, lists := c.count(clientop.OpGet), c.count(clientop.OpList)
		wantCounts(t, c.restore(&backup.RestoreOptions{Paths: []string{path}, Prefix: []byte(tt.prefix)}), 0, tt.keys, 0)
		gets, lists = c.count(clientop.OpGet)-gets, c.count(clientop.OpList)-lists
		if gets > tt.mostGets || lists > tt.mostLists {
			t.Errorf("%d keys need %d gets and %d lists; want at most %d and %d", tt.keys, gets, lists, tt.mostGets, tt.mostLists)
		}
	}
}

// Each slice becomes a table, so the keys that a partition already has must not divide a restore into small slices.
func TestSlicesBesideOtherKeys(t *testing.T) {
	from, to := newCluster(t, 1, 1), newCluster(t, 2, 1)
	from.page, to.page, to.slices = 1000, 100, true
	for i := range 2000 {
		from.overwrite(fmt.Sprint("key-", i), "v")
		to.overwrite(fmt.Sprint("other-", i), "v")
	}
	path := filepath.Join(t.TempDir(), "all")
	from.take(path)
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}}), 2000, 0, 0)
	if n := to.count(clientop.OpRestoreSlice); n < 1 || n > 2 {
		t.Errorf("the restore has %d slices", n)
	}
}

// TestInterruptedBackup checks that a backup continues after an interrupt, and keeps what it has.
func TestInterruptedBackup(t *testing.T) {
	from, to := newCluster(t, 1, 16), newCluster(t, 2, 4)
	from.fill()
	path := filepath.Join(t.TempDir(), "all")
	ctx, cancel := context.WithCancel(t.Context())
	st := from.nodestatus()
	_, err := backup.Take(ctx, &backup.TakeOptions{Nodes: from.nodes, Status: &st, Path: path, Progress: func(p backup.Progress) {
		if p.Partitions == 8 {
			cancel()
		}
	}})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted backup ends with %v", err)
	}
	if _, err := backup.Check(t.Context(), []string{path}, func(int64, int64) {}); err == nil || !strings.Contains(err.Error(), "not complete") {
		t.Errorf("the check says %v", err)
	}
	before := from.count(clientop.OpList)
	info, err := from.tryTake(t.Context(), &backup.TakeOptions{Path: path, Resume: true})
	if err != nil {
		t.Fatal(err)
	}
	if lists := from.count(clientop.OpList) - before; int(info.Keys) != len(from.values()) || lists > len(from.values())/from.page+8 {
		t.Errorf("the backup has %d keys after %d lists", info.Keys, lists)
	}
	to.restore(&backup.RestoreOptions{Paths: []string{path}})
	wantEqual(t, from, to)
}

// TestStreams checks a backup that goes through a pipe, and one that is cut there.
func TestStreams(t *testing.T) {
	from, to := newCluster(t, 1, 4), newCluster(t, 2, 4)
	from.fill()
	var pipe bytes.Buffer
	st := from.nodestatus()
	if _, err := backup.Take(t.Context(), &backup.TakeOptions{Nodes: from.nodes, Status: &st, Out: &pipe, Progress: func(backup.Progress) {}}); err != nil {
		t.Fatal(err)
	}
	half := to.restore(&backup.RestoreOptions{In: bytes.NewReader(pipe.Bytes()[:pipe.Len()/2])})
	if len(half.Damage) != 1 || !strings.Contains(half.Damage[0].Why, "ends too early") || half.Written == 0 {
		t.Errorf("a half backup is restored with %+v", half)
	}
	if r := to.restore(&backup.RestoreOptions{In: &pipe}); len(r.Damage) > 0 || r.Present != half.Written {
		t.Errorf("the whole backup is restored with %+v", r)
	}
	wantEqual(t, from, to)
}

// TestFailedKeys checks that keys that the cluster refuses are named, and the others written.
func TestFailedKeys(t *testing.T) {
	from, to := newCluster(t, 1, 4), newCluster(t, 2, 4)
	from.fill()
	from.overwrite("too large", strings.Repeat("x", 1<<20+1))
	from.put("siblings", version.Clock{}, version.Write{Data: []byte("one more")})
	path := filepath.Join(t.TempDir(), "all")
	info := from.take(path)
	r := to.restore(&backup.RestoreOptions{Paths: []string{path}})
	if len(r.Failed) != 2 || r.Written != info.Keys-2 {
		t.Fatalf("the result is %+v", r)
	}
	for _, f := range r.Failed {
		if want := map[string]string{"too large": "too_large", "siblings": "too_many_siblings"}[f.Key]; f.Code != want || f.Message == "" {
			t.Errorf("%+v; want %s", f, want)
		}
	}
}
