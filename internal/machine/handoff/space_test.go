package handoff

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// TestFullNodePullsNothing checks that a full node does not pull, and continues when it has
// space.
func TestFullNodePullsNothing(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.replica.SetSpace(&core.Space{State: core.SpaceFull, Measurement: 1})
	b.view(core.PhaseCopy, old, next)
	b.tick(spacePause)
	if len(b.sent) != 0 {
		t.Errorf("a full node requests %d chunks", len(b.sent))
	}
	b.replica.SetSpace(&core.Space{Allowance: core.UnlimitedSpace, Measurement: 2})
	b.tick(spacePause)
	b.answerAll(emptyChunk)
	for range 8 {
		b.tick(spacePause)
		b.answerAll(emptyChunk)
	}
	if r := b.last(); r.PullsLeft != 0 || r.Synced != next.Name() {
		t.Errorf("with space again: %+v", r)
	}
}

// TestPullContinuesWithSpace checks that a node that has become full refuses a chunk, and
// requests it again when it has space.
func TestPullContinuesWithSpace(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	p := gained(t, next)
	key := keysIn(old, p, 1)[0]
	chunk := func(e core.Envelope) core.Message {
		reply := &core.PullReply{Done: true}
		if e.Partition == p {
			reply.Items = []clientop.Item{{Key: newKey(key), Set: setOf("a", "v")}}
		}
		return reply
	}
	b.replica.SetSpace(&core.Space{State: core.SpaceFull, Measurement: 1})
	b.answerChunks(chunk)
	if r := b.last(); r.PullsLeft == 0 || b.countKeys() != 0 {
		t.Errorf("a full node has stored %d keys: %+v", b.countKeys(), r)
	}
	b.replica.SetSpace(&core.Space{Allowance: core.UnlimitedSpace, Measurement: 2})
	for range 8 {
		b.tick(spacePause)
		b.answerChunks(chunk)
	}
	if r := b.last(); r.PullsLeft != 0 || b.countKeys() != 1 {
		t.Errorf("with space again it has %d keys: %+v", b.countKeys(), r)
	}
}

// TestOwnHintWaitsForSpace checks that a hint remains while its owner is replaced by this node
// and this node has no space for its own replica.
func TestOwnHintWaitsForSpace(t *testing.T) {
	f := newFallback(t)
	_, next := layouts(t)
	f.setStatus("a", core.Dead)
	var ownKey []byte
	for i := 0; ownKey == nil; i++ {
		if next.Owns("d", next.Partition(f.key(i))) && !next.Owns("a", next.Partition(f.key(i))) {
			ownKey = f.key(i)
		}
	}
	f.storeHint(ownKey, setOf("c", "1"), "a")
	f.replica.SetSpace(&core.Space{State: core.SpaceFull, Measurement: 1})
	f.updateView(next)
	pass := func() {
		for range 20 {
			f.advance(time.Second)
			f.answerAll(func(e core.Envelope) core.Message {
				if _, ok := e.Msg.(*core.Apply); ok {
					return applied(e)
				}
				return nil
			})
		}
	}
	pass()
	if set, _ := f.replica.Read(newKey(ownKey), &f.out); f.hintCount() == 0 || !set.IsEmpty() {
		t.Errorf("a full node has %d hints, and %v in its own replica", f.hintCount(), set.Versions)
	}
	f.replica.SetSpace(&core.Space{Allowance: core.UnlimitedSpace, Measurement: 2})
	pass()
	if set, _ := f.replica.Read(newKey(ownKey), &f.out); f.hintCount() != 0 || !set.Equal(setOf("c", "1")) {
		t.Errorf("with space again it has %d hints, and %v in its own replica", f.hintCount(), set.Versions)
	}
}
