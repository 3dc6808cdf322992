package replica

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// expiredScenarios are the counterexamples about values that expire (README.md, "Rules for values that
// expire").
func expiredScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "dropped-copy", Bug: "drop-without-mark", Run: droppedCopy},
		{Name: "expired-siblings", Bug: "keep-ended-siblings", Run: expiredSiblings},
		{Name: "expired-hint", Bug: "remove-ended-hints", Run: hintWithExpiredValue},
	}
}

func TestExpiredScenarios(t *testing.T) { coretest.RunScenarios(t, expiredScenarios()) }

// expiring returns a set with a value that expires at a time.
func expiring(at int64) version.Siblings {
	a := version.Actor{Node: "b", Epoch: version.Epoch{Start: 9, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{Data: []byte("v"), Expires: at})
	return set
}

func (h *harness) drop(until int64) {
	h.DropExpired(until, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &h.out)
	h.commit()
}

// A drops the data of a value that has expired. Then another owner, whose clock is behind, sends its whole
// copy.
func droppedCopy(t *testing.T) string {
	h := newHintHarness(t, largeLimit)
	set := expiring(50)
	h.Apply(newKey("k"), set, &h.out)
	h.commit()
	h.drop(60)
	if live := h.read().Live(); len(live) > 0 {
		return fmt.Sprintf("a dropped value reads as %q", live[0].Data)
	}
	if _, why := h.Apply(newKey("k"), set, &h.out); why != 0 {
		return fmt.Sprintf("the whole copy is refused: %v", why)
	}
	if !h.read().Equal(set) {
		return "the whole copy does not win"
	}
	return ""
}

// A client puts a hundred values without a context, each of which expires after a second, and then another
// one.
func expiredSiblings(t *testing.T) string {
	h := newHintHarness(t, largeLimit)
	put := func(wall, expires int64) core.LocalResult {
		h.ids++
		return h.Write(core.LocalWrite{
			Key: newKey("k"), Wall: wall, ReplaceExpired: true,
			Write: version.Write{ID: version.WriteID{h.ids}, Data: []byte("v"), Expires: expires},
		}, &h.out)
	}
	for range id.MaxSiblings {
		if r := put(1, 2); r.Code != contract.CodeOK {
			t.Fatal(r.Code)
		}
	}
	r := put(3, 0)
	if r.Code != contract.CodeOK {
		return fmt.Sprintf("no value is left, but the next put is refused: %v", r.Code)
	}
	return ""
}

// F has a hint with a value that expires before its owner returns. The owner still has what the value has
// replaced.
func hintWithExpiredValue(t *testing.T) string {
	h := newHintHarness(t, largeLimit)
	old := setOf("b", "replaced")
	a := version.Actor{Node: "c", Epoch: version.Epoch{Start: 9, Seq: 1}}
	set, _ := old.Put(old.Clock, a, version.Write{Data: []byte("v"), Expires: 50})
	h.mustHint("k", set, "a")
	h.commit()
	size := h.Hints().Bytes
	h.drop(60)
	hint, _ := h.ReadHint(newKey("k"), &h.out)
	owner, err := version.Merge(old, hint)
	if err != nil || len(owner.Live()) > 0 {
		return fmt.Sprintf("the owner has the replaced value again: %v, %v", owner, err)
	}
	if h.Hints().Bytes >= size {
		t.Errorf("the hint has %d bytes without its value, and had %d", h.Hints().Bytes, size)
	}
	if !h.RemoveHint(newKey("k"), "a", set, &h.out) {
		t.Error("the hint stays, though the owner has the whole set")
	}
	return ""
}

// TestDueIndex compares the due index with the records after random changes, restarts and lost entries. It
// checks that each value is dropped in time, and that DueEntries finds each key that can be removed.
func TestDueIndex(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := &harness{store: coretest.NewStore()}
		since := uint64(0)
		restart := func(indexed uint64) {
			h.out.Reset()
			since = indexed
			h.Replica = New(Config{Self: "f", Start: 1, Shards: 2, Shard: 1, MaxHintBytes: largeLimit}, h.store)
			h.OpenHints(hintPartitions, &h.out)
			h.due.since = since
		}
		restart(1)
		var keys []kvstore.Key
		for i := 0; len(keys) < 8; i++ {
			if k := newKey(fmt.Sprint("k", i)); int(h.hints.partitionOf(k))%2 == 1 {
				keys = append(keys, k)
			}
		}
		now := int64(1)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			key := rapid.SampledFrom(keys).Draw(t, "key")
			switch rapid.IntRange(0, 9).Draw(t, "kind") {
			case 0, 1, 2, 3:
				w := core.LocalWrite{
					Key: key, Wall: now, Overwrite: rapid.Bool().Draw(t, "overwrite"), ReplaceExpired: rapid.Bool().Draw(t, "replace ended"),
					Write: version.Write{Tombstone: rapid.IntRange(0, 3).Draw(t, "delete") == 0, Timestamp: now, Data: []byte("v")},
				}
				if rapid.Bool().Draw(t, "ends") {
					w.Write.Expires = now + int64(rapid.IntRange(1, 30).Draw(t, "ttl"))
				}
				if rapid.IntRange(0, 3).Draw(t, "hint") == 0 {
					w.For = []id.Node{"a"}
				}
				h.Write(w, &h.out)
			case 4:
				set, _ := h.Read(key, &h.out)
				h.Remove(key, set, &h.out)
			case 5:
				now += int64(rapid.IntRange(1, 20).Draw(t, "passed"))
			case 6:
				h.DropExpired(now, kvstore.Limit{Keys: rapid.IntRange(1, 4).Draw(t, "limit"), Bytes: 1 << 20}, &h.out)
			case 7:
				h.commit()
			case 8:
				h.commit()
				restart(since)
			case 9: // an older release has used the disk: it does not know the index
				h.commit()
				from, to := kvstore.DueRange(0, 0, 0, 0)
				from, to = from[:1], []byte{to[0] + 1}
				_, _ = h.store.Scan(from, to, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(k, _ []byte) bool {
					if _, kind, _, _, _ := kvstore.ParseDueKey(k); kind != kvstore.DueMark && rapid.Bool().Draw(t, "lost") {
						h.out.Writes = append(h.out.Writes, kvstore.Write{Key: bytes.Clone(k), Delete: true})
					}
					return true
				})
				h.commit()
				restart(since + 1)
			}
		}
		for h.BuildsDue() {
			h.BuildDue(kvstore.Limit{Keys: 3, Bytes: 1 << 20}, &h.out)
			h.commit()
		}
		for h.NextExpiry() <= now {
			h.DropExpired(now, kvstore.Limit{Keys: 3, Bytes: 1 << 20}, &h.out)
			h.commit()
		}
		h.requireIndexed(t, keys, now)
	})
}

// requireIndexed checks the index after everything was dropped that has expired.
func (h *harness) requireIndexed(t *rapid.T, keys []kvstore.Key, now int64) {
	next := int64(math.MaxInt64)
	for _, key := range keys {
		set, _ := h.Read(key, &h.out)
		hint, _ := h.ReadHint(key, &h.out)
		for _, s := range []version.Siblings{set, hint} {
			for _, v := range s.Versions {
				if v.Expires != 0 && !v.Dropped {
					next = min(next, v.Expires)
				}
			}
		}
		kind, gone := kvstore.DueExpired, expiry.IsGone(set, now)
		if slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Tombstone }) {
			kind = kvstore.DueDeleted
		}
		from, to := kvstore.DueRange(h.hints.partitionOf(key), kind, 0, math.MaxInt64-1)
		entries, _ := h.DueEntries(from, to, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &h.out)
		isOfKey := func(entry []byte) bool {
			_, current := h.DueSet(entry, &h.out)
			return current && bytes.HasSuffix(entry, key.Data())
		}
		if found := slices.ContainsFunc(entries, isOfKey); found != gone {
			t.Fatalf("at %d %v has the kind %d: %v; want %v", now, set, kind, found, gone)
		}
	}
	if next <= now || h.NextExpiry() > next { // it may be earlier, if a value was replaced since
		t.Fatalf("at %d the next value ends at %d; NextExpiry returns %d", now, next, h.NextExpiry())
	}
}

// The disk may lose entries.
func TestLostDueEntries(t *testing.T) {
	for name, damage := range map[string]func(h *harness, entry []byte){
		"known": func(h *harness, entry []byte) { h.Damaged(core.Damage{Keys: [][]byte{entry}}, &h.out) },
		"unknown": func(h *harness, _ []byte) {
			h.Damaged(core.Damage{More: true}, &h.out)
			h.commit()
			for h.BuildsDue() {
				h.BuildDue(kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &h.out)
			}
		},
	} {
		h := newHintHarness(t, largeLimit)
		h.due.since = 1
		key := newKey("k")
		h.Apply(key, expiring(50), &h.out)
		h.commit()
		entry := kvstore.DueKey(h.hints.partitionOf(key), kvstore.DueDrop, 50, key.Data())
		h.store.Commit([]kvstore.Write{{Key: entry, Delete: true}})
		damage(h, entry)
		h.commit()
		h.drop(60)
		if set := h.read(); len(set.Live()) > 0 {
			t.Errorf("%s loss: the value is still there", name)
		}
	}
}

// TestDropFreesSpace checks that a storage engine learns how much data an expired value leaves behind.
func TestDropFreesSpace(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.Apply(newKey("k"), expiring(50), &h.out)
	h.commit()
	h.DropExpired(60, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &h.out)
	frees := 0
	for _, w := range h.out.Writes {
		frees += w.Frees
	}
	if frees != 1 {
		t.Errorf("after a value of one byte has ended, %d bytes are free", frees)
	}
}

// scans records where scans begin.
type scans struct {
	kvstore.Store
	from []byte
}

func (s *scans) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	s.from = from
	return s.Store.Scan(from, to, limit, f)
}

// TestDropExpiredSkipsRemovedEntries checks that each step begins at the next entry. From the start of the index an
// LSM tree would read all removed entries again in each step.
func TestDropExpiredSkipsRemovedEntries(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	for i := range int64(5) {
		h.Apply(newKey(fmt.Sprint("k", i)), expiring(50+i), &h.out)
	}
	h.commit()
	h.drop(1) // finds out what there is
	s := &scans{Store: h.Replica.store.base}
	h.Replica.store.base = s
	for h.NextExpiry() <= 60 {
		h.DropExpired(60, kvstore.Limit{Keys: 1, Bytes: 1}, &h.out)
		h.commit()
		if _, _, at, _, _ := kvstore.ParseDueKey(s.from); at < 50 {
			t.Errorf("a step begins at %d; the first value ends at 50", at)
		}
	}
	if got := h.DroppedValues(); got != 5 {
		t.Errorf("the data of %d values was dropped, want 5", got)
	}
}
