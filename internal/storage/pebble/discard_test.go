package pebble_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// layeredKeys is the number of keys of twoLayers. A block has eight of them.
const layeredKeys = 400

func layeredKey(i int) []byte { return fmt.Appendf(nil, "k%03d", i) }

// layeredValue returns the value of key i in a layer. The second layer deletes every tenth key.
func layeredValue(layer byte, i int) []byte {
	if layer == 2 && i%10 == 0 {
		return nil
	}
	value := make([]byte, 1000)
	_, _ = rand.NewChaCha8([32]byte{layer, byte(i), byte(i >> 8)}).Read(value)
	return value
}

// discarding returns options whose Discard stores a mark, and adds the ranges to lost.
func discarding(fs vfs.FS, lost *kvstore.Lost) pebble.Options {
	o := options(fs, false)
	o.MemTableBytes, o.MayLog = 4<<20, nil
	o.Discard = func(e storage.Engine, damaged kvstore.Discarded) (kvstore.Lost, error) {
		*lost = lost.Join(damaged.Lost)
		return damaged.Lost, storage.Commit(e, kvstore.Sync, kvstore.Write{Key: []byte("mark")})
	}
	return o
}

// twoLayers returns a store in which each key has a version in two tables, and the path of the newer table.
func twoLayers(t *testing.T) (disk *faultfs.Disk, table string) {
	t.Helper()
	disk = faultfs.NewDisk()
	o := discarding(disk.FS(), new(kvstore.Lost))
	for layer := range byte(3) { // each start writes the log of the previous one to a table
		o.Create = layer == 0
		e := mustOpen(t, o)
		for i := 0; i < layeredKeys && layer < 2; i++ {
			value := layeredValue(layer+1, i)
			if err := commit(e, kvstore.NoSync, kvstore.Write{Key: layeredKey(i), Value: value, Delete: value == nil}); err != nil {
				t.Fatal(err)
			}
		}
		mustClose(t, e)
	}
	tables := filesOf(t, disk.FS(), ".sst")
	if len(tables) != 2 {
		t.Fatalf("the store has the tables %v, want two", tables)
	}
	return disk, tables[1]
}

func filesOf(t *testing.T, fs vfs.FS, suffix string) (paths []string) {
	t.Helper()
	names, err := fs.List("data")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, fs.PathJoin("data", name))
		}
	}
	return paths
}

func mustClose(t *testing.T, e storage.Engine) {
	t.Helper()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// flip changes a byte of a file. Negative offsets count from its end.
func flip(t *testing.T, fs vfs.FS, path string, offsets ...int) {
	t.Helper()
	b := read(t, fs, path)
	for _, at := range offsets {
		b[(at+len(b))%len(b)] ^= 0x11
	}
	write(t, fs, path, b)
	if err := vfs.SyncDir(fs, "data"); err != nil {
		t.Fatal(err)
	}
}

// readAll opens a store and reads all keys, and returns the first failure.
func readAll(o pebble.Options) error {
	e, err := pebble.Open(o)
	if err != nil {
		return err
	}
	for i := range layeredKeys {
		_, _ = e.Get(layeredKey(i)) // Close returns the failure
	}
	return e.Close()
}

// checkLayers checks that the lost keys are missing, and that the others have their newest version. It returns the number
// of the lost ones.
func checkLayers(t *testing.T, e storage.Engine, lost kvstore.Lost) (missing int) {
	t.Helper()
	for i := range layeredKeys {
		want := layeredValue(2, i)
		if lost.Has(layeredKey(i)) {
			want, missing = nil, missing+1
		}
		if got, err := e.Get(layeredKey(i)); !bytes.Equal(got, want) || err != nil && !errors.Is(err, kvstore.ErrNotFound) {
			t.Fatalf("key %d has %d bytes, want %d others: %v; lost are %q", i, len(got), len(want), err, lost)
		}
	}
	if _, err := e.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(_, _ []byte) bool { return true }); err != nil {
		t.Fatal(err)
	}
	return missing
}

// faults counts what a check finds.
type faults []storage.Fault

func (f *faults) Fault(x storage.Fault) { *f = append(*f, x) }
func (*faults) Note(_, _ string)        {}
func (*faults) Pair(_, _ []byte)        {}
func (*faults) Progress(_, _ int64)     {}

// progress notes the share of a check at the middle key.
type progress struct {
	faults
	latest, middle float64
}

func (p *progress) Progress(done, total int64) { p.latest = float64(done) / float64(total) }

func (p *progress) Pair(key, _ []byte) {
	if bytes.Equal(key, layeredKey(layeredKeys/2+1)) {
		p.middle = p.latest
	}
}

// TestCheckShowsBothPasses checks that a check, which reads the tables twice, does not look complete for hours.
func TestCheckShowsBothPasses(t *testing.T) {
	disk, _ := twoLayers(t)
	var p progress
	if err := pebble.Check("data", storage.CheckOptions{FS: vfs.ReadOnly(disk.FS())}, &p); err != nil || p.middle < 0.7 || p.middle > 0.8 || p.latest != 1 {
		t.Errorf("in the middle of the second pass the progress is %.2f, and at the end %.2f: %v", p.middle, p.latest, err)
	}
}

// TestDiscardDamage damages a table at several places. The next start removes few keys from all levels, and neither reads nor
// checks, scrubbing or compactions meet the damage again.
func TestDiscardDamage(t *testing.T) {
	long.Only(t)
	for name, c := range map[string]struct {
		offsets []int
		most    int // keys that may be lost
	}{
		"first block": {[]int{10}, 20}, "second block": {[]int{12_000}, 30}, "middle": {[]int{180_000}, 30}, "last block": {[]int{-3000}, 20},
		"near each other": {[]int{100_000, 125_000, 158_000}, 90}, "far apart": {[]int{50_000, 300_000}, 60},
		"index or filter": {[]int{-1200}, layeredKeys}, "footer": {[]int{-20}, layeredKeys},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk, table := twoLayers(t)
				fs, lost := disk.FS(), kvstore.Lost{}
				flip(t, fs, table, c.offsets...)
				o := discarding(fs, &lost)
				if err := readAll(o); !errors.Is(err, storage.ErrReopen) {
					t.Fatalf("reading the damage: %v", err)
				}
				if err := readAll(o); err != nil {
					t.Fatal(err)
				}
				var found faults
				if err := pebble.Check("data", storage.CheckOptions{FS: vfs.ReadOnly(fs)}, &found); err != nil || len(found) > 0 {
					t.Errorf("the check finds %v: %v", found, err)
				}
				o.ScrubInterval = scrubInterval
				e := mustOpen(t, o)
				time.Sleep(scrubInterval + time.Minute)
				if missing := checkLayers(t, e, lost); missing == 0 || missing > c.most || e.Stats().Scrub.Found > 0 {
					t.Errorf("%d keys are lost, want 1 to %d; scrubbing: %+v", missing, c.most, e.Stats().Scrub)
				}
				mustClose(t, e)
				compactAway(t, fs, table, lost)
			})
		})
	}
}

// compactAway writes between the keys until compactions have removed a table.
func compactAway(t *testing.T, fs vfs.FS, table string, lost kvstore.Lost) {
	t.Helper()
	e := mustOpen(t, options(fs, false))
	for n := 0; slices.Contains(filesOf(t, fs, ".sst"), table); n++ {
		if n == 5000 {
			t.Fatalf("%s stays", table)
		}
		mustCommit(t, e, string(layeredKey(n*37%layeredKeys))+"+", layeredValue(1, n), kvstore.NoSync)
		time.Sleep(time.Millisecond)
	}
	checkLayers(t, e, lost)
	mustClose(t, e)
}

// TestPowerCutWhileDiscarding cuts the power before each change of the disk. No key may be missing without the mark, or
// without its kept tables.
func TestPowerCutWhileDiscarding(t *testing.T) {
	long.Only(t)
	disk, table := twoLayers(t)
	flip(t, disk.FS(), table, 50_000, 300_000)
	var lost kvstore.Lost
	if err := readAll(discarding(disk.FS(), &lost)); !errors.Is(err, storage.ErrReopen) {
		t.Fatal(err)
	}
	cuts := make(chan *faultfs.Disk, 1000)
	var seed atomic.Uint64
	watched := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if faultfs.Mutates(op) {
			n := seed.Add(1)
			cuts <- disk.PowerCut(rand.New(rand.NewPCG(n, 0)), int(n%3*50))
		}
		return nil
	})
	mustClose(t, mustOpen(t, discarding(watched, &lost)))
	close(cuts)
	for cut := range cuts {
		e, kept := openKeeping(t, discarding(cut.FS(), new(kvstore.Lost)))
		checkKept(t, kept, 20)
		if _, err := e.Get([]byte("mark")); err != nil || checkLayers(t, e, lost) == 0 {
			t.Fatalf("the mark: %v", err)
		}
		mustClose(t, e)
	}
}

// TestReadErrors lets the disk refuse reads of a table during several starts. That proves no damage, and costs no key.
func TestReadErrors(t *testing.T) {
	disk, table := twoLayers(t)
	var lost kvstore.Lost
	o := discarding(withBadSector(disk.FS(), table), &lost)
	if err := readAll(o); !errors.Is(err, storage.ErrReopen) {
		t.Fatal(err)
	}
	if err := readAll(o); !errors.Is(err, syscall.EIO) || errors.Is(err, storage.ErrReopen) {
		t.Fatalf("the second start ends with %v", err)
	}
	e := mustOpen(t, discarding(disk.FS(), &lost))
	if missing, notes := checkLayers(t, e, lost), filesOf(t, disk.FS(), ".damaged"); missing > 0 || len(notes) > 0 {
		t.Errorf("%d keys are lost, and the notes are %v", missing, notes)
	}
	mustClose(t, e)
}

// withBadSector returns a file system that cannot read a few blocks of a table, or of a link to it.
func withBadSector(fs vfs.FS, table string) vfs.FS {
	return faultfs.Watch(fs, func(op faultfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && fs.PathBase(op.Path) == fs.PathBase(table) && op.Offset/20_000 == 5 {
			return syscall.EIO
		}
		return nil
	})
}

// TestExciseMeetsReadError: pebble takes an error for the end of the older table, and would drop its other keys.
func TestExciseMeetsReadError(t *testing.T) {
	disk, table := twoLayers(t)
	older := filesOf(t, disk.FS(), ".sst")[0]
	flip(t, disk.FS(), older, 180_000)
	var lost kvstore.Lost
	o := discarding(disk.FS(), &lost)
	e := mustOpen(t, o)
	_, _ = e.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(_, _ []byte) bool { return true })
	if err := e.Close(); !errors.Is(err, storage.ErrReopen) {
		t.Fatal(err)
	}
	fs := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == table && op.Offset/100_000 == 1 {
			return syscall.EIO
		}
		return nil
	})
	if _, err := pebble.Open(discarding(fs, &lost)); !errors.Is(err, storage.ErrReopen) {
		t.Fatalf("an excise that cannot read: %v", err)
	}
	e = mustOpen(t, o)
	checkLayers(t, e, lost)
	mustClose(t, e)
}

// TestRefusedDiscard checks that the engine keeps all keys, and asks for no further start.
func TestRefusedDiscard(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		disk, table := twoLayers(t)
		flip(t, disk.FS(), table, 180_000)
		refusal, failures := errors.New("the only copy"), make(chan error, 1)
		o := discarding(disk.FS(), nil)
		o.Discard = func(storage.Engine, kvstore.Discarded) (kvstore.Lost, error) { return nil, refusal }
		o.ScrubInterval, o.OnFailure = scrubInterval, func(err error) { failures <- err }
		e := mustOpen(t, o)
		if err := <-failures; !errors.Is(err, storage.ErrReopen) || e.Close() == nil {
			t.Fatalf("scrubbing ends with %v", err)
		}
		e = mustOpen(t, o)
		time.Sleep(scrubInterval + time.Minute)
		if found := e.Stats().Scrub.Found; found != 2 {
			t.Errorf("the start and scrubbing have found %d places, want 2", found)
		}
		mustClose(t, e)
		if err := readAll(o); !errors.Is(err, refusal) || errors.Is(err, storage.ErrReopen) {
			t.Errorf("reading the damage: %v", err)
		}
		flip(t, disk.FS(), table, 180_000)
		e = mustOpen(t, o)
		checkLayers(t, e, nil)
		mustClose(t, e)
	})
}
