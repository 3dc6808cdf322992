package writeback

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// The sealed segment has the key b, and the active one has d. Settle waits for exactly the write-backs that its range needs.
func TestSettle(t *testing.T) {
	for name, c := range map[string]struct {
		from, to    []byte
		waits       bool
		writtenBack []string
	}{
		"no segment":           {[]byte("c"), []byte("d"), false, []string{"b"}},
		"the sealed segment":   {[]byte("b"), []byte("c"), true, []string{"b"}},
		"the active segment":   {[]byte("d"), []byte("e"), true, []string{"b", "d"}},
		"the end of the store": {[]byte("a"), nil, true, []string{"b", "d"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore(t)
				l, release := s.openBlocked()
				l.commit(kvstore.Sync, fill("b"))
				l.commit(kvstore.NoSync, put("d", "1"))
				settled := inBackground(func() error { return l.Settle(c.from, c.to) })
				synctest.Wait()
				if waits := len(settled) == 0; waits != c.waits {
					t.Errorf("Settle waits for the write-back: %v, want %v", waits, c.waits)
				}
				release()
				must(t, <-settled)
				s.mustRecover(pairs{"d": "1"}.with(fill("b")))
				synctest.Wait()
				if got := slices.Sorted(maps.Keys(s.writtenBack())); !slices.Equal(got, c.writtenBack) {
					t.Errorf("the engine has %q, want %q", got, c.writtenBack)
				}
			})
		})
	}
}

// After Settle, neither a read nor a replay hides what the caller writes to the engine directly.
func TestDirectWriteAfterSettle(t *testing.T) {
	s := newStore(t)
	l := s.open()
	l.commit(kvstore.Sync, put("a", "logged"))
	must(t, l.Settle(nil, nil))
	must(t, s.writeBack(slices.Values([]kvstore.Write{put("a", "direct")})))
	if value, found := l.Get([]byte("a")); found {
		t.Errorf("the log still has %q", value)
	}
	s.mustRecover(pairs{"a": "direct"})
}

func TestReadsFindLatestWrites(t *testing.T) {
	l, _ := newStore(t).openBlocked()
	l.commit(kvstore.Sync, put("a", "sealed"), put("b", "sealed"), put("c", "sealed"), fill("z"))
	l.commit(kvstore.NoSync, put("b", "active"), remove("c"), kvstore.Write{Key: []byte("d")})
	want := []kvstore.Write{put("a", "sealed"), put("b", "active"), remove("c"), put("d", "")}
	for _, w := range want {
		value, found := l.Get(w.Key)
		if got := (kvstore.Write{Key: w.Key, Value: value, Delete: value == nil}); !found || !sameWrite(got, w) {
			t.Errorf("Get(%q) = %#v, %v; want %+v", w.Key, value, found, w)
		}
	}
	snapshots := 0
	got := l.Range(nil, []byte("z"), kvstore.Limit{Keys: 10, Bytes: segmentBytes}, func() { snapshots++ })
	if !slices.EqualFunc(got, want, sameWrite) || snapshots != 1 {
		t.Errorf("Range returns %+v with %d snapshots, want %+v with one", got, snapshots, want)
	}
}

func TestCommitWaitsWhileBothSegmentsAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		l, release := s.openBlocked()
		l.commit(kvstore.Sync, fill("a"))
		l.commit(kvstore.Sync, fill("b"))
		third := inBackground(func() error { return l.tryCommit(kvstore.Sync, put("c", "1")) })
		synctest.Wait()
		if len(third) > 0 || l.Stalls().Count != 1 {
			t.Errorf("%d commits have completed and %d have waited, want 0 and 1", len(third), l.Stalls().Count)
		}
		release()
		must(t, <-third)
		synctest.Wait()
		var stats storage.Stats
		l.AddStats(&stats)
		if stats.Flushes != 2 || stats.MemoryBytes >= segmentBytes {
			t.Errorf("%d write-backs leave %d bytes in memory; want 2, and less than a segment", stats.Flushes, stats.MemoryBytes)
		}
		s.mustRecover(pairs{"c": "1"}.with(fill("a"), fill("b")))
	})
}

func TestFailedWriteBackKeepsItsSegment(t *testing.T) {
	s := newStore(t)
	l := s.open(func(o *Options) {
		o.WriteBack = func([]iter.Seq[kvstore.Write]) error { return faultfs.ErrInjected }
	})
	l.commit(kvstore.Sync, put("a", "1"))
	for _, err := range []error{l.Settle(nil, nil), l.tryCommit(kvstore.NoSync, put("b", "2"))} {
		if !errors.Is(err, storage.ErrFailed) || !errors.Is(err, faultfs.ErrInjected) {
			t.Errorf("%v, want ErrFailed with its cause", err)
		}
	}
	if value, _ := l.Get([]byte("a")); string(value) != "1" {
		t.Errorf("a running read finds %q, want 1", value)
	}
	s.mustRecover(pairs{"a": "1"})
}

// Older programs may use the folder until Prepare has succeeded, and would overlook the files of a log.
func TestNoFileBeforePrepare(t *testing.T) {
	s := newStore(t)
	unused := s.open()
	must(t, unused.Settle(nil, nil))
	unused.stop()

	l := s.open(func(o *Options) {
		o.Prepare = func() error { return faultfs.ErrInjected }
	})
	if err := l.tryCommit(kvstore.NoSync, put("a", "1")); !errors.Is(err, faultfs.ErrInjected) {
		t.Errorf("the first commit returns %v, want the error of Prepare", err)
	}
	l.stop()
	if names, err := s.fs.List(folder); err != nil || !slices.Equal(names, []string{synced.FileName}) {
		t.Errorf("the folder has %q: %v", names, err)
	}
}

func TestCloseMakesCommitsDurable(t *testing.T) {
	s := newStore(t)
	l := s.open()
	l.commit(kvstore.Sync, put("a", "1"))
	l.commit(kvstore.NoSync, put("b", "2"))
	l.stop()
	s.mustRecover(pairs{"a": "1", "b": "2"})
}

// The log leaves out the beginning of a value only if the active segment has exactly these bytes as the key's latest value.
func TestContinuedValue(t *testing.T) {
	const beginning = "the beginning"
	for name, c := range map[string]struct {
		between []kvstore.Write
		copies  int // of the beginning in the files
	}{
		"at once":             {nil, 1},
		"after a delete":      {[]kvstore.Write{remove("a")}, 2},
		"after another value": {[]kvstore.Write{put("a", strings.ToUpper(beginning))}, 2},
		"in the next segment": {[]kvstore.Write{fill("z")}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			l, _ := s.openBlocked()
			value := []byte(beginning + " and the end")
			first := append([]kvstore.Write{{Key: []byte("a"), Value: value[:len(beginning)]}}, c.between...)
			continued := kvstore.Write{Key: []byte("a"), Value: value, Kept: len(beginning)}
			l.commit(kvstore.Sync, first...)
			l.commit(kvstore.Sync, continued)
			s.mustRecover(pairs{}.with(first...).with(continued))
			files, err := faultfs.ReadImage(s.fs, folder)
			must(t, err)
			if n := strings.Count(files["0.wal"].Data+files["1.wal"].Data, beginning); n != c.copies {
				t.Errorf("the log has the beginning %d times, want %d", n, c.copies)
			}
		})
	}
}

// Eight large values are twice the size of a segment, and each is continued five times.
func TestContinuedValuesHaveTheirOwnSpace(t *testing.T) {
	const keys, beginning = 8, segmentBytes / 4
	for name, c := range map[string]struct {
		space      int
		oneSegment bool
	}{
		"enough space":     {keys * beginning, true},
		"too little space": {beginning, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			l := s.open(func(o *Options) { o.ContinuedBytes = c.space })
			value := []byte(strings.Repeat("x", beginning) + "12345")
			want := pairs{}
			for kept := beginning; kept < len(value); kept++ {
				for key := range byte(keys) {
					w := kvstore.Write{Key: []byte{key}, Value: value[:kept+1], Kept: kept}
					l.commit(kvstore.Sync, w)
					want = want.with(w)
				}
			}
			s.mustRecover(want)
			l.stop()
			if oneSegment := l.writeBacks == 0; oneSegment != c.oneSegment {
				t.Errorf("%d segments were written back", l.writeBacks)
			}
		})
	}
}
