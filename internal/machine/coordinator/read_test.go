package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// pendingCopy is a local replica whose set waits for batch 1.
type pendingCopy struct {
	Local
	set version.Siblings
}

func (p pendingCopy) Read(kvstore.Key, *core.Out) (version.Siblings, uint64) { return p.set, 1 }

func (pendingCopy) IsFilled(ring.Partition) bool { return true }

// This is the scenario lost-observed-read: the coordinator's own copy has a version that is not
// durable. The other owners complete the quorum before it is durable.
func TestReadDoesNotShowItsOwnCopyBeforeItIsDurable(t *testing.T) {
	l, err := ring.Form(1, 3, []ring.Member{{ID: "a", Weight: 1}, {ID: "b", Weight: 1}, {ID: "c", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	a := version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, dot := version.Siblings{}.Put(version.Clock{}, a, version.Write{ID: version.WriteID{1}, Data: []byte("v")})
	for _, durable := range []bool{false, true} {
		c := New(Config{R: 2, W: 2, PeerTimeout: 300 * time.Millisecond, Retry: backoff.Default(), ReadHedge: true}, Shard{Self: "a", Start: 1, Count: 1}, pendingCopy{set: set})
		out := &core.Out{}
		c.SetView(core.Now{}, &core.View{
			Self: "a", Cluster: 1, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone},
			Peers: []core.Peer{{ID: "b", Status: core.Alive}, {ID: "c", Status: core.Alive}},
		}, out)
		c.Submit(core.Now{}, &clientop.Request{Req: 7, Op: clientop.OpGet, Key: newKey("k"), Deadline: time.Second}, out)
		if durable {
			c.Durable(core.Now{}, 1, out)
		}
		now := core.Now{Mono: 100 * time.Millisecond} // after the hedge, so all owners have been asked
		c.Tick(now, out)
		for _, e := range out.Sends {
			c.Deliver(now, &core.Envelope{From: e.To, To: "a", Req: e.Req, Reply: true, Msg: &core.ReadReply{}}, out)
		}
		if len(out.Replies) != 1 {
			t.Fatalf("%d replies after every other owner has answered", len(out.Replies))
		}
		if r := out.Replies[0].Result; r.Context.Covers(dot) != durable {
			t.Errorf("a read's context covers a version: %v; the version is durable: %v", r.Context.Covers(dot), durable)
		}
	}
}

// A node that completes a quorum as the last fallback answers at once, without waiting for a timer.
func TestReadEndsWithOwnHints(t *testing.T) {
	b := newBench(t, "a", 4)
	key := b.key(false)
	b.get(key, clientop.Options{})
	asked := b.targets()
	first, second := b.take(asked[0]), b.take(asked[1])
	b.answer(first, &core.ReadReply{})
	owners, _ := b.preference(key)
	b.believe(core.Dead, slices.DeleteFunc(owners, func(n id.Node) bool { return n == first.To })...)
	b.refuse(second)
	if r := b.result(); r.Code != contract.CodeNotFound || r.Fallbacks != 1 {
		t.Errorf("%+v", r)
	}
}

// TestReadOfALargeValueNeedsOneCopy checks that the other owner need not send the value, and counts only with the right digest.
func TestReadOfALargeValueNeedsOneCopy(t *testing.T) {
	b := newBench(t, "a", 3)
	key, actor := b.key(true), version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{ID: version.WriteID{1}, Data: make([]byte, digestBytes)})
	b.replica.Apply(newKey(key), set, &b.out)
	b.commit()
	b.get(key, clientop.Options{})
	asked := b.take(b.targets()[0])
	known := asked.Msg.(*core.Read).Known
	if known != core.DigestOf(set) || known == 0 {
		t.Fatalf("the read has the digest %x; want %x", known, core.DigestOf(set))
	}
	b.answer(asked, &core.ReadReply{Same: known + 1})
	b.silent()
	b.answer(asked, &core.ReadReply{Same: known})
	if r := b.result(); r.Code != contract.CodeOK || !r.Set.Equal(set) {
		t.Errorf("the result is %+v", r)
	}
}

// An owner leaves out the set that this node had when it asked. The answer counts although this node has read its hint since then.
func TestAnswerWithoutASetCountsAfterOwnHints(t *testing.T) {
	b := newBench(t, "a", 4)
	b.configure(func(c *Config) { c.DigestBytes = 1 })
	key, actor := b.key(false), version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}
	owners, _ := b.preference(key)
	hinted, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{ID: version.WriteID{1}, Data: []byte("v")})
	b.replica.Hint(b.now, &core.Hint{Key: newKey(key), Set: hinted, Owner: owners[1]}, false, &b.out)
	b.commit()
	b.believe(core.Dead, owners[1:]...)
	b.get(key, clientop.Options{})
	asked := b.take(owners[0])
	known := asked.Msg.(*core.Read).Known
	if known != core.DigestOf(version.Siblings{}) {
		t.Fatalf("the read has the digest %x; want that of no versions", known)
	}
	b.answer(asked, &core.ReadReply{Same: known})
	if r := b.result(); r.Code != contract.CodeOK || !r.Set.Equal(hinted) {
		t.Errorf("the result is %+v", r)
	}
}
