package node_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// newSingleNode returns the only node of a cluster.
func newSingleNode(t *testing.T) *testShard {
	t.Helper()
	o := controlOptions("a:1")
	o.N, o.Coordinator.R, o.Coordinator.W = 1, 1, 1
	return newTestShard(o, newLayout(t, "n1"))
}

// deleteAndRemove deletes a key, and advances the time until its tombstone is removed.
func (b *testShard) deleteAndRemove(t *testing.T, key []byte) {
	t.Helper()
	b.Submit(b.now, &clientop.Request{
		Req: 1, Op: clientop.OpDelete, Key: newKey(key), Deadline: b.now.Mono + time.Second,
		Options: clientop.Options{Overwrite: true, WriteID: version.WriteID{1}},
	}, &b.out)
	b.commit()
	if b.store.Len() != 2 {
		t.Fatalf("%d records after a delete; want the tombstone and its entry in the due index", b.store.Len())
	}
	for b.lastReport.Removal.Keys == 0 {
		at, ok := b.Next()
		if !ok || at > 3*b.options.TombstoneTTL {
			t.Fatalf("at %v the next Tick is due at %v, %v, and the tombstone is still there; last report %+v", b.now.Mono, at, ok, b.lastReport)
		}
		passed := max(0, at-b.now.Mono)
		b.now.Mono += passed
		b.now.Wall += passed
		b.Tick(b.now, &b.out)
		b.commit()
	}
}

// The removal of a tombstone needs only Next and Tick. Control gets a report about it, though nothing
// else happens.
func TestRemovalOfTombstonesIsReported(t *testing.T) {
	s := newSingleNode(t)
	s.deleteAndRemove(t, []byte("k"))
	want := core.Stamp{Layout: s.layout.Name(), Phase: core.PhaseDone}
	if s.store.Len() > 0 || s.now.Mono < s.options.TombstoneTTL || s.lastReport.Stamp != want {
		t.Errorf("at %v there are %d records; last report %+v", s.now.Mono, s.store.Len(), s.lastReport)
	}
}

// Scenario removal-old-message: a message that was sent before the first round arrives after the removal.
func TestRemovalOldMessage(t *testing.T) {
	if bad := removalOldMessage(t); bad != "" {
		t.Error(bad)
	}
}

// removalOldMessage plays the scenario. It returns the failure, or an empty string.
func removalOldMessage(t *testing.T) string {
	t.Helper()
	s := newSingleNode(t)
	key := []byte("k")
	late := *s.request("n2", key, &core.Apply{Key: newKey(key), Set: versionOf("n2", []byte("v"))})
	first := late
	s.Deliver(s.now, &first, &s.out)
	s.commit()
	if s.store.Len() != 1 {
		t.Fatal("the first copy of the message was not stored")
	}
	s.deleteAndRemove(t, key)
	s.Deliver(s.now, &late, &s.out)
	s.commit()
	if s.store.Len() > 0 {
		return "a late copy of the message has restored the deleted value"
	}
	return ""
}
