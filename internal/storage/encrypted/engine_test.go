package encrypted

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/keyfile"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// key returns a key of a key file.
func key(seed byte) keyfile.Key {
	k := keyfile.Key{Name: fmt.Sprint("key ", seed)}
	for i := range k.Secret {
		k.Secret[i] = seed + byte(i)
	}
	return k
}

// few replaces the data key for values after a few batches.
func few() limits { return limits{uses: 60, step: 20} }

// openMemory encrypts an engine in memory. Its keyring is on a disk of its own.
func openMemory(t testing.TB) storage.Engine {
	e, err := open(memory.Driver(), "data", true, storage.Options{FS: faultfs.NewDisk().FS(), Keys: []keyfile.Key{key(1)}}, few())
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// The keys of these suites have headers of one byte, so many keys have the same header.
func TestEngine(t *testing.T) { storagetest.Run(t, openMemory) }

func TestModel(t *testing.T) { storagetest.Model(t, openMemory) }

// small returns the drivers of engines on a disk in memory, whose tables and segments are
// small.
func small(keyLimits limits) map[string]storage.Driver {
	l, p := lss.Driver(), pebble.Driver()
	l.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		o.Background = storage.AtRate(1 << 40)
		return lss.Open(lss.Options{Options: o, Folder: dir, Create: create, SegmentBytes: 32 << 10})
	}
	p.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		o.CacheBytes = 1 << 20
		return pebble.Open(pebble.Options{Options: o, Folder: dir, Create: create, MemTableBytes: 32 << 10})
	}
	drivers := make(map[string]storage.Driver)
	for _, plain := range []storage.Driver{l, p} {
		d := Add(plain)
		d.Encrypted.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
			return open(plain, dir, create, o, keyLimits)
		}
		drivers[d.Name] = d
	}
	return drivers
}

// keyFile is a key file for tests.
const keyFile = "testdata/disk.key"

// openOn returns a function that opens a data directory as a node does.
func openOn(d storage.Driver) storagetest.OpenOn {
	return func(fs vfs.FS) (storage.Engine, storage.Identity, error) {
		return storage.Open(storage.Options{Engine: d.Name, Dir: "var/data", Node: "n1", KeyFile: keyFile, FS: fs}, d)
	}
}

func TestCrashEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for name, d := range small(few()) {
		t.Run(name, func(t *testing.T) {
			storagetest.CrashEverywhere(t, openOn(d), func(op faultfs.Op) string {
				return strings.TrimSuffix(path.Base(op.Path), ".tmp")
			}, keyringName, "identity.json")
		})
	}
}

// The data keys stay the same in this suite: if they cannot be replaced, the engine below has
// not failed, and still writes what was committed. TestFailedRenewal tests that.
func TestFailEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for name, d := range small(defaultLimits()) {
		t.Run(name, func(t *testing.T) { storagetest.FailEverywhere(t, openOn(d)) })
	}
}

// crashDisk implements storagetest.CrashDisk.
type crashDisk struct {
	open   storagetest.OpenOn
	disk   *faultfs.Disk
	engine storage.Engine // nil when none is open
}

func (m *crashDisk) Open(t testing.TB) storage.Engine {
	t.Helper()
	e, _, err := m.open(m.disk.FS())
	if err != nil {
		t.Fatal(err)
	}
	m.engine = e
	return e
}

func (m *crashDisk) Crash(t testing.TB, seed uint64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	m.disk = m.disk.PowerCut(rng, []int{0, 30, 70, 100}[rng.IntN(4)])
	if m.engine != nil {
		if err := m.engine.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		m.engine = nil
	}
}

func TestCrash(t *testing.T) {
	long.Only(t)
	for name, d := range small(few()) {
		t.Run(name, func(t *testing.T) {
			storagetest.Crash(t, func(testing.TB) storagetest.CrashDisk { return &crashDisk{open: openOn(d), disk: faultfs.NewDisk()} })
		})
	}
}

// commit commits a batch and waits until it is durable.
func commit(t testing.TB, e storage.Engine, batch ...kvstore.Write) {
	t.Helper()
	done := make(chan error, 1)
	e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// TestSameHeader writes client keys with the same hash, of which a scan can return only some
// at a time. Their order must be that of the client keys.
func TestSameHeader(t *testing.T) {
	e := openMemory(t)
	defer func() { _ = e.Close() }() // it is in memory
	header := kvstore.NewKey("x").Data()[:kvstore.KeyHeaderBytes]
	var want []string
	for i := range 50 {
		k := string(header) + fmt.Sprintf("key %02d", i)
		want = append(want, k)
		commit(t, e, kvstore.Write{Key: []byte(k), Value: bytes.Repeat([]byte("v"), 100*i)})
	}
	other := kvstore.NewKey("y").Data()
	commit(t, e, kvstore.Write{Key: other})
	want = append(want, string(other))
	slices.Sort(want)
	from, to := kvstore.AllData()
	for _, limit := range []kvstore.Limit{{Keys: 1, Bytes: 1}, {Keys: 7, Bytes: 1 << 20}, {Keys: 100, Bytes: 3000}} {
		var got []string
		for next := from; next != nil; {
			var err error
			if next, err = e.Scan(next, to, limit, func(k, _ []byte) bool {
				got = append(got, string(k))
				return true
			}); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %d keys in another order or number, want %d", limit, len(got), len(want))
		}
	}
}

// TestRanges scans the ranges that a node uses, and ranges that begin or end at a record, in an
// encrypted and in a plain engine. Both must return the same.
func TestRanges(t *testing.T) {
	plain, e := storage.Engine(memory.New()), openMemory(t)
	rng := rand.New(rand.NewPCG(5, 6))
	var bounds [][]byte
	add := func(from, to []byte) { bounds = append(bounds, from, to) }
	add(nil, []byte{0xff})
	add(kvstore.AllData())
	add(kvstore.AllHints())
	add(kvstore.AllHintTallies())
	add(kvstore.SavedTrees())
	for i := range 60 {
		key, p := kvstore.NewKey(fmt.Sprint("key ", i)), ring.Partition(i%4)
		records := [][]byte{
			key.Data(), key.Hint(), kvstore.TreeKey(p), kvstore.HintTallyKey(p), kvstore.ControlKey(fmt.Sprint(i)),
			kvstore.DueKey(p, kvstore.DueDrop, int64(i%7), key.Data()), kvstore.DueKey(p, kvstore.DueClock, 0, key.Hint()), kvstore.DueKey(p, kvstore.DueMark, 0, nil),
			kvstore.NewGuardedKey(1, key).Data(), kvstore.NewGuardedKey(kvstore.MaxDatabase, key).Data(), kvstore.TenureKey(p),
		}
		for _, k := range records {
			w := kvstore.Write{Key: k, Value: []byte(fmt.Sprint(i))}
			commit(t, e, w)
			commit(t, plain, w)
			add(k, append(bytes.Clone(k), 0))
		}
		add(kvstore.DataRange(key.Position()>>3, key.Position()))
		add(kvstore.HintRange(key.Position()>>3, key.Position()))
		add(kvstore.GuardedRange(key.Position()>>3, key.Position()))
		add(kvstore.DueRange(p, kvstore.DueDrop, int64(i%7), int64(i%5+3)))
	}
	for range 3000 {
		from, to := bounds[rng.IntN(len(bounds))], bounds[rng.IntN(len(bounds))]
		limit := kvstore.Limit{Keys: 1 + rng.IntN(40), Bytes: 1 + rng.IntN(2000)}
		var found [2][]string
		var next [2][]byte
		for i, s := range []storage.Engine{plain, e} {
			var err error
			if next[i], err = s.Scan(from, to, limit, func(k, v []byte) bool {
				found[i] = append(found[i], string(k)+"="+string(v))
				return true
			}); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(found[0], found[1]) || !bytes.Equal(next[0], next[1]) {
			t.Fatalf("from %q to %q, %+v: %d pairs and then %q; want %d and then %q", from, to, limit, len(found[1]), next[1], len(found[0]), next[0])
		}
	}
	if err := errors.Join(plain.Close(), e.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestMovedValue copies the stored value of one key to another one. It must not be
// returned, and the engine must fail.
func TestMovedValue(t *testing.T) {
	e := openMemory(t).(*Engine)
	failed := make(chan error, 1)
	e.onFailure = func(err error) { failed <- err }
	a, b := kvstore.NewKey("a").Data(), kvstore.NewKey("b").Data()
	commit(t, e, kvstore.Write{Key: a, Value: []byte("1")}, kvstore.Write{Key: b, Value: []byte("2")})
	value, err := e.base.Get(e.keys.seal(a))
	if err != nil {
		t.Fatal(err)
	}
	commit(t, e.base, kvstore.Write{Key: e.keys.seal(b), Value: value})
	if v, err := e.Get(b); !errors.Is(err, storage.ErrFailed) || !strings.Contains(err.Error(), "changed or moved") {
		t.Errorf("the moved value reads %q, %v", v, err)
	}
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: a}}, kvstore.Sync, func(err error) { done <- err })
	for _, err := range []error{<-failed, <-done, e.Close()} {
		if !errors.Is(err, storage.ErrFailed) {
			t.Errorf("%v, want ErrFailed", err)
		}
	}
}
