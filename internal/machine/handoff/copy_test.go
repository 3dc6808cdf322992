package handoff

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// kilobyte returns a set with a value of 1 KiB. Each number gives another version.
func kilobyte(i int) version.Siblings {
	a := version.Actor{Node: "a", Epoch: version.Epoch{Start: 9, Seq: uint64(i + 1)}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{ID: version.WriteID{1}, Data: make([]byte, 1<<10)})
	return set
}

// TestLayoutChangeMovesEachKeyOnce checks the cost of a layout change while clients write: the
// new owner gets little more than one copy, from two old owners and from the one that it
// replaces.
func TestLayoutChangeMovesEachKeyOnce(t *testing.T) {
	const keys = 3000
	old, next := layouts(t)
	c := newCluster(t, "a", "b", "c", "d")
	c.view(core.PhaseDone, "", old)
	key := func(i int) []byte { return fmt.Appendf(nil, "key-%d", i) }
	for i := range keys {
		c.apply(key(i), kilobyte(i), "a", "b", "c")
	}
	writes := 0
	c.OnDeliver = func(e *core.Envelope) {
		switch e.Msg.(type) {
		case *core.PullReply, *core.BucketReply:
			for range 3 {
				i := writes * 7 % keys
				writes++
				for _, n := range c.nodes["d"].liveOwners(old.Partition(key(i))) {
					if b := c.nodes[n]; int(n[0])%4 != writes%4 { // each write misses one node
						b.replica.Apply(newKey(key(i)), kilobyte(keys+writes), &b.out)
					}
				}
			}
		}
	}
	c.view(core.PhaseCopy, "", old, next)
	c.run()
	if r := c.nodes["d"].last(); r.Synced != next.Name() {
		t.Fatalf("d has not copied its partitions: %+v", r)
	}
	oneCopy := 0
	for i := range keys {
		if !next.Owns("d", next.Partition(key(i))) {
			continue
		}
		set := c.read("d", key(i))
		oneCopy += len(key(i)) + set.Size()
		if !set.Covers(kilobyte(i)) {
			t.Errorf("d does not have %s", key(i))
		}
	}
	check := func(when string) {
		got := float64(c.bytes["d"]) / float64(oneCopy)
		t.Logf("%s, with %d writes, d has received %.2f copies", when, writes, got)
		if oneCopy < keys<<9 || got > 1.2 {
			t.Errorf("%s d has received %.2f copies of %d bytes", when, got, oneCopy)
		}
	}
	check("when it has copied its partitions")
	c.view(core.PhaseDone, "", next)
	c.run()
	check("when the others have removed their keys")
	moved := uint64(0) // includes writes that other owners have missed
	for _, n := range c.names {
		moved += c.nodes[n].last().Moved
	}
	if share := float64(moved) / float64(oneCopy); share < 0.9 || share > 1.5 {
		t.Errorf("the nodes report that they have moved %.2f copies", share)
	}
	for _, n := range c.names {
		if r := c.nodes[n].last(); r.UnownedPartitions != 0 {
			t.Errorf("%s still has keys of %d partitions that it does not own", n, r.UnownedPartitions)
		}
	}
}

// TestOldOwnersSendWhatIsMissing checks that unowned keys are removed only when all owners have
// them, if most are not sent.
func TestOldOwnersSendWhatIsMissing(t *testing.T) {
	old, _ := layouts(t)
	c := newCluster(t, "a", "b", "c", "d")
	c.view(core.PhaseDone, "", old)
	keys := keysIn(old, 3, 200)
	for i, key := range keys {
		owners := []id.Node{"a", "b", "c"}
		switch i % 20 {
		case 0:
			owners = []id.Node{"a", "c"} // b has missed it
		case 1:
			c.apply(key, kilobyte(1000+i), "a") // a has a version that d does not have
		}
		c.apply(key, kilobyte(i), owners...)
	}
	large := keysIn(old, 3, 201)[200]
	set := largeSet(1 << 20)
	c.apply(large, set, "a", "b", "c")
	for i, key := range keys {
		c.apply(key, kilobyte(i), "d")
	}
	c.apply(large, set, "d")
	c.bytes = make(map[id.Node]int)
	c.run()
	if n := c.nodes["d"].store.Len(); n != 0 {
		t.Errorf("%d unowned keys remain", n)
	}
	for i, key := range keys {
		for _, n := range []id.Node{"a", "b", "c"} {
			if set := c.read(n, key); !set.Covers(kilobyte(i)) {
				t.Errorf("%s does not have %s", n, key)
			}
		}
	}
	for _, n := range []id.Node{"a", "b"} {
		if c.bytes[n] > 25<<10 {
			t.Errorf("%s has received %d bytes, and lacked 10 keys of 1 KiB", n, c.bytes[n])
		}
	}
}

// TestSourceOmitsKnownKeys checks that a source sends only what the new owner lacks, that one
// answer covers many known keys, and that it ends at Until.
func TestSourceOmitsKnownKeys(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "a")
	const keys = 5 * chunkKeys
	sorted := keysIn(old, 0, keys)
	slices.SortFunc(sorted, func(x, y []byte) int { return newKey(x).Compare(newKey(y)) })
	m := &core.Pull{Layout: next.Name()}
	for i, k := range sorted {
		b.replica.Apply(newKey(k), setOf("a", "v"), &b.out)
		if i != 700 {
			m.Known = append(m.Known, b.replica.Hash(newKey(k), setOf("a", "v"))[0])
		}
	}
	b.collect()
	b.view(core.PhaseCopy, old, next)
	ask := func() *core.PullReply {
		b.sent = nil
		b.Serve(b.now, &core.Envelope{From: "d", Msg: m}, &b.out)
		b.collect()
		return b.sent[0].Msg.(*core.PullReply)
	}
	if r := ask(); !r.Done || len(r.Items) != 1 || r.Items[0].Key.String() != string(sorted[700]) {
		t.Errorf("%d items, done %v; want the only one that is not known", len(r.Items), r.Done)
	}
	m.Until = newKey(sorted[650])
	if r := ask(); r.Done || len(r.Items) != 0 || !r.Through.Equal(m.Until) {
		t.Errorf("%d items through %q, done %v; want none through %q", len(r.Items), r.Through, r.Done, m.Until)
	}
	m.After, m.Until, m.Known = newKey(sorted[9]), kvstore.Key{}, m.Known[:1]
	if r := ask(); r.Done || len(r.Items) != chunkKeys || !r.Through.Equal(newKey(sorted[9+chunkKeys])) {
		t.Errorf("%d items through %q, done %v; want a full chunk", len(r.Items), r.Through, r.Done)
	}
}

// TestKnownKeysAreDurable checks that a request which names keys of this node waits until they
// are durable. The source does not send them, and a crash must not lose them.
func TestKnownKeysAreDurable(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	p := gained(t, next)
	b.view(core.PhaseCopy, old, next)
	b.answerChunks(func(e core.Envelope) core.Message {
		if e.Partition == p {
			return &core.Refused{Why: core.RefusedBehind} // so that the next Tick asks for the first chunk again
		}
		return emptyChunk(e)
	})
	b.replica.Apply(newKey(keysIn(old, p, 1)[0]), setOf("a", "v"), &b.out)
	b.now.Mono += retryPause
	b.Tick(b.now, &b.out)
	if len(b.out.Sends) > 0 || len(b.out.SendsHeld) != 1 || len(b.out.SendsHeld[0].Msg.(*core.Pull).Known) != 1 {
		t.Errorf("sent at once: %+v; after the batch: %+v", b.out.Sends, b.out.SendsHeld)
	}
}

// TestPullSkipsRemovedOwners checks that a new owner does not wait for old owners that are
// removed before or during the layout change, and that it needs all others.
func TestPullSkipsRemovedOwners(t *testing.T) {
	old, next := layouts(t)
	for _, tt := range []struct {
		before, after []id.Node // members, without d
		answer        []id.Node
		synced        bool
	}{
		{[]id.Node{"a", "b", "c"}, []id.Node{"a", "b", "c"}, []id.Node{"a"}, false},
		{[]id.Node{"a", "b", "c"}, []id.Node{"a", "b"}, []id.Node{"a"}, false},
		{[]id.Node{"a", "b", "c"}, []id.Node{"a"}, []id.Node{"a"}, true},
		{[]id.Node{"a"}, []id.Node{"a"}, []id.Node{"a"}, true},
		{[]id.Node{"a", "b", "c"}, nil, nil, true},
		{nil, nil, nil, true},
	} {
		b := newBench(t, "d")
		view := func(members []id.Node) {
			v := &core.View{Self: "d", Cluster: 1, Layouts: core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseCopy}}
			for _, n := range []id.Node{"a", "b", "c"} {
				if slices.Contains(members, n) {
					v.Peers = append(v.Peers, core.Peer{ID: n, Status: core.Alive})
				} else {
					v.Gone = append(v.Gone, n)
				}
			}
			b.SetView(b.now, v, &b.out)
			b.collect()
		}
		run := func() {
			for range 500 {
				b.answerAll(func(e core.Envelope) core.Message {
					if !slices.Contains(tt.answer, e.To) {
						return nil
					}
					return &core.PullReply{Done: true}
				})
				b.tick(time.Second)
			}
		}
		view(tt.before)
		run()
		view(tt.after)
		run()
		if r := b.last(); (r.Synced == next.Name()) != tt.synced {
			t.Errorf("%v, then %v, of which %v answer: synced %v; want %v", tt.before, tt.after, tt.answer, !tt.synced, tt.synced)
		}
	}
}

// TestUnknownMembersAreNotRemoved checks that a node which has just joined, and does not know
// all members yet, copies from all of them.
func TestUnknownMembersAreNotRemoved(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	if r := b.last(); r.PullsLeft == 0 || !r.Synced.IsZero() {
		t.Errorf("%+v; want pulls from members that are not in the view", r)
	}
}

// readGapStay plays the scenario read-gap-stay: the number of copies changes from 5 to 3, and a
// write is on three old owners. Two of the next owners have missed it, and a read of these two
// must not. It returns what went wrong, if anything.
func readGapStay(t *testing.T) string {
	t.Helper()
	all := members("a", "b", "c", "d", "e")
	first, err := ring.Form(8, 5, all)
	if err != nil {
		t.Fatal(err)
	}
	old, err := first.WithQuorums(ring.Majority(5))
	if err != nil {
		t.Fatal(err)
	}
	next, err := old.Plan(2, all, 3)
	if err != nil {
		t.Fatal(err)
	}
	if next, err = next.WithQuorums(ring.Majority(3)); err != nil {
		t.Fatal(err)
	}
	p := ring.Partition(3)
	key := keysIn(old, p, 1)[0]
	missed := next.Owners(p)[:2]
	c := newCluster(t, "a", "b", "c", "d", "e")
	c.view(core.PhaseDone, "", old)
	for _, n := range old.Owners(p) {
		if !slices.Contains(missed, n) {
			c.apply(key, setOf("a", "v"), n)
		}
	}
	c.view(core.PhaseCopy, "", old, next)
	c.run()
	for _, n := range missed {
		if r := c.nodes[n].last(); r.Synced != next.Name() {
			return fmt.Sprintf("%s has not copied its partitions: %+v", n, r)
		}
		if c.read(n, key).IsEmpty() {
			return fmt.Sprintf("%s stays an owner, and does not have the acknowledged write", n)
		}
	}
	return ""
}

// TestOwnersThatStayCatchUp checks that owners copy what they have missed when N changes.
func TestOwnersThatStayCatchUp(t *testing.T) {
	if bad := readGapStay(t); bad != "" {
		t.Error(bad)
	}
}

// TestOwnersThatStayCopyNothing checks that owners copy nothing if the read and write quorums
// overlap, or if N and R stay the same.
func TestOwnersThatStayCopyNothing(t *testing.T) {
	old, next := layouts(t)
	for _, q := range []ring.Quorums{{R: 2, W: 2}, {R: 1, W: 1}} {
		weak, err := old.WithQuorums(q)
		if err != nil {
			t.Fatal(err)
		}
		after, err := next.WithQuorums(q)
		if err != nil {
			t.Fatal(err)
		}
		b := newBench(t, "a")
		b.view(core.PhaseCopy, weak, after)
		if r := b.last(); r.Pulls != 0 || r.Synced != after.Name() {
			t.Errorf("with R=%d and W=%d: %+v", q.R, q.W, r)
		}
	}
}
