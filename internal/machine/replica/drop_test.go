package replica

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// droppedClock is a Watcher with dropped clock entries.
type droppedClock struct{ clock version.Clock }

func (*droppedClock) Changed(ring.Position, version.Siblings) {}

func (*droppedClock) Crowded(kvstore.Key) {}

func (r *droppedClock) Dropped(kvstore.Key) version.Clock { return r.clock }

func (*droppedClock) NeedsWhole(ring.Position) bool { return true }

// TestDroppedEntriesDoNotReturn checks that clock entries can be dropped from a key
// that changes, and that peers and clients that still have them do not bring them back.
func TestDroppedEntriesDoNotReturn(t *testing.T) {
	h := newHarness(t)
	var watch droppedClock
	h.Replica = New(Config{Self: "a", Start: 1, Shard: 0, Shards: 4, Watch: &watch}, h.store)
	key := []byte("k")
	old := setOf("b", "old")
	if _, why := h.Apply(newKey(key), old, &h.out); why != 0 {
		t.Fatal(why)
	}
	write := func() version.Siblings {
		return h.Write(core.LocalWrite{Key: newKey(key), Context: old.Clock, Write: version.Write{Data: []byte("new")}}, &h.out).Set
	}
	set := write()
	if h.Drop(newKey(key), version.DotClock(set.Versions[0].Dot), &h.out) != 0 || !h.read().Equal(set) {
		t.Errorf("dropped the clock entry of an existing version: %v", h.read().Clock)
	}
	if h.Drop(newKey(key), old.Clock, &h.out) != 1 || h.read().Clock.Len() != 1 {
		t.Errorf("clock %v, want one entry left", h.read().Clock)
	}
	watch.clock = old.Clock
	if batch, why := h.Apply(newKey(key), set, &h.out); why != 0 || batch == 0 || h.read().Clock.Len() != 1 {
		t.Errorf("after the set of a peer the clock is %v", h.read().Clock)
	}
	if write(); h.read().Clock.Len() != 1 {
		t.Errorf("after the context of a client the clock is %v", h.read().Clock)
	}
	watch.clock = version.Clock{}
	if h.Apply(newKey(key), set, &h.out); h.read().Clock.Len() != 2 {
		t.Errorf("clock %v, want the peer's entry again", h.read().Clock)
	}
}
