//go:build long || race

package engines_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
	"github.com/dynamo-kv/dynamo/internal/storage/encrypted"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// specimenKeys is the number of keys that a specimen writes and deletes.
const specimenKeys = 60

func specimenKey(n int) string { return fmt.Sprintf("key %02d", n) }

// specimen is a data directory that tests copy and damage.
type specimen struct {
	driver  storage.Driver
	keyFile string
	rng     *rand.Rand
	pairs   map[string]string // all that were acknowledged
	killed  faultfs.Image     // the files after the last acknowledgement
	stopped faultfs.Image     // the files after an orderly stop
}

// newSpecimen returns a directory on which an engine has run three times. With a key file it is encrypted.
func newSpecimen(t *testing.T, engine, keyFile string, seed uint64) *specimen {
	t.Helper()
	d, err := storage.FindDriver(engine, engines.Drivers())
	must(t, err)
	s := &specimen{driver: encrypted.Add(withSmallFiles(d)), keyFile: keyFile, rng: rand.New(rand.NewPCG(seed, 0)), pairs: map[string]string{}}
	for i := range 3 {
		s.run(t, i == 2)
	}
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withSmallFiles returns a driver whose engine preallocates little space.
func withSmallFiles(d storage.Driver) storage.Driver {
	open := d.Open
	d.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		switch d.Name {
		case lss.Name:
			return lss.Open(lss.Options{Options: o, Folder: dir, Create: create, SegmentBytes: 32 << 10})
		case badger.Name:
			return badger.Open(badger.Options{Options: o, Folder: dir, Create: create, MemTableBytes: 256 << 10, ValueLogBytes: 1 << 20})
		}
		return open(dir, create, o)
	}
	return d
}

// usesVFS reports whether the engine works on any file system.
func (s *specimen) usesVFS() bool { return s.driver.Name == pebble.Name || s.driver.Name == lss.Name }

// place writes files to a new directory. It returns the options that open it, and a function that reads it. That function
// sees one moment: a disk in memory is cloned, and the other engines have no background work with so little data.
func (s *specimen) place(t *testing.T, files faultfs.Image) (o storage.Options, read func() faultfs.Image) {
	t.Helper()
	disk := faultfs.NewDisk()
	o = storage.Options{Engine: s.driver.Name, Dir: "data", Node: "n1", KeyFile: s.keyFile, CacheBytes: 1 << 20, FS: disk.FS()}
	if !s.usesVFS() {
		o.Dir, o.FS = t.TempDir(), nil
	}
	must(t, files.Write(cmp.Or(o.FS, vfs.OS()), o.Dir))
	return o, func() faultfs.Image {
		fs := vfs.OS()
		if s.usesVFS() {
			fs = disk.PowerCut(rand.New(rand.NewPCG(0, 0)), 100).FS()
		}
		image, err := faultfs.ReadImage(fs, o.Dir)
		must(t, err)
		return image
	}
}

// run starts the engine on a copy of the stopped directory, commits batches, and stops it.
func (s *specimen) run(t *testing.T, beginsLog bool) {
	t.Helper()
	o, read := s.place(t, s.stopped)
	i := 0
	o.MayLog = func() bool { return beginsLog && i >= 12 } // so both logs of pebble have writes
	e, _, err := storage.Open(o, s.driver)
	must(t, err)
	for ; i < 25; i++ {
		d := kvstore.Sync
		if s.driver.Ingests && i == 5 {
			d = kvstore.Bulk
		}
		must(t, storage.Commit(e, d, s.nextBatch(d)...))
	}
	s.killed = read()
	must(t, e.Close())
	s.stopped = read()
}

// nextBatch returns a random batch, and applies it to the pairs.
func (s *specimen) nextBatch(d kvstore.Durability) (batch []kvstore.Write) {
	for _, n := range s.rng.Perm(specimenKeys)[:2] {
		key := specimenKey(n)
		if d != kvstore.Bulk && s.rng.IntN(5) == 0 {
			delete(s.pairs, key)
			batch = append(batch, kvstore.Write{Key: []byte(key), Delete: true})
			continue
		}
		value := make([]byte, 1+s.rng.IntN(2000))
		for i := range value {
			value[i] = byte(s.rng.Uint32())
		}
		s.pairs[key] = string(value)
		batch = append(batch, kvstore.Write{Key: []byte(key), Value: value})
	}
	return batch
}

// outcome is what a start and the reads of all keys result in.
type outcome string

const (
	hasAll  outcome = "has all" // all acknowledged data
	lacks   outcome = "lacks"   // the engine reports the keys that it has lost, and has all others
	stops   outcome = "stops"   // the engine fails before it gives a wrong answer
	refuses outcome = "refuses" // to start
	wrong   outcome = "WRONG"   // the engine has given a wrong answer
)

// start opens a directory, and reads all keys. The error explains the outcome.
func (s *specimen) start(o storage.Options) (outcome, error) {
	e, _, err := storage.Open(o, s.driver)
	if errors.Is(err, storage.ErrFailed) { // background work has read the damage
		return stops, err
	}
	if err != nil {
		return refuses, err
	}
	lost, err := s.compare(e)
	switch err = cmp.Or(err, e.Close()); {
	case errors.Is(err, storage.ErrFailed):
		return stops, err
	case err != nil:
		return wrong, err
	case lost > 0:
		return lacks, nil
	}
	return hasAll, nil
}

// compare gets and scans all keys, and returns how many the engine reports as damaged.
func (s *specimen) compare(e storage.Engine) (lost int, err error) {
	want := maps.Clone(s.pairs)
	for n := range specimenKeys {
		key := specimenKey(n)
		switch value, err := e.Get([]byte(key)); {
		case errors.Is(err, kvstore.ErrDamaged):
			delete(want, key)
			lost++
		case err != nil && !errors.Is(err, kvstore.ErrNotFound):
			return lost, err
		case string(value) != want[key]:
			return lost, fmt.Errorf("%q has a wrong value of %d bytes; the right one has %d", key, len(value), len(want[key]))
		}
	}
	got := map[string]string{}
	_, err = e.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(key, value []byte) bool {
		got[string(key)] = string(value)
		return true
	})
	if err == nil && !maps.Equal(got, want) {
		err = fmt.Errorf("a scan differs from the gets; it has the keys %q", slices.Sorted(maps.Keys(got)))
	}
	return lost, err
}

// faults returns what the doctor finds in a directory.
func (s *specimen) faults(o storage.Options) ([]storage.Fault, error) {
	found := &checkResult{pairs: map[string]string{}}
	_, err := storage.Check(o, found, s.driver)
	return found.faults, err
}
