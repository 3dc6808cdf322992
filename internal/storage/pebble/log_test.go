package pebble_test

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// logAfter returns a storage.Options.MayLog that lets the log begin after some commits.
func logAfter(commits int64) func() bool {
	var calls atomic.Int64
	return func() bool { return calls.Add(1) > commits }
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pair(key, value string) kvstore.Write {
	return kvstore.Write{Key: []byte(key), Value: []byte(value)}
}

func mustHave(t *testing.T, e storage.Engine, want map[string]string) {
	t.Helper()
	if got, err := pairsOf(e); err != nil || !maps.Equal(got, want) {
		t.Errorf("the store has %.20v, want %.20v: %v", got, want, err)
	}
}

// Older programs can use a directory until its log begins, and refuse it before the log has a file.
func TestLogMarksDirectory(t *testing.T) {
	disk := faultfs.NewDisk()
	isMarked := func() bool {
		return strings.Contains(string(read(t, disk.PowerCut(nil, 0).FS(), "data/identity.json")), `"format": 3`)
	}
	fs := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if path.Ext(op.Path) == ".wal" && !isMarked() {
			return errors.New("the directory is not marked")
		}
		return nil
	})
	e, _, err := storage.Open(storage.Options{Engine: pebble.Name, Dir: "data", Node: "n1", FS: fs, MayLog: logAfter(1)}, pebble.Driver())
	must(t, err)
	defer mustClose(t, e)
	for _, want := range []bool{false, true} {
		if must(t, commit(e, kvstore.Sync, pair("a", "1"))); isMarked() != want {
			t.Errorf("marked is %v, want %v", !want, want)
		}
	}
}

func TestSetAsideKeepsLog(t *testing.T) {
	o := storage.Options{Engine: pebble.Name, Dir: "data", Node: "n1", FS: faultfs.NewDisk().FS(), MayLog: logAfter(0)}
	e, _, err := storage.Open(o, pebble.Driver())
	must(t, err)
	must(t, errors.Join(commit(e, kvstore.NoSync, pair("a", "1")), commit(e, kvstore.NoSync, pair("b", "2")), e.Close()))
	folder, err := storage.SetAside(o, pebble.Driver())
	must(t, err)
	e, _, err = storage.Open(o, pebble.Driver())
	must(t, err)
	mustHave(t, e, nil)
	mustClose(t, e)
	e, err = storage.OpenAside(o, folder, pebble.Driver())
	must(t, err)
	mustHave(t, e, map[string]string{"a": "1", "b": "2"})
	mustClose(t, e)
}

// A write of a discarded key that only the log has is kept like those in tables, and no later start brings it back.
func TestDiscardWithLog(t *testing.T) {
	disk, table := twoLayers(t)
	var lost kvstore.Lost
	o := discarding(disk.FS(), &lost)
	o.MayLog = logAfter(0)
	e := mustOpen(t, o)
	must(t, errors.Join(commit(e, kvstore.Sync, pair("k0001", "discarded"), pair("other", "stays")), e.Close()))
	flip(t, o.FS, table, 10)
	write(t, o.FS, strings.TrimSuffix(table, ".sst")+".damaged", nil)
	for range 2 {
		e, kept := openKeeping(t, o)
		keptValue := ""
		must(t, kept.Each([]byte("k0001"), []byte("k0002"), func(_, value []byte) error {
			keptValue = string(value)
			return nil
		}))
		pairs, err := pairsOf(e)
		if err != nil || pairs["k0001"] != "" || pairs["other"] != "stays" || keptValue != "discarded" {
			t.Errorf("the store has %q and %q, and keeps %q: %v", pairs["k0001"], pairs["other"], keptValue, err)
		}
		mustClose(t, e)
	}
}

// The remedy of the refusal works.
func TestAcceptLostEndOfLog(t *testing.T) {
	o := options(faultfs.NewDisk().FS(), true)
	o.MayLog = logAfter(0)
	e := mustOpen(t, o)
	must(t, errors.Join(commit(e, kvstore.Sync, pair("a", "1")), commit(e, kvstore.Sync, pair("b", "lost")), commit(e, kvstore.Sync, pair("c", "3")), e.Close()))
	content := read(t, o.FS, "data/0.wal")
	flip(t, o.FS, "data/0.wal", strings.Index(string(content), "lost"))
	o.Create = false
	_, err := pebble.Open(o)
	_, remedy, _ := strings.Cut(fmt.Sprint(err), "truncate the file to ")
	size := 0
	if _, scanErr := fmt.Sscan(remedy, &size); scanErr != nil {
		t.Fatalf("the start returns %v", err)
	}
	write(t, o.FS, "data/0.wal", content[:size])
	must(t, o.FS.Remove("data/"+synced.FileName))
	e = mustOpen(t, o)
	mustHave(t, e, map[string]string{"a": "1"})
	mustClose(t, e)
}

// While a write-back hangs, one more segment takes commits, and reads find both. Then commits wait.
func TestCommitsWaitForWriteBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Bool
		goOn := make(chan struct{})
		o := options(faultfs.Watch(faultfs.NewDisk().FS(), func(op faultfs.Op) error {
			if open.Load() && path.Ext(op.Path) == ".dbtmp" {
				<-goOn
			}
			return nil
		}), true)
		o.MayLog = logAfter(0)
		e, large := mustOpen(t, o), strings.Repeat("x", smallMemTable)
		defer mustClose(t, e)
		open.Store(true)
		must(t, commit(e, kvstore.Sync, pair("a", large), pair("b", "old"), pair("c", "old")))
		must(t, commit(e, kvstore.Sync, pair("b", large), kvstore.Write{Key: []byte("c"), Delete: true}))
		third := make(chan error, 1)
		go func() { third <- commit(e, kvstore.Sync, pair("d", "new")) }()
		synctest.Wait()
		mustHave(t, e, map[string]string{"a": large, "b": large})
		if stalls := e.Stats().StallsBy[storage.StallMemory].Count; len(third) > 0 || stalls != 1 {
			t.Errorf("%d commits have completed, and %d have waited", len(third), stalls)
		}
		close(goOn)
		must(t, <-third)
		mustHave(t, e, map[string]string{"a": large, "b": large, "d": "new"})
	})
}

// A value that grows in place costs only its new bytes in the log, and is whole after a power cut, also across write-backs.
func TestLogOfGrowingValue(t *testing.T) {
	disk := faultfs.NewDisk()
	o := storage.Options{Engine: pebble.Name, Dir: "data", Node: "n1", FS: disk.FS(), MayLog: logAfter(0), CacheBytes: 1 << 20}
	e, _, err := storage.Open(o, pebble.Driver())
	must(t, err)
	defer mustClose(t, e)
	const size, steps = 100 << 10, 50
	value := make([]byte, size, 2*size)
	grow := func() kvstore.Write {
		kept := len(value)
		value = fmt.Append(value, kept)
		return kvstore.Write{Key: []byte("a"), Value: value, Kept: kept}
	}
	for round := range 3 {
		before := e.Stats().LogBytes
		for range steps {
			must(t, commit(e, kvstore.Sync, grow(), grow()))
		}
		if logged := e.Stats().LogBytes - before; logged > 2*size {
			t.Errorf("round %d has logged %d bytes for a value of %d", round, logged, size)
		}
		o.FS = disk.PowerCut(nil, 0).FS()
		recovered, _, err := storage.Open(o, pebble.Driver())
		must(t, err)
		mustHave(t, recovered, map[string]string{"a": string(value)})
		mustClose(t, recovered)
		if round == 0 { // the previous value has the same length, but other bytes
			must(t, commit(e, kvstore.Sync, pair("a", strings.Repeat("x", len(value)))))
		} else { // an ingest writes the segment back
			must(t, commit(e, kvstore.Bulk, pair("a", string(value))))
		}
	}
}

// With many cores, a write-back writes several tables at once. A power cut at any moment leaves all of a batch.
func TestPowerCutDuringParallelWriteBack(t *testing.T) {
	open := func(fs vfs.FS, create bool) storage.Engine {
		o := storage.Options{FS: fs, MayLog: logAfter(0), CacheBytes: 1 << 20, Cores: 16}
		e, err := pebble.Open(pebble.Options{Options: o, Folder: "data", Create: create, MemTableBytes: smallMemTable})
		must(t, err)
		return e
	}
	var (
		disk    = faultfs.NewDisk()
		cutting atomic.Bool
		mu      sync.Mutex
		cuts    []*faultfs.Disk
		tables  = map[string]bool{}
	)
	e := open(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if cutting.Load() && faultfs.Mutates(op) {
			mu.Lock()
			defer mu.Unlock()
			cuts = append(cuts, disk.PowerCut(nil, 0))
			if path.Ext(op.Path) == ".dbtmp" {
				tables[op.Path] = true
			}
		}
		return nil
	}), true)

	var batch []kvstore.Write
	want := map[string]string{}
	for key := range strings.SplitSeq("abcdefgh", "") {
		want[key] = strings.Repeat(key, smallMemTable/8)
		batch = append(batch, pair(key, want[key]))
	}
	must(t, commit(e, kvstore.Sync, batch...))
	cutting.Store(true)
	must(t, commit(e, kvstore.Sync, batch[0])) // seals the full segment
	mustClose(t, e)

	if len(tables) != 4 {
		t.Errorf("the write-back has written the tables %v, want 4", tables)
	}
	for _, cut := range append(cuts, disk) {
		e := open(cut.FS(), false)
		mustHave(t, e, want)
		mustClose(t, e)
	}
}
