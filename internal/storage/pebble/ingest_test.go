package pebble_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// pairsOf returns all pairs of an engine.
func pairsOf(e storage.Engine) (map[string]string, error) {
	pairs := map[string]string{}
	_, err := e.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(k, v []byte) bool {
		pairs[string(k)] = string(v)
		return true
	})
	return pairs, err
}

// ingestScript commits batches and ingests in turn, each in the range of the one before. So a crash must leave the state
// after one of them.
type ingestScript struct {
	mu           sync.Mutex // guards the fields
	states       []map[string]string
	acknowledged int // index of a state
}

// commit commits a batch, and waits for it only if it is synced.
func (s *ingestScript) commit(e storage.Engine, d kvstore.Durability, batch []kvstore.Write) error {
	s.mu.Lock()
	state := maps.Clone(s.states[len(s.states)-1])
	for _, w := range batch {
		if state[string(w.Key)] = string(w.Value); w.Delete {
			delete(state, string(w.Key))
		}
	}
	s.states = append(s.states, state)
	number := len(s.states) - 1
	s.mu.Unlock()
	done := make(chan error, 1)
	e.Commit(batch, d, func(err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if done <- err; err == nil && d != kvstore.NoSync {
			s.acknowledged = max(s.acknowledged, number)
		}
	})
	if d == kvstore.Sync {
		return <-done
	}
	return nil
}

func (s *ingestScript) run(e storage.Engine, rng *rand.Rand) error {
	key := func(n int) []byte { return fmt.Appendf(nil, "d%03d", n) }
	for round := range 6 {
		value := bytes.Repeat([]byte{byte('a' + round)}, 700)
		batch := []kvstore.Write{{Key: []byte("outside"), Value: value}, {Key: key(50), Value: value}}
		for range 12 {
			batch = append(batch, kvstore.Write{Key: key(rng.IntN(100)), Value: value, Delete: rng.IntN(3) == 0})
		}
		var bulk []kvstore.Write
		for _, n := range append(rng.Perm(49)[:8], 51+round, 99) {
			bulk = append(bulk, kvstore.Write{Key: key(n), Value: bytes.ToUpper(value)})
		}
		if err := errors.Join(s.commit(e, kvstore.Durability(round%2), batch), s.commit(e, kvstore.Bulk, bulk)); err != nil {
			return err
		}
	}
	got, err := pairsOf(e)
	if err == nil && !maps.Equal(got, s.states[len(s.states)-1]) {
		return errors.New("a scan does not show all batches")
	}
	return err
}

// examined has what a check has found.
type examined struct {
	faults
	pairs map[string]string
}

func (x *examined) Pair(key, value []byte) { x.pairs[string(key)] = string(value) }

// check cuts the power of a disk. The store must then have a state that is acknowledged or later, and no temporary file.
func (s *ingestScript) check(disk *faultfs.Disk, rng *rand.Rand) error {
	s.mu.Lock()
	oldest := s.acknowledged
	s.mu.Unlock()
	fs := disk.PowerCut(rng, 50*rng.IntN(3)).FS()
	checked := examined{pairs: map[string]string{}}
	if err := pebble.Check("data", storage.CheckOptions{FS: vfs.ReadOnly(fs)}, &checked); err != nil {
		return err
	}
	e, err := pebble.Open(options(fs, false))
	if err != nil {
		return err
	}
	got, err := pairsOf(e)
	if !maps.Equal(got, checked.pairs) {
		err = errors.Join(err, fmt.Errorf("a check finds %d of %d pairs, and %v", len(checked.pairs), len(got), checked.faults))
	}
	names, listErr := fs.List("data")
	if err := errors.Join(err, listErr, e.Close()); err != nil || strings.Contains(fmt.Sprint(names), ".dbtmp") {
		return fmt.Errorf("the files are %v: %w", names, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, state := range s.states[oldest:] {
		if maps.Equal(got, state) {
			return nil
		}
	}
	return fmt.Errorf("the store has none of the states from %d on", oldest)
}

// TestIngestWithCrashes cuts the power at each change of the disk.
func TestIngestWithCrashes(t *testing.T) {
	long.Only(t)
	var (
		mu     sync.Mutex // guards cuts and tables
		cuts   = rand.New(rand.NewPCG(1, 2))
		tables int
	)
	disk, s := faultfs.NewDisk(), &ingestScript{states: []map[string]string{{}}}
	if err := mustOpen(t, options(disk.FS(), true)).Close(); err != nil {
		t.Fatal(err)
	}
	e := mustOpen(t, options(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if !faultfs.Mutates(op) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if faultfs.Syncs(op) && path.Ext(op.Path) == ".dbtmp" {
			tables++
		}
		if err := s.check(disk, cuts); err != nil {
			t.Errorf("after a crash before %v: %v", op, err)
		}
		return nil
	}), false))
	if err := errors.Join(s.run(e, rand.New(rand.NewPCG(3, 4))), e.Close()); err != nil {
		t.Fatal(err)
	}
	if tables < 6 {
		t.Errorf("only %d tables were synced", tables)
	}
}

// TestIngestWithFailures lets one change of the disk after the other fail.
func TestIngestWithFailures(t *testing.T) {
	long.Only(t)
	for failing := int64(1); ; failing++ {
		disk, s := faultfs.NewDisk(), &ingestScript{states: []map[string]string{{}}}
		var left atomic.Int64
		e := mustOpen(t, options(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
			if faultfs.Fills(op) && left.Add(-1) == 0 {
				return faultfs.ErrInjected
			}
			return nil
		}), true))
		left.Store(failing)
		rng := rand.New(rand.NewPCG(3, 4))
		if err := errors.Join(s.run(e, rng), e.Close()); err != nil && !errors.Is(err, storage.ErrFailed) {
			t.Fatalf("failure %d: %v", failing, err)
		}
		if err := s.check(disk, rng); err != nil {
			t.Fatalf("failure %d: %v", failing, err)
		}
		if left.Load() > 0 {
			return
		}
	}
}

// TestIngestHoldsOnlyItsRange stops an ingest while it creates its table.
func TestIngestHoldsOnlyItsRange(t *testing.T) {
	var open atomic.Bool
	goOn := make(chan struct{})
	e := mustOpen(t, options(faultfs.Watch(faultfs.NewDisk().FS(), func(op faultfs.Op) error {
		if open.Load() && path.Ext(op.Path) == ".dbtmp" {
			<-goOn
		}
		return nil
	}), true))
	open.Store(true)
	ingested, read := make(chan error, 1), make(chan string, 1)
	e.Commit([]kvstore.Write{{Key: []byte("b"), Value: []byte("1")}, {Key: []byte("d"), Value: []byte("2")}}, kvstore.Bulk, func(err error) { ingested <- err })
	go func() {
		value, err := e.Get([]byte("d"))
		read <- fmt.Sprint(string(value), " ", err)
	}()
	err := storage.Commit(e, kvstore.Sync, kvstore.Write{Key: []byte("a")}, kvstore.Write{Key: []byte("d0")})
	_, scanErr := e.Scan(nil, []byte("b"), kvstore.Limit{}, func(_, _ []byte) bool { return true })
	close(goOn)
	if got := <-read; got != "2 <nil>" {
		t.Errorf("a get in the range returns %s; want 2", got)
	}
	if err := errors.Join(err, scanErr, <-ingested, e.Close()); err != nil {
		t.Fatal(err)
	}
}

// An ingest leaves the other keys of its range in the log. Their write-back may come at any moment of the ingest.
func TestIngestKeepsWhatIsWrittenBackMeanwhile(t *testing.T) {
	long.Only(t)
	e := mustOpen(t, options(faultfs.NewDisk().FS(), true))
	defer func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	}()
	for round := range 100 {
		logged := fmt.Sprintf("d%03d-0500-logged", round)
		mustCommit(t, e, logged, []byte("v"), kvstore.Sync)
		var bulk []kvstore.Write
		for i := range 2000 {
			bulk = append(bulk, kvstore.Write{Key: fmt.Appendf(nil, "d%03d-%04d", round, i), Value: []byte("v")})
		}
		ingested := make(chan error, 1)
		e.Commit(bulk, kvstore.Bulk, func(err error) { ingested <- err })
		for range 2 { // each fills a segment
			mustCommit(t, e, "outside", make([]byte, smallMemTable), kvstore.Sync)
		}
		if err := <-ingested; err != nil {
			t.Fatal(err)
		}
	}
	if pairs, err := pairsOf(e); err != nil || len(pairs) != 100*2001+1 {
		t.Errorf("the store has %d of %d keys: %v", len(pairs), 100*2001+1, err)
	}
}

func TestIngestWritesBackOnlyForItsOwnKeys(t *testing.T) {
	e := mustOpen(t, options(faultfs.NewDisk().FS(), true))
	for _, key := range []string{"y", "z", "y", "b"} { // the log begins meanwhile
		mustCommit(t, e, key, []byte("logged"), kvstore.Sync)
	}
	before := e.Stats().Flushes
	ingested := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: []byte("a"), Value: []byte("v")}, {Key: []byte("c"), Value: []byte("v")}}, kvstore.Bulk, func(err error) { ingested <- err })
	if err := <-ingested; err != nil || e.Stats().Flushes != before {
		t.Errorf("an ingest around a logged key causes %d write-backs: %v", e.Stats().Flushes-before, err)
	}
	mustCommit(t, e, "b", []byte("ingested"), kvstore.Bulk)
	pairs, err := pairsOf(e)
	if err := errors.Join(err, e.Close()); err != nil || pairs["b"] != "ingested" {
		t.Errorf("the store has %v: %v", pairs, err)
	}
}
