package writeback

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// A power cut before any change of the disk leaves the state after some batch, and no acknowledged batch is missing.
func TestPowerCutEverywhere(t *testing.T) {
	race.Skip(t)
	for seed := range uint64(long.Or(30, 2)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testPowerCuts(t, seed) })
	}
}

func testPowerCuts(t *testing.T, seed uint64) {
	const starts, batches = 2, 30 // each start reuses both files
	type cut struct {
		durable int64 // the number of batches that must survive
		left    *store
	}
	var cuts []cut
	var durable atomic.Int64
	s := newStore(t)
	cutRandom := rand.New(rand.NewPCG(seed, 0))
	s.beforeEachChange(func() {
		for _, keepPercent := range []int{0, 50} {
			cuts = append(cuts, cut{durable.Load(), s.powerCut(cutRandom, keepPercent)})
		}
	})

	random := rand.New(rand.NewPCG(seed, 1))
	randomKey := func() string { return fmt.Sprint(random.IntN(8)) }
	states := []pairs{nil} // by the number of batches
	for range starts {
		l := s.open()
		for range batches {
			n := len(states)
			value := fmt.Sprint(n, strings.Repeat("x", random.IntN(segmentBytes/4)))
			batch := []kvstore.Write{put(randomKey(), value), remove(randomKey()), put("batch", fmt.Sprint(n))}
			states = append(states, states[n-1].with(batch...))
			if random.IntN(2) == 0 {
				l.commit(kvstore.NoSync, batch...)
			} else {
				l.commit(kvstore.Sync, batch...)
				durable.Store(int64(n))
			}
		}
		l.stop()
	}

	for i, c := range cuts {
		c.left.replay()
		if got := c.left.writtenBack(); !slices.ContainsFunc(states[c.durable:], got.equal) {
			t.Fatalf("cut %d leaves %.10q, which is no state since batch %d", i, got, c.durable)
		}
	}
}

// A killed process leaves a batch that is not synced, and the power fails during the next start. If the engine has got that batch
// and the log loses it, a second replay puts the older value of a beside the new key b.
func TestPowerCutDuringReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unsynced := []kvstore.Write{put("a", "new"), put("b", strings.Repeat("x", logframe.FlushBytes))} // large enough to be written
		before := pairs{"a": "old"}
		after := before.with(unsynced...)
		s := newStore(t)
		l := s.open(func(o *Options) { o.SegmentBytes = 2 * logframe.FlushBytes })
		l.commit(kvstore.Sync, put("a", "old"))
		l.commit(kvstore.NoSync, unsynced...)
		synctest.Wait()
		l.kill()
		s.mustRecover(before)

		var cuts []*store
		s.beforeEachChange(func() { cuts = append(cuts, s.powerCut(nil, 0)) })
		s.replay()
		s.mustRecover(after)
		for i, left := range cuts {
			left.replay()
			if got := left.writtenBack(); !got.equal(before) && !got.equal(after) {
				t.Fatalf("cut %d leaves a part of a batch: %.10q", i, got)
			}
		}
	})
}

// twoSegments returns the files of a log whose segments have two synced batches each, and are not retired.
func twoSegments(t *testing.T) faultfs.Image {
	t.Helper()
	s := newStore(t)
	l, _ := s.openBlocked()
	half := put("half", strings.Repeat("x", segmentBytes/2))
	l.commit(kvstore.Sync, put("a", "first"), half)
	l.commit(kvstore.Sync, put("a", "second"))
	l.commit(kvstore.Sync, put("a", "third"), half)
	l.commit(kvstore.Sync, put("a", "fourth"), remove("half"))
	files, err := faultfs.ReadImage(s.fs, folder)
	must(t, err)
	return files
}

func storeWith(t *testing.T, files faultfs.Image) *store {
	t.Helper()
	s := newStore(t)
	must(t, files.Write(s.fs, folder))
	return s
}

func TestReplayRetiresSegmentsOnlyAfterSuccess(t *testing.T) {
	s := storeWith(t, twoSegments(t))
	found, err := s.read()
	must(t, err)
	_, err = found.Replay(s.folder(), func(iter.Seq[kvstore.Write], int) error { return faultfs.ErrInjected })
	if !errors.Is(err, faultfs.ErrInjected) {
		t.Errorf("Replay returns %v, want the error of the engine", err)
	}
	s.replay()
	s.mustRecover(pairs{"a": "fourth"})
	must(t, s.writeBack(slices.Values([]kvstore.Write{put("a", "direct")})))
	s.mustRecover(pairs{"a": "direct"})
}

func TestReadRefusesLostWrites(t *testing.T) {
	const truncate = "truncate the file"
	intact := twoSegments(t)
	for name, c := range map[string]struct {
		file         string
		damagedText  string // empty: the file is missing
		withoutMarks bool
		remedy       string
	}{
		"missing state":                   {stateName, "", false, storage.ReplaceDirectory},
		"damaged state":                   {stateName, "dynamo", false, storage.ReplaceDirectory},
		"missing older segment":           {"0.wal", "", false, storage.ReplaceDirectory},
		"end of the older segment":        {"0.wal", "second", false, storage.ReplaceDirectory},
		"missing newer segment":           {"1.wal", "", false, truncate},
		"end of the newer segment":        {"1.wal", "fourth", false, truncate},
		"only the next segment has proof": {"0.wal", "second", true, storage.ReplaceDirectory},
		"only the next frame has proof":   {"1.wal", "third", true, truncate},
	} {
		t.Run(name, func(t *testing.T) {
			files := maps.Clone(intact)
			if c.damagedText == "" {
				delete(files, c.file)
			} else {
				damage(files, c.file, c.damagedText)
			}
			if c.withoutMarks {
				delete(files, synced.FileName)
			}
			storeWith(t, files).mustRefuse(c.file, c.remedy)
		})
	}
}

// With an old copy of the state, a start would take the present segments for old data in reused files.
func TestReadRefusesOutdatedState(t *testing.T) {
	s := newStore(t)
	l := s.open()
	for range segmentFiles + 1 {
		l.commit(kvstore.Sync, fill("a"))
	}
	l.stop()
	must(t, s.folder().save(state{first: 0, salt: l.salt}))
	s.mustRefuse(stateName, storage.ReplaceDirectory)
}

// An invalid last batch is a torn write, unless a mark says that it was synced.
func TestTornWriteIsDropped(t *testing.T) {
	files := twoSegments(t)
	damage(files, "1.wal", "fourth")
	delete(files, synced.FileName)
	s := storeWith(t, files)
	s.replay()
	if got := s.writtenBack(); got["a"] != "third" || got["half"] == "" {
		t.Errorf("the engine has %.10q, want the state after the third batch", got)
	}
}

// damage changes a text in a file.
func damage(files faultfs.Image, name, text string) {
	content := files[name]
	content.Data = strings.Replace(content.Data, text, strings.ToUpper(text), 1)
	files[name] = content
}

func (s *store) mustRefuse(file, remedy string) {
	s.t.Helper()
	_, err := s.read()
	refusal, ok := errors.AsType[*storage.Refusal](err)
	if !ok || refusal.File != file || !strings.Contains(refusal.Remedy, remedy) {
		s.t.Errorf("Read returns %v, want a refusal of %s with the remedy %q", err, file, remedy)
	}
}
