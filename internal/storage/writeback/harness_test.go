package writeback

import (
	"errors"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const (
	folder       = "data"
	segmentBytes = 16 << 10
)

// pairs are keys with their values.
type pairs map[string]string

// with returns a copy of the pairs after some writes.
func (p pairs) with(writes ...kvstore.Write) pairs {
	next := pairs{}
	maps.Copy(next, p)
	for _, w := range writes {
		if w.Delete {
			delete(next, string(w.Key))
		} else {
			next[string(w.Key)] = string(w.Value)
		}
	}
	return next
}

func (p pairs) equal(other pairs) bool { return maps.Equal(p, other) }

func put(key, value string) kvstore.Write {
	return kvstore.Write{Key: []byte(key), Value: []byte(value)}
}

func remove(key string) kvstore.Write { return kvstore.Write{Key: []byte(key), Delete: true} }

// fill returns a write that fills a segment, so that the next commit seals the segment.
func fill(key string) kvstore.Write { return put(key, strings.Repeat("x", segmentBytes)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store has the disk of a log, and a map in place of pebble. Each change of the map is atomic and durable.
type store struct {
	t    *testing.T
	disk *faultfs.Disk
	fs   vfs.FS // that of the disk; tests wrap it

	mu     sync.Mutex // guards engine
	engine pairs      // is replaced, and never changed
}

func newStore(t *testing.T) *store {
	t.Helper()
	disk := faultfs.NewDisk()
	must(t, disk.FS().MkdirAll(folder, 0o700))
	must(t, vfs.SyncDir(disk.FS(), "/"))
	return &store{t: t, disk: disk, fs: disk.FS()}
}

func (s *store) writeBack(pieces ...iter.Seq[kvstore.Write]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, writes := range pieces {
		s.engine = s.engine.with(slices.Collect(writes)...)
	}
	return nil
}

// writtenBack returns what the engine has.
func (s *store) writtenBack() pairs {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.engine
}

// powerCut returns what a power cut would leave. The arguments are those of faultfs.Disk.PowerCut.
func (s *store) powerCut(rng *rand.Rand, keepPercent int) *store {
	s.mu.Lock()
	defer s.mu.Unlock()
	disk := s.disk.PowerCut(rng, keepPercent)
	return &store{t: s.t, disk: disk, fs: disk.FS(), engine: s.engine}
}

// beforeEachChange lets hook run before each later change of the disk, on one goroutine at a time.
func (s *store) beforeEachChange(hook func()) {
	var mu sync.Mutex
	s.fs = faultfs.Watch(s.fs, func(op faultfs.Op) error {
		if faultfs.Mutates(op) {
			mu.Lock()
			defer mu.Unlock()
			hook()
		}
		return nil
	})
}

func (s *store) folder() Folder { return Folder{s.fs, folder} }

func (s *store) read() (*Found, error) {
	marks, err := synced.Read(s.fs, folder, func(_, _ string) {})
	if err != nil {
		return nil, err
	}
	return Read(s.folder(), marks)
}

// replay replays the log, and returns the number of the next segment.
func (s *store) replay() uint32 {
	s.t.Helper()
	found, err := s.read()
	must(s.t, err)
	want := s.writtenBack().with(found.Latest()...)
	next, err := found.Replay(s.folder(), func(writes iter.Seq[kvstore.Write], _ int) error { return s.writeBack(writes) })
	must(s.t, err)
	if got := s.writtenBack(); !got.equal(want) {
		s.t.Errorf("Replay leaves %.20q, but Latest %.20q", got, want)
	}
	return next
}

// mustRecover checks what the engine has after a power cut and a replay.
func (s *store) mustRecover(want pairs) {
	s.t.Helper()
	after := s.powerCut(nil, 0)
	after.replay()
	if got := after.writtenBack(); !got.equal(want) {
		s.t.Errorf("a power cut leaves %.20q, want %.20q", got, want)
	}
}

// openLog is the log of a store.
type openLog struct {
	*Log
	t    *testing.T
	stop func() // closes the log, unless it is closed
}

// open replays the log and opens a new one, which ends with the test.
func (s *store) open(changes ...func(*Options)) openLog {
	s.t.Helper()
	first := s.replay()
	disk := vfs.NewFailStop(s.fs, nil)
	marks, err := synced.Open(disk, folder)
	must(s.t, err)
	o := Options{
		Disk: disk, Folder: folder, Marks: marks, First: first, SegmentBytes: segmentBytes,
		Prepare: func() error { return nil }, Pieces: 4,
		WriteBack: func(pieces []iter.Seq[kvstore.Write]) error { return s.writeBack(pieces...) },
	}
	for _, change := range changes {
		change(&o)
	}
	l := openLog{Log: New(o), t: s.t}
	l.stop = sync.OnceFunc(func() {
		l.Close()
		must(s.t, marks.Close())
	})
	s.t.Cleanup(l.stop)
	return l
}

// openBlocked opens a log whose write-backs wait until release is called.
func (s *store) openBlocked() (l openLog, release func()) {
	s.t.Helper()
	released := make(chan struct{})
	l = s.open(func(o *Options) {
		o.WriteBack = func(pieces []iter.Seq[kvstore.Write]) error {
			<-released
			return s.writeBack(pieces...)
		}
	})
	release = sync.OnceFunc(func() { close(released) })
	s.t.Cleanup(release)
	return l, release
}

func (l openLog) tryCommit(d kvstore.Durability, batch ...kvstore.Write) error {
	done := make(chan error, 1)
	l.Commit(batch, d, func(err error) { done <- err })
	return <-done
}

func (l openLog) commit(d kvstore.Durability, batch ...kvstore.Write) {
	l.t.Helper()
	must(l.t, l.tryCommit(d, batch...))
}

// kill ends the log as the end of its process does: the files keep what was written, and nothing more is synced.
func (l openLog) kill() {
	l.o.Disk.Fail(errors.New("killed"))
	l.stop()
}

// inBackground calls f on another goroutine. The channel is empty until f has returned.
func inBackground(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}
