//go:build long || race

package migrate_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

func sorted(d data) []string { return slices.Sorted(maps.Keys(d)) }

// osNode returns a node on the file system of the operating system.
func osNode(t testing.TB) *node {
	return &node{dir: t.TempDir(), drivers: engines.Drivers(), data: make(data)}
}

// memNode returns a node with about a hundred keys on a disk in memory.
func memNode(t testing.TB, fs vfs.FS, engine string) (*node, storage.Identity) {
	t.Helper()
	n := &node{dir: "var/data", fs: fs, drivers: smallEngines(), data: make(data)}
	rng := rand.New(rand.NewPCG(1, 2))
	return n, n.commit(t, engine, n.data.randomWrites(rng, 40), n.data.randomWrites(rng, 40), n.data.randomWrites(rng, 40))
}

// TestAllEnginePairs migrates between all pairs of engines.
func TestAllEnginePairs(t *testing.T) {
	long.Only(t)
	for _, from := range durableEngines() {
		for _, to := range durableEngines() {
			if from == to {
				continue
			}
			t.Run(from+"-"+to, func(t *testing.T) {
				n := osNode(t)
				rng := rand.New(rand.NewPCG(3, 4))
				identity := n.commit(t, from, n.data.randomWrites(rng, 100), n.data.edgeCases(), n.data.randomWrites(rng, 100))
				result, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, From: from, To: to}, n.drivers...)
				if err != nil {
					t.Fatal(err)
				}
				identity.Engine, identity.Format = to, formatOf(to)
				if result.Identity != identity || result.Keys != uint64(len(n.data)) || result.Written != result.Keys || result.From != from {
					t.Errorf("%+v, want %d keys of %+v", result, len(n.data), identity)
				}
				if got, want := n.names(t), strings.Join(sorted(data{"LOCK": "", "identity.json": "", to: ""}), " "); got != want {
					t.Errorf("the directory has %s, want %s", got, want)
				}
				if err := n.check(to, identity); err != nil {
					t.Error(err)
				}
				if _, _, err := n.open(from); !errors.Is(err, storage.ErrForeign) {
					t.Errorf("start with the old engine: %v, want ErrForeign", err)
				}
			})
		}
	}
}

// TestEncryption encrypts the data of each engine, moves it to another engine, and decrypts
// it there. The folder of the same engine is a new one each time.
func TestEncryption(t *testing.T) {
	long.Only(t)
	const keyFile = "../../storage/engines/testdata/disk.key"
	names := durableEngines()
	for i, from := range names {
		to := names[(i+1)%len(names)]
		t.Run(from, func(t *testing.T) {
			n := osNode(t)
			identity := n.commit(t, from, n.data.randomWrites(rand.New(rand.NewPCG(5, 6)), 100), n.data.edgeCases())
			for _, step := range []struct {
				migrate.Options
				keyFile string // of the node afterwards
			}{
				{migrate.Options{To: from, From: from, KeyFile: keyFile}, keyFile},
				{migrate.Options{To: to, KeyFile: keyFile}, keyFile},
				{migrate.Options{To: to, KeyFile: keyFile, Decrypt: true}, ""},
			} {
				step.Dir = n.dir
				result, err := migrate.Run(t.Context(), step.Options, n.drivers...)
				if err != nil || result.Written != uint64(len(n.data)) {
					t.Fatalf("%+v: %+v, %v", step, result, err)
				}
				identity.Engine, identity.Format = step.To, formatOf(step.To)
				if step.keyFile != "" {
					identity.Engine, identity.Format = storage.EncryptedName(step.To), storage.FormatLayered
				}
				if got, want := n.names(t), strings.Join(sorted(data{"LOCK": "", "identity.json": "", identity.Engine: ""}), " "); got != want {
					t.Errorf("the directory has %s, want %s", got, want)
				}
				e, got, err := storage.Open(storage.Options{Engine: step.To, Dir: n.dir, Node: "n1", KeyFile: step.keyFile}, n.drivers...)
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(n.data.equal(e), e.Close()); err != nil || got != identity {
					t.Errorf("%v; the identity is %+v, want %+v", err, got, identity)
				}
				if step.keyFile == "" {
					continue
				}
				if _, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, To: from}, n.drivers...); !errors.Is(err, storage.ErrKeyFile) {
					t.Errorf("without the key file: %v, want ErrKeyFile", err)
				}
			}
		})
	}
}

// TestKeep migrates to another engine and back, and keeps the old files each time. A
// third migration must not overwrite the files that were kept before. Data that was set
// aside must stay.
func TestKeep(t *testing.T) {
	n := osNode(t)
	n.commit(t, "lss", n.data.edgeCases())
	if _, err := engines.SetAside(storage.Options{Engine: "lss", Dir: n.dir, Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	aside := n.names(t)
	n.data = make(data)
	identity := n.commit(t, "lss", n.data.edgeCases())
	kept := func(engine string) string {
		return filepath.Join(n.dir, fmt.Sprintf("aside-%016x-%s-migrated", identity.Instance, engine))
	}
	for _, route := range [][2]string{{"lss", "pebble"}, {"pebble", "lss"}} {
		result, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, To: route[1], Keep: true}, n.drivers...)
		if err != nil {
			t.Fatal(err)
		}
		if result.Kept != kept(route[0]) {
			t.Errorf("kept in %q, want %q", result.Kept, kept(route[0]))
		}
		if files, err := os.ReadDir(result.Kept); err != nil || len(files) == 0 {
			t.Errorf("the kept folder has %d files, %v", len(files), err)
		}
		if err := n.check(route[1], identity); err != nil {
			t.Error(err)
		}
	}
	for name := range strings.SplitSeq(aside, " ") {
		if !strings.Contains(n.names(t), name) {
			t.Errorf("%s is missing", name)
		}
	}
	_, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, To: "pebble", Keep: true}, n.drivers...)
	if !errors.Is(err, storage.ErrForeign) || !strings.Contains(err.Error(), "an earlier migration has kept") {
		t.Errorf("keeping the files of an engine again: %v", err)
	}
	if err := n.check("lss", identity); err != nil {
		t.Error(err)
	}
	// Without Keep the old files are removed.
	if _, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, To: "pebble"}, n.drivers...); err != nil {
		t.Fatal(err)
	}
	if err := n.check("pebble", identity); err != nil {
		t.Error(err)
	}
	// Data that is set aside later gets another name.
	if _, err := engines.SetAside(storage.Options{Engine: "pebble", Dir: n.dir, Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	if fresh := n.commit(t, "pebble"); fresh.Instance == identity.Instance {
		t.Error("the instance is the same after SetAside")
	}
}

// interruptAt runs a migration until a phase has processed this number of keys.
func interruptAt(t testing.TB, n *node, to string, at migrate.Phase, keys uint64) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := n.options(to)
	o.Progress = func(p migrate.Progress) {
		if p.Phase == at && p.Keys >= keys {
			cancel()
		}
	}
	if _, err := migrate.Run(ctx, o, n.drivers...); !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted migration returned %v", err)
	}
}

// TestNodeBetweenAttempts interrupts a migration several times. In between the node
// runs and changes data that was already copied. The copy must have all changes, and no
// deleted key.
func TestNodeBetweenAttempts(t *testing.T) {
	for _, route := range [][2]string{{"lss", "pebble"}, {"pebble", "lss"}} {
		t.Run(route[0]+"-"+route[1], func(t *testing.T) {
			n, identity := memNode(t, faultfs.NewDisk().FS(), route[0])
			rng := rand.New(rand.NewPCG(5, 6))
			for i := range 4 {
				at := migrate.Copying
				if i == 2 {
					at = migrate.Verifying
				}
				interruptAt(t, n, route[1], at, uint64(20*i))
				if _, _, err := n.open(route[1]); !errors.Is(err, storage.ErrForeign) || !strings.Contains(err.Error(), "complete it with dynamo migrate") {
					t.Errorf("start with the new engine: %v", err)
				}
				if err := n.check(route[0], identity); err != nil {
					t.Error(err)
				}
				n.commit(t, route[0], n.data.randomWrites(rng, 30))
			}
			result, err := migrate.Run(t.Context(), n.options(route[1]), n.drivers...)
			if err != nil {
				t.Fatal(err)
			}
			if result.Written == 0 || result.Deleted == 0 || result.Written >= result.Keys {
				t.Errorf("%d keys were copied and %d removed of %d; want only the changes", result.Written, result.Deleted, result.Keys)
			}
			if err := n.check(route[1], identity); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestDamagedCopy checks that a copy is created again if it cannot be opened.
func TestDamagedCopy(t *testing.T) {
	for _, route := range routes() {
		n, identity := memNode(t, faultfs.NewDisk().FS(), route[0])
		interruptAt(t, n, route[1], migrate.Verifying, 1)
		names, err := n.fs.List(n.dir + "/" + route[1])
		if err != nil || len(names) == 0 {
			t.Fatalf("the copy has %q, %v", names, err)
		}
		for _, name := range names {
			if strings.HasPrefix(name, "MANIFEST") {
				if err := n.fs.Remove(n.dir + "/" + route[1] + "/" + name); err != nil {
					t.Fatal(err)
				}
			}
		}
		result, err := migrate.Run(t.Context(), n.options(route[1]), n.drivers...)
		if err != nil || result.Written != result.Keys {
			t.Errorf("%+v, %v; want all keys copied again", result, err)
		}
		if err := n.check(route[1], identity); err != nil {
			t.Error(err)
		}
	}
}

func TestAbort(t *testing.T) {
	n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
	before := n.names(t)
	interruptAt(t, n, "pebble", migrate.Copying, 20)
	m, err := migrate.Abort(n.options(""), n.drivers...)
	if err != nil || m.From != "lss" || m.To != "pebble" {
		t.Fatalf("%+v, %v", m, err)
	}
	if got := n.names(t); got != before {
		t.Errorf("the directory has %s, want %s as before", got, before)
	}
	if err := n.check("lss", identity); err != nil {
		t.Error(err)
	}
	if _, err := migrate.Abort(n.options(""), n.drivers...); !errors.Is(err, migrate.ErrInvalid) {
		t.Errorf("second abort: %v", err)
	}
}

// TestSetAsideDuringMigration sets the data aside while a migration is unfinished. The
// migration must end, and the next start must create an empty store.
func TestSetAsideDuringMigration(t *testing.T) {
	n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
	interruptAt(t, n, "pebble", migrate.Copying, 20)
	if _, err := storage.SetAside(storage.Options{Engine: "lss", Dir: n.dir, Node: "n1", FS: n.fs}, n.drivers...); err != nil {
		t.Fatal(err)
	}
	n.data = make(data)
	if fresh := n.commit(t, "pebble"); fresh.Instance == identity.Instance {
		t.Error("the instance is the same after SetAside")
	}
	for _, name := range []string{"lss", "migration.json"} {
		if slices.Contains(strings.Split(n.names(t), " "), name) {
			t.Errorf("%s still exists", name)
		}
	}
}

// alteringEngine is an engine whose scans change one pair.
type alteringEngine struct {
	storage.Engine
	key   string
	alter func(key, value []byte, show func(k, v []byte) bool) bool
}

func (l alteringEngine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	return l.Engine.Scan(from, to, limit, func(k, v []byte) bool {
		if string(k) == l.key {
			return l.alter(k, v, f)
		}
		return f(k, v)
	})
}

// TestCopyDiffers makes the new engine lose a key, change a value and add a key, and
// the old engine return different data each time. The migration must fail before the
// switch.
func TestCopyDiffers(t *testing.T) {
	for name, lie := range map[string]func(k, v []byte, show func(k, v []byte) bool) bool{
		"lacks the key": func(_, _ []byte, _ func(k, v []byte) bool) bool { return true },
		"bytes in the":  func(k, v []byte, show func(k, v []byte) bool) bool { return show(k, append(bytes.Clone(v), '!')) },
		"which the old": func(k, v []byte, show func(k, v []byte) bool) bool {
			return show(k, v) && show(append(bytes.Clone(k), '!'), v)
		},
		"were counted":            nil,
		"different bytes in the ": func(k, v []byte, show func(k, v []byte) bool) bool { return show(k, bytes.ToUpper(v)) },
	} {
		t.Run(name, func(t *testing.T) {
			n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
			honest := n.drivers
			key := sorted(n.data)[len(n.data)/2]
			opened := 0
			n.drivers = smallEngines()
			n.drivers[1].Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
				e, err := honest[1].Open(dir, create, o)
				if opened++; lie != nil && opened == 2 {
					return alteringEngine{e, key, lie}, err
				}
				return e, err
			}
			if lie == nil { // the old engine returns another value in the first phase
				n.drivers[0].Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
					e, err := honest[0].Open(dir, create, o)
					first := true
					return alteringEngine{e, key, func(k, v []byte, show func(k, v []byte) bool) bool {
						if first {
							first = false
							return show(k, append(bytes.Clone(v), '!'))
						}
						return show(k, v)
					}}, err
				}
			}
			_, err := migrate.Run(t.Context(), n.options("pebble"), n.drivers...)
			if !errors.Is(err, migrate.ErrDiffers) || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "--abort") {
				t.Errorf("%v, want ErrDiffers with %q and advice", err, name)
			}
			n.drivers = honest
			if err := n.check("lss", identity); err != nil {
				t.Error(err)
			}
		})
	}
}

// batchCounter records the largest batch, and counts syncs.
type batchCounter struct {
	storage.Engine
	keys, bytes, syncs *int
}

func (c batchCounter) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	size := 0
	for _, w := range batch {
		size += len(w.Key) + len(w.Value)
	}
	*c.keys = max(*c.keys, len(batch))
	if len(batch) > 1 {
		*c.bytes = max(*c.bytes, size)
	}
	if d == kvstore.Sync {
		*c.syncs++
	}
	c.Engine.Commit(batch, d, done)
}

// TestBounded copies so much data that the limits for batches and unsynced data are
// reached.
func TestBounded(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	n := osNode(t)
	var batches [][]kvstore.Write
	for i := range 160 {
		key, value := fmt.Sprintf("large/%03d", i), strings.Repeat(string(rune('a'+i%26)), 600_000)
		n.data[key] = value
		batch := []kvstore.Write{{Key: []byte(key), Value: []byte(value)}}
		for j := range 100 {
			key := fmt.Sprintf("small/%03d/%03d", i, j)
			n.data[key] = "v"
			batch = append(batch, kvstore.Write{Key: []byte(key), Value: []byte("v")})
		}
		batches = append(batches, batch)
	}
	identity := n.commit(t, "lss", batches...)
	var keys, size, syncs int
	drivers := slices.Clone(n.drivers)
	for i, d := range drivers {
		if d.Name == "pebble" {
			drivers[i].Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
				e, err := d.Open(dir, create, o)
				return batchCounter{e, &keys, &size, &syncs}, err
			}
		}
	}
	if _, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, To: "pebble"}, drivers...); err != nil {
		t.Fatal(err)
	}
	if keys != migrate.BatchKeys() || size > migrate.BatchBytes() || size < migrate.BatchBytes()/2 || syncs != 2 {
		t.Errorf("batches of up to %d keys and %d bytes, %d of them synced; want %d keys, up to %d bytes, 2 of them",
			keys, size, syncs, migrate.BatchKeys(), migrate.BatchBytes())
	}
	if err := n.check("pebble", identity); err != nil {
		t.Error(err)
	}
}

// TestProgress checks that each phase reports its beginning and its end, and never goes
// back.
func TestProgress(t *testing.T) {
	n, _ := memNode(t, faultfs.NewDisk().FS(), "lss")
	var reports []migrate.Progress
	o := n.options("pebble")
	o.Progress = func(p migrate.Progress) { reports = append(reports, p) }
	result, err := migrate.Run(t.Context(), o, n.drivers...)
	if err != nil {
		t.Fatal(err)
	}
	phases := 0
	for i, p := range reports {
		if i == 0 || reports[i-1].Phase != p.Phase {
			phases++
			if p.Keys != 0 || p.Bytes != 0 {
				t.Errorf("phase %v begins with %+v", p.Phase, p)
			}
		} else if p.Keys < reports[i-1].Keys || p.Bytes < reports[i-1].Bytes {
			t.Errorf("%+v after %+v", p, reports[i-1])
		}
		if p.Phase != migrate.Counting && (p.TotalKeys != result.Keys || p.TotalBytes != result.Bytes) {
			t.Errorf("%+v, want a total of %d keys", p, result.Keys)
		}
		if last := i == len(reports)-1 || reports[i+1].Phase != p.Phase; last && (p.Keys != result.Keys || p.Bytes != result.Bytes) {
			t.Errorf("phase %v ends with %+v, want %d keys", p.Phase, p, result.Keys)
		}
	}
	if phases != 3 || len(reports) < 30 {
		t.Errorf("%d phases and %d reports, want 3 phases and at least 30 reports", phases, len(reports))
	}
}

// fixedSpace is a file system with a fixed amount of free space.
type fixedSpace struct {
	vfs.FS
	free uint64
}

func (n fixedSpace) GetDiskUsage(string) (pebblevfs.DiskUsage, error) {
	return pebblevfs.DiskUsage{AvailBytes: n.free}, nil
}

// TestNoSpace checks that a migration without enough disk space fails before it creates
// files, and says how much is needed. A resumed migration must count the data that is
// already copied.
func TestNoSpace(t *testing.T) {
	n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
	before, wide := n.names(t), n.fs
	n.fs = fixedSpace{wide, 10 << 20}
	_, err := migrate.Run(t.Context(), n.options("pebble"), n.drivers...)
	if !errors.Is(err, migrate.ErrNoRoom) || !strings.Contains(err.Error(), " MiB for ") || !strings.Contains(err.Error(), "10.0 MiB are free") {
		t.Errorf("%v, want ErrNoRoom with the needed and the free space", err)
	}
	if got := n.names(t); got != before {
		t.Errorf("the directory has %s, want %s as before", got, before)
	}
	n.fs = wide
	interruptAt(t, n, "pebble", migrate.Verifying, 0)
	n.fs = fixedSpace{wide, 10 << 20}
	if _, err := migrate.Run(t.Context(), n.options("pebble"), n.drivers...); !errors.Is(err, migrate.ErrNoRoom) {
		t.Errorf("resumed: %v, want ErrNoRoom", err)
	}
	if err := n.check("lss", identity); err != nil {
		t.Error(err)
	}
	n.fs = fixedSpace{wide, 1 << 40}
	if _, err := migrate.Run(t.Context(), n.options("pebble"), n.drivers...); err != nil {
		t.Error(err)
	}
}

// TestRefused checks the errors of invalid migrations. Nothing may change.
func TestRefused(t *testing.T) {
	n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
	half, _ := memNode(t, faultfs.NewDisk().FS(), "lss")
	three := func(name string) []storage.Driver {
		d := smallEngines()[1]
		d.Name = name
		return append(smallEngines(), d, storage.Driver{Name: "memory"})
	}
	n.drivers, half.drivers = three("bolt"), three("bolt")
	interruptAt(t, half, "pebble", migrate.Copying, 10)
	if err := n.fs.MkdirAll("var/data/bolt", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := n.fs.MkdirAll("var/empty", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		node     *node
		dir      string
		from, to string
		want     error
		says     string
	}{
		{n, n.dir, "lss", "lss", migrate.ErrInvalid, `from and to are both "lss"`},
		{n, n.dir, "", "papyrus", migrate.ErrInvalid, `"papyrus" is unknown; the engines are lss, pebble, bolt`},
		{n, n.dir, "papyrus", "lss", migrate.ErrInvalid, `"papyrus" is unknown`},
		{n, n.dir, "", "memory", migrate.ErrInvalid, "keeps nothing on disk"},
		{n, n.dir, "", "", migrate.ErrInvalid, "is unknown"},
		{n, n.dir, "pebble", "bolt", migrate.ErrInvalid, `belongs to the engine "lss", not to "pebble"`},
		{n, n.dir, "", "bolt", storage.ErrForeign, "no migration has created"},
		{n, "var/empty", "", "pebble", storage.ErrForeign, "no identity.json"},
		{n, "var/none", "", "pebble", os.ErrNotExist, "no such data directory"},
		{n, "var/data/identity.json", "", "pebble", storage.ErrForeign, "not a directory"},
		{half, half.dir, "", "bolt", migrate.ErrOther, `complete that one with dynamo migrate var/data --to pebble, or abort it with dynamo migrate var/data --abort`},
	} {
		before := n.names(t)
		_, err := migrate.Run(t.Context(), migrate.Options{Dir: test.dir, From: test.from, To: test.to, FS: test.node.fs}, test.node.drivers...)
		if !errors.Is(err, test.want) || !strings.Contains(fmt.Sprint(err), test.says) {
			t.Errorf("%s from %q to %q: %v, want %v with %q", test.dir, test.from, test.to, err, test.want, test.says)
		}
		if got := n.names(t); got != before {
			t.Errorf("%v: the directory has %s, want %s as before", err, got, before)
		}
	}
	if err := n.check("lss", identity); err != nil {
		t.Error(err)
	}
}

// TestAlreadyDone checks a migration to the engine that already has the data.
func TestAlreadyDone(t *testing.T) {
	n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
	for _, from := range []string{"", "pebble"} {
		result, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, From: from, To: "lss", FS: n.fs}, n.drivers...)
		if err != nil || !result.Nothing || result.Identity != identity {
			t.Errorf("%+v, %v; want nothing to do", result, err)
		}
	}
}

// TestInUse checks that a node cannot start during a migration, and that a migration
// cannot start while a node runs.
func TestInUse(t *testing.T) {
	n := osNode(t)
	identity := n.commit(t, "lss", n.data.edgeCases())
	e, _, err := n.open("lss")
	if err != nil {
		t.Fatal(err)
	}
	o := migrate.Options{Dir: n.dir, To: "pebble"}
	if _, err := migrate.Run(t.Context(), o, n.drivers...); !errors.Is(err, storage.ErrInUse) {
		t.Errorf("migration while a node runs: %v, want ErrInUse", err)
	}
	if _, err := migrate.Abort(o, n.drivers...); !errors.Is(err, storage.ErrInUse) {
		t.Errorf("abort while a node runs: %v, want ErrInUse", err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	tried := 0
	o.Progress = func(migrate.Progress) {
		tried++
		if _, _, err := n.open("lss"); !errors.Is(err, storage.ErrInUse) {
			t.Errorf("start during a migration: %v, want ErrInUse", err)
		}
	}
	if _, err := migrate.Run(t.Context(), o, n.drivers...); err != nil || tried == 0 {
		t.Fatalf("after %d attempts to start a node: %v", tried, err)
	}
	if err := n.check("pebble", identity); err != nil {
		t.Error(err)
	}
}

// TestDamagedSource flips a random bit of an lss store. The migration must copy all
// data, or fail.
func TestDamagedSource(t *testing.T) {
	long.Only(t)
	refused := 0
	for seed := range uint64(40) {
		disk := faultfs.NewDisk()
		n, identity := memNode(t, disk.FS(), "lss")
		flip(t, n.fs, n.dir+"/lss", rand.New(rand.NewPCG(seed, 7)))
		_, err := migrate.Run(t.Context(), n.options("pebble"), n.drivers...)
		if err != nil {
			if refused++; !strings.Contains(err.Error(), "dynamo doctor") {
				t.Errorf("seed %d: %v, want an error with advice", seed, err)
			}
			continue
		}
		if err := n.check("pebble", identity); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
	if refused == 0 || refused == 40 {
		t.Errorf("%d of 40 migrations were refused; want some that are, and some that are not", refused)
	}
}

// flip flips a bit of a random byte in a random file.
func flip(t *testing.T, fs vfs.FS, dir string, rng *rand.Rand) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	f, err := fs.OpenReadWrite(fs.PathJoin(dir, names[rng.IntN(len(names))]), "")
	if err != nil {
		t.Fatal(err)
	}
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	at := rng.Int64N(max(1, info.Size()/4)) // the end of a segment may be unused
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	if err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ 0x10}, at)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}
