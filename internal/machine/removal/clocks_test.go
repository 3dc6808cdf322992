package removal

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// clockScenarios are the scenarios about clock entries of a key in use. Without its rule, each brings a
// replaced version back.
func clockScenarios() []coretest.Scenario {
	return append(counterScenarios(), []coretest.Scenario{
		{Name: "clock-entry-fallback", Bug: "reap-without-others", Run: clockEntryFallback},
		{Name: "clock-entry-late-hint", Bug: "changes-untracked", Run: clockEntryLateHint},
		{Name: "clock-entry-one-round", Bug: "reap-early", Run: clockEntryOneRound},
		{Name: "clock-entry-volatile", Bug: "reap-volatile", Run: clockEntryVolatile},
		{Name: "clock-entry-lost-share", Bug: "prune-beside-lost-share", Run: clockEntryLostShare},
	}...)
}

func TestClockScenarios(t *testing.T) { coretest.RunScenarios(t, clockScenarios()) }

// writer writes a key all the time, at each owner in turn. The other owners get the sibling set of a
// write when the next one is minted, so that one is always in flight.
type writer struct {
	*cluster
	n        int              // number of writes
	inFlight version.Siblings // from the latest write
	from     *member          // where the latest write was minted
}

const writeInterval = 500 * time.Millisecond

// write writes the key repeatedly for some time.
func (w *writer) write(d time.Duration) {
	w.t.Helper()
	for end := w.Now + d; w.Now < end; w.run(writeInterval) {
		w.n++
		m := w.owners[w.n%len(w.owners)]
		before, from := w.inFlight, w.from
		r := m.replica.Write(core.LocalWrite{
			Key: newKey(w.key), Overwrite: true, Write: version.Write{ID: version.WriteID{1, byte(w.n >> 8), byte(w.n)}, Data: []byte("new")},
		}, &m.out)
		if r.Code != contract.CodeOK {
			w.t.Fatalf("write %d at %s: %v", w.n, m.id, r.Code)
		}
		w.collect(m)
		w.inFlight, w.from = r.Set, m
		for _, o := range w.owners {
			if o != from && !before.IsEmpty() {
				w.store(before, o)
			}
		}
	}
}

// longestClock returns the length of the longest clock of an owner.
func (c *cluster) longestClock() (n int) {
	c.t.Helper()
	for _, m := range c.owners {
		n = max(n, c.read(m).Clock.Len())
	}
	return n
}

// newWriter returns a writer for a key that many actors have written before. All of them have ended. old
// is the sibling set that they have left.
func newWriter(t *testing.T) (w *writer, old version.Siblings) {
	t.Helper()
	c := newCluster(t)
	for i := range 2 * id.ShortenClockEntries {
		old = value(old, i)
	}
	c.store(old, c.owners...)
	return &writer{cluster: c}, old
}

func TestClockOfAKeyInUseIsShortened(t *testing.T) {
	w, _ := newWriter(t)
	w.write(roundGap)
	if n := w.longestClock(); n < 2*id.ShortenClockEntries {
		t.Fatalf("%d clock entries are left; want no removal before the round ends", n)
	}
	w.write(2 * interval)
	for range 10 {
		w.write(10 * time.Second)
		if n := w.longestClock(); n > len(w.owners) {
			t.Fatalf("%d clock entries are left; want only those of the owners: %v", n, w.read(w.owners[0]).Clock)
		}
	}
	for _, m := range w.owners {
		if p := m.Progress(); p.ClockEntries != 2*id.ShortenClockEntries {
			t.Errorf("%s has removed %d entries; want %d", m.id, p.ClockEntries, 2*id.ShortenClockEntries)
		}
	}
}

// Clock entries are removed even if there are hints for the key, if an owner misses the removal, or if a
// client writes with an old context.
func TestClockIsShortenedDespiteHintsAndLostMessages(t *testing.T) {
	w, old := newWriter(t)
	w.write(interval)
	missed := 0
	w.Drop = func(e *core.Envelope) bool {
		_, removal := e.Msg.(*core.Forget)
		if removal && e.To == w.owners[1].id {
			missed++
		}
		return removal && e.To == w.owners[1].id && missed <= maxAttempts
	}
	for range 16 {
		w.storeHint(w.inFlight)
		w.write(roundGap / 8)
		hint, _ := w.other.replica.ReadHint(newKey(w.key), &w.other.out)
		w.other.replica.RemoveHint(newKey(w.key), w.owners[2].id, hint, &w.other.out)
		w.collect(w.other)
	}
	w.write(2 * interval)
	if n := w.longestClock(); n > len(w.owners) || missed == 0 {
		t.Errorf("%d clock entries are left, %d messages were lost; want at most %d, and some lost", n, missed, len(w.owners))
	}
	m := w.owners[0]
	r := m.replica.Write(core.LocalWrite{Key: newKey(w.key), Context: old.Clock, Write: version.Write{ID: version.WriteID{9}}}, &m.out)
	w.collect(m)
	w.store(r.Set, w.owners...)
	w.write(interval + roundGap + 2*interval)
	if n := w.longestClock(); n > len(w.owners) {
		t.Errorf("%d clock entries are left after a client has written with %d old ones", n, old.Clock.Len())
	}
}

// If an ended actor has a sibling that no write replaces, its clock entry remains.
func TestRemovalOfEntriesKeepsOldSiblings(t *testing.T) {
	w, old := newWriter(t)
	concurrent, _ := version.Siblings{}.Put(version.Clock{}, actor(99), version.Write{ID: version.WriteID{99}, Data: []byte("never replaced")})
	seen := old.Clock
	for i := range 150 {
		m := w.owners[i%3]
		w.store(concurrent, w.owners...)
		r := m.replica.Write(core.LocalWrite{Key: newKey(w.key), Context: seen, Write: version.Write{ID: version.WriteID{2, byte(i)}, Data: []byte("new")}}, &m.out)
		seen = r.Context
		w.collect(m)
		w.store(r.Set, w.owners...)
		w.run(5 * time.Second)
	}
	for _, m := range w.owners {
		set := w.read(m)
		if len(set.Versions) != 2 || set.Clock.Len() > 4 || set.Clock.Counter(actor(99)) != 1 {
			t.Errorf("%s has %d versions and clock %v; want the old sibling with its entry, and a new one", m.id, len(set.Versions), set.Clock)
		}
	}
}

// A key may be deleted while its clock entries wait for their removal. It is then removed as a whole, as
// early as a key with a short clock.
func TestClockEntriesDoNotDelayDeletedKeys(t *testing.T) {
	w, _ := newWriter(t)
	w.write(roundGap / 2)
	m := w.owners[0]
	r := m.replica.Write(core.LocalWrite{Key: newKey(w.key), Overwrite: true, Write: version.Write{ID: version.WriteID{9}, Tombstone: true}}, &m.out)
	w.collect(m)
	w.store(r.Set, w.owners...)
	w.run(ttl)
	w.expect("before the round ends", "ooo")
	w.run(2 * interval)
	w.expect("after the round", "---")
}

// restored returns a description of a replaced version that an owner has again, or an empty string.
func (w *writer) restored() string {
	w.t.Helper()
	for _, m := range w.owners {
		for _, v := range w.read(m).Versions {
			if string(v.Data) != "new" {
				return fmt.Sprintf("%s has the replaced value %q of %v again", m.id, v.Data, v.Dot.Actor)
			}
		}
	}
	return ""
}

// deliverHint delivers the hint of the fallback to its owner.
func (w *writer) deliverHint() {
	w.t.Helper()
	hint, _ := w.other.replica.ReadHint(newKey(w.key), &w.other.out)
	if hint.IsEmpty() {
		w.t.Fatal("the fallback has no hint")
	}
	w.store(hint, w.owners[2])
}

// storeHint stores a hint for the third owner at the fallback.
func (w *writer) storeHint(set version.Siblings) {
	w.t.Helper()
	if _, why := w.other.replica.Hint(w.Time(), &core.Hint{Key: newKey(w.key), Set: set, Owner: w.owners[2].id}, false, &w.other.out); why != 0 {
		w.t.Fatal(why)
	}
	w.collect(w.other)
}

// clockEntryFallback: a fallback has a hint with a version of an ended actor, which was replaced long ago.
func clockEntryFallback(t *testing.T) string {
	t.Helper()
	w, old := newWriter(t)
	w.storeHint(old)
	w.write(2 * (interval + roundGap))
	w.deliverHint()
	return w.restored()
}

// clockEntryLateHint: the fallback gets the hint during the round.
func clockEntryLateHint(t *testing.T) string {
	t.Helper()
	w, old := newWriter(t)
	w.write(2 * interval)
	w.storeHint(old)
	w.write(2 * (interval + roundGap))
	w.deliverHint()
	return w.restored()
}

// clockEntryOneRound: the replaced version is in flight during the comparison, and then reaches an owner.
func clockEntryOneRound(t *testing.T) string {
	t.Helper()
	w, old := newWriter(t)
	w.write(interval + id.MaxMessageAge)
	w.store(old, w.owners[2])
	return w.restored()
}

// clockEntryVolatile: an owner has replaced the version, but loses this change in a crash.
func clockEntryVolatile(t *testing.T) string {
	t.Helper()
	w, _ := newWriter(t)
	m := w.owners[2]
	before := m.store.Clone()
	m.store.Slow = true
	w.write(2 * (interval + roundGap))
	if w.read(w.owners[0]).Clock.Len() > len(w.owners) {
		m.store.Slow = false
		return ""
	}
	m.store.Slow = false
	w.restart(m, before)
	w.view()
	w.store(w.read(m), w.owners[0])
	return w.restored()
}

// clockEntryLostShare: all owners have a version of an ended actor, but only one owner has that actor's share of a counter.
func clockEntryLostShare(t *testing.T) string {
	t.Helper()
	w, old := newWriter(t)
	withShare, _ := old.Put(version.Clock{}, old.Versions[0].Dot.Actor, version.Write{Kind: version.Count, Data: []byte("share")})
	w.store(withShare, w.owners[1])
	w.run(2 * removalTime)
	if !w.read(w.owners[0]).Equal(old) {
		return "clock entries are removed although an owner lacks a share"
	}
	w.store(withShare, w.owners...)
	w.run(removalTime)
	if n := w.longestClock(); n != 1 {
		t.Errorf("%d clock entries are left when all owners have the share; want 1", n)
	}
	return ""
}
