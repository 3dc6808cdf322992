package antientropy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// scatter writes keys so that each two nodes differ in each way: only one has a key, one has an
// older set, and both have concurrent sets.
func scatter(c *cluster, keys int) {
	for i := range keys {
		key := fmt.Sprint("key-", i)
		switch i % 4 {
		case 0:
			c.putAll(key, "same")
		case 1:
			c.put(i%len(c.nodes), key, "alone")
		case 2:
			c.putAll(key, "old")
			c.put(i%len(c.nodes), key, "newer here")
		case 3:
			for n := range c.nodes {
				c.put(n, key, fmt.Sprint("concurrent at ", n))
			}
		}
	}
}

func TestOwnersBecomeEqual(t *testing.T) {
	for name, shards := range map[string][]int{
		"equal shard counts":     {2, 2, 2},
		"different shard counts": {1, 3, 4},
		"two nodes":              {5, 2},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 32, len(shards), shards...)
			scatter(c, 400)
			c.run(interval + time.Second)
			c.requireEqual(400)
			if got := c.counts(); got.Repaired == 0 || got.Differing == 0 || got.Exchanges == 0 || got.Wrong != 0 || got.Building != 0 {
				t.Errorf("counts %+v", got)
			}
		})
	}
}

// Owners with equal replicas exchange only root hashes: one request and one answer for each pair of
// shards.
func TestEqualOwnersCompareOnlyRoots(t *testing.T) {
	c := newCluster(t, 32, 3, 2, 2, 2)
	scatter(c, 100)
	c.run(2 * interval)
	repaired := c.counts().Repaired
	messages := map[string]int{}
	c.onSend = func(e *core.Envelope) { messages[fmt.Sprintf("%T", e.Msg)]++ }
	c.run(interval)
	asks := messages["*core.TreeCompare"]
	if low, high := 3*2, 2*3*2*2; asks < low || asks > high || len(messages) != 2 || messages["*core.TreeDiffer"] != asks {
		t.Errorf("messages %v; want %d to %d comparisons with their answers, and no others", messages, low, high)
	}
	if got := c.counts().Repaired; got != repaired {
		t.Errorf("%d keys were repaired, though all owners were equal", got-repaired)
	}
}

func TestOnlyDifferencesAreExchanged(t *testing.T) {
	c := newCluster(t, 32, 2, 1, 1)
	for i := range 1000 {
		c.putAll(fmt.Sprint("key-", i), "same")
	}
	c.put(0, "key-7", "newer")
	c.put(1, "only at n2", "x")
	keys := map[string]int{}
	c.onSend = func(e *core.Envelope) {
		switch m := e.Msg.(type) {
		case *core.Apply:
			keys["apply "+m.Key.String()]++
		case *core.Read:
			keys["read "+m.Key.String()]++
		}
	}
	c.run(3 * interval)
	c.requireEqual(1001)
	for request, n := range keys {
		if n > 1 || request != "read key-7" && request != "apply key-7" && request != "read only at n2" && request != "apply only at n2" {
			t.Errorf("%s: sent %d times", request, n)
		}
	}
	if got := c.counts(); got.Repaired != 2 || got.Differing > 2 {
		t.Errorf("counts %+v; want 2 repaired keys in at most 2 partitions", got)
	}
}

// A node can learn the layout of another datacentre before it learns of the members there.
func TestAllPartitionsAreComparedWithAnotherDatacentre(t *testing.T) {
	const partitions = 16
	layouts := func(n id.Node) core.LayoutState {
		l, err := ring.Form(partitions, 1, []ring.Member{{ID: n, Weight: 1}})
		if err != nil {
			t.Fatal(err)
		}
		return core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	}
	a := New(Config{Self: "a", Shards: 1, Interval: interval}, nil, new(admission.SlotPool))
	a.view = &core.View{Self: "a", HomeID: "east", Layouts: layouts("a"), OtherDatacentres: []core.Datacentre{{ID: "west", Layouts: layouts("b")}}}
	a.planPeers(core.Now{})
	if got := a.peerOf("b").partitions; len(got) != partitions {
		t.Errorf("the node compares the partitions %v with the other datacentre, want all %d", got, partitions)
	}
}

// For each partition one node of a pair starts the exchange, and both do this for about half.
func TestPairsShareTheWork(t *testing.T) {
	a, b := New(Config{Self: "a"}, nil, new(admission.SlotPool)), New(Config{Self: "b"}, nil, new(admission.SlotPool))
	started := 0
	for p := range ring.Partition(1024) {
		if a.initiates("b", p) == b.initiates("a", p) {
			t.Fatalf("partition %d: both nodes start the exchange, or none", p)
		}
		if a.initiates("b", p) {
			started++
		}
	}
	if started < 450 || started > 574 {
		t.Errorf("one node starts the exchange for %d of 1024 partitions", started)
	}
	for shard := range 8 {
		started := 0
		for p := shard; p < 1024; p += 8 {
			if a.initiates("b", ring.Partition(p)) {
				started++
			}
		}
		if started < 32 || started > 96 {
			t.Errorf("shard %d: one node starts the exchange for %d of 128 partitions", shard, started)
		}
	}
}

func TestWipedNodeIsRestored(t *testing.T) {
	c := newCluster(t, 16, 3, 2, 2, 2)
	scatter(c, 600)
	c.run(2 * interval)
	c.nodes[1].store = memory.New()
	c.start(c.nodes[1], 2)
	c.run(2 * interval)
	c.requireEqual(600)
}

func TestDirtyPartitionsGoFirst(t *testing.T) {
	c := newCluster(t, 32, 3, 2, 2, 2)
	c.run(2 * interval) // all pairs are compared
	key := "key-1"
	p := c.layout.Partition([]byte(key))
	c.put(0, key, "value")
	c.shardOf(c.nodes[0], []byte(key)).MarkDirty(p)
	c.run(time.Second)
	c.requireEqual(1)
	if s := c.shardOf(c.nodes[0], []byte(key)); len(s.dirty) != 0 {
		t.Errorf("still dirty: %+v", s.dirty[0])
	}
}

func TestPartitionMarkedDuringItsExchangeIsComparedAgain(t *testing.T) {
	c := newCluster(t, 32, 2, 1, 1)
	c.run(interval + time.Second)
	compared := 0
	s := c.nodes[0].shards[0]
	p := c.layout.Partition([]byte("key-1"))
	c.onSend = func(e *core.Envelope) {
		if m, ok := e.Msg.(*core.TreeCompare); ok && m.Level == 0 && e.From == "n1" {
			if compared++; compared == 1 {
				s.MarkDirty(p)
			}
		}
	}
	s.MarkDirty(p)
	c.run(5 * time.Second)
	if compared != 2 || len(s.dirty) != 0 {
		t.Errorf("compared %d times, dirty %v; want 2 times, and none dirty", compared, s.dirty)
	}
}

// A partition stays dirty until it was compared with all owners.
func TestDirtyPartitionsWaitForTheirOwners(t *testing.T) {
	c := newCluster(t, 32, 3, 2, 2, 2)
	c.dead["n3"] = true
	c.setViews()
	key := "key-1"
	p := c.layout.Partition([]byte(key))
	s := c.shardOf(c.nodes[0], []byte(key))
	c.put(0, key, "value")
	s.MarkDirty(p)
	s.MarkDirty(p)
	s.MarkDirty(p + 1) // of another shard
	c.run(time.Second)
	if len(s.dirty) != 1 || !slices.Equal(s.dirty[0].owners, []id.Node{"n3"}) {
		t.Fatalf("dirty: %+v; want one that waits for n3", s.dirty)
	}
	if !c.get(2, key).IsEmpty() {
		t.Error("a dead node got the key")
	}
	c.dead["n3"] = false
	c.setViews()
	c.run(5 * time.Second)
	c.requireEqual(1)
	if len(s.dirty) != 0 {
		t.Error("still dirty")
	}
}

func TestLostMessagesAreRepeated(t *testing.T) {
	c := newCluster(t, 16, 3, 2, 3, 2)
	scatter(c, 200)
	n := 0
	c.drop = func(*core.Envelope) bool { n++; return n%4 == 0 }
	c.run(10 * interval)
	c.drop = nil
	c.run(2 * interval)
	c.requireEqual(200)
}

func TestDuplicateMessagesChangeNothing(t *testing.T) {
	c := newCluster(t, 16, 3, 2, 2, 2)
	scatter(c, 200)
	var late []core.Envelope
	c.onSend = func(e *core.Envelope) { late = append(late, *e) }
	c.run(2 * interval)
	c.onSend = nil
	for _, e := range late {
		e.Deadline = c.Now + time.Second
		c.Queue = append(c.Queue, e)
	}
	c.run(2 * interval)
	c.requireEqual(200)
}

// An exchange ends when a request cannot be sent. The next one compares only the partitions that
// remain.
func TestNextExchangeComparesTheRest(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	scatter(c, 300)
	applies := 0
	c.failSends = true
	c.drop = func(e *core.Envelope) bool {
		if _, ok := e.Msg.(*core.Apply); ok && e.From == "n1" {
			applies++
		}
		return applies == 20
	}
	checked := false
	s := c.nodes[0].shards[0]
	c.run(interval)
	var left []ring.Partition
	for _, p := range s.peers {
		left = append(left, p.remaining...)
	}
	if len(left) == 0 || len(left) == len(s.peers[0].partitions) {
		t.Fatalf("%d of %d partitions remain; want some", len(left), len(s.peers[0].partitions))
	}
	if got := s.Progress(); got.Since != 0 || got.Compared != got.Pairs-len(left) {
		t.Errorf("progress %+v; want %d partitions to remain", got, len(left))
	}
	applies = 100
	c.onSend = func(e *core.Envelope) {
		if m, ok := e.Msg.(*core.TreeCompare); ok && e.From == "n1" && m.Level == 0 && !checked {
			checked = true
			if len(m.Nodes) != len(left) {
				t.Errorf("%d roots are compared; want the %d that remained", len(m.Nodes), len(left))
			}
		}
	}
	c.run(2 * interval)
	c.requireEqual(300)
	if got := s.Progress(); got.Since == 0 || got.Compared != got.Pairs {
		t.Errorf("progress %+v; want all partitions compared", got)
	}
}

// A node without an interval answers its peers and starts no exchange.
func TestDisabledNodeOnlyAnswers(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	s := c.nodes[0].shards[0]
	s.config.Interval = 0
	c.setViews()
	scatter(c, 200)
	asked := map[id.Node]int{}
	c.onSend = func(e *core.Envelope) {
		if !e.Reply {
			asked[e.From]++
		}
	}
	s.MarkDirty(3)
	c.run(2 * interval)
	if asked["n1"] > 0 || asked["n2"] == 0 {
		t.Errorf("requests by sender: %v; want some of n2 only", asked)
	}
}

// During a layout change, the owners that take reads compare. A new stamp ends the current exchange.
func TestLayoutChange(t *testing.T) {
	c := newCluster(t, 16, 3, 1, 1, 1)
	members := slices.Clone(c.layout.Members())
	next, err := c.layout.Plan(2, append(members, ring.Member{ID: "n4", Weight: 1}), 3)
	if err != nil {
		t.Fatal(err)
	}
	h := &host{id: "n4", store: memory.New()}
	c.nodes = append(c.nodes, h)
	c.live, c.phase = []*ring.Layout{c.layout, next}, core.PhaseCopy
	c.start(h, 1)
	c.setViews()
	for i := range 300 {
		c.put(i%3, fmt.Sprint("key-", i), "x")
	}
	c.run(2 * interval)
	c.requireEqual(300)
	if n := h.store.Stats().Keys; n != 0 {
		t.Errorf("a new owner got %d keys in phase copying; handoff copies them", n)
	}
	c.phase, c.layout = core.PhaseMoved, next
	c.setViews()
	c.run(2 * interval)
	c.requireEqual(300)
}

// A peer with a newer stamp refuses the request. The exchange ends, and Control gets the stamp.
func TestStaleStampEndsTheExchange(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	s := c.nodes[0].shards[0]
	c.Now += interval
	s.Tick(c.Time(), &s.out)
	if len(s.out.Sends) != 1 || s.exchange == nil {
		t.Fatalf("%d requests are sent; want 1", len(s.out.Sends))
	}
	ask := s.out.Sends[0]
	s.out.Reset()
	ahead := core.Stamp{Layout: ring.Name{Number: 9}}
	s.Deliver(c.Time(), &core.Envelope{From: ask.To, Req: ask.Req, Reply: true, Stamp: ahead, Msg: &core.Refused{Why: core.RefusedStale}}, &s.out)
	if s.exchange != nil || len(s.out.Reports) != 1 || s.out.Reports[0].Ahead != ahead {
		t.Errorf("exchange %v, reports %+v; want none, and one with the newer stamp", s.exchange, s.out.Reports)
	}
	if at, ok := s.Next(); !ok || at > c.Now+retryPause {
		t.Errorf("the next exchange is due at %v; want one within %v", at, retryPause)
	}
}

// TestListForFormerOwnerIsDurable checks that a node which does not own the partition gets the
// list of keys when they are durable. It removes its own copies then. It may know that from a newer layout.
func TestListForFormerOwnerIsDurable(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	c.put(0, "key-1", "x")
	s := c.nodes[0].shards[0]
	newer := core.Stamp{Layout: ring.Name{Number: 9}}
	for _, tt := range []struct {
		from  id.Node
		stamp core.Stamp
		held  int
	}{{"n1", core.Stamp{}, 0}, {"former", core.Stamp{}, 1}, {"n1", newer, 1}} {
		from, held := tt.from, tt.held
		s.out.Reset()
		s.Serve(c.Time(), &core.Envelope{From: from, Stamp: tt.stamp, Partition: c.layout.Partition([]byte("key-1")), Msg: &core.BucketAsk{Leaves: []uint32{0}}}, &s.out)
		if len(s.out.SendsHeld) != held || len(s.out.Sends) != 1-held {
			t.Errorf("%s gets %d answers at once and %d when the batch is durable", from, len(s.out.Sends), len(s.out.SendsHeld))
		}
	}
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	c.put(0, "key-1", "x")
	p := c.layout.Partition([]byte("key-1"))
	s := c.nodes[1].shards[0]
	for name, m := range map[string]core.Message{
		"unknown level":        &core.TreeCompare{Level: 3, Nodes: []uint32{0}, Hashes: make([]core.TreeHash, 1)},
		"unknown node":         &core.TreeCompare{Level: 1, Nodes: []uint32{32}, Hashes: make([]core.TreeHash, 1)},
		"too few hashes":       &core.TreeCompare{Level: 1, Nodes: []uint32{1, 2}, Hashes: make([]core.TreeHash, 1)},
		"nodes not ascending":  &core.TreeCompare{Level: 0, Nodes: []uint32{2, 2}, Hashes: make([]core.TreeHash, 2)},
		"no leaves":            &core.BucketAsk{},
		"leaves not ascending": &core.BucketAsk{Leaves: []uint32{2, 1}},
		"unknown leaf":         &core.BucketAsk{Leaves: []uint32{1024}},
	} {
		s.out.Reset()
		s.Serve(c.Time(), &core.Envelope{From: "n1", Partition: p, Msg: m}, &s.out)
		if len(s.out.Sends) != 1 || len(s.out.Writes) != 0 {
			t.Fatalf("%s: %+v", name, s.out)
		}
		if r, ok := s.out.Sends[0].Msg.(*core.Refused); !ok || r.Why != core.RefusedInvalid {
			t.Errorf("%s is answered by %T", name, s.out.Sends[0].Msg)
		}
	}
	s.out.Reset()
	s.Serve(c.Time(), &core.Envelope{From: "n1", Partition: 99, Msg: &core.BucketAsk{Leaves: []uint32{1}}}, &s.out)
	if _, ok := s.out.Sends[0].Msg.(*core.Refused); !ok {
		t.Errorf("unknown partition: answered by %T; want a refusal", s.out.Sends[0].Msg)
	}
	s.out.Reset()
	ask := &core.BucketAsk{Leaves: []uint32{0, 1}, After: newKey("key of another partition")}
	s.Serve(c.Time(), &core.Envelope{From: "n1", Partition: p, Msg: ask}, &s.out)
	if _, ok := s.out.Sends[0].Msg.(*core.BucketReply); !ok {
		t.Errorf("list after a key of another partition: answered by %T", s.out.Sends[0].Msg)
	}
}

func TestInvalidKeyListEndsTheExchange(t *testing.T) {
	for name, change := range map[string]func(m *core.BucketReply){
		"key of another partition": func(m *core.BucketReply) { m.Keys = []core.KeyHash{{Key: newKey("key-2")}} },
		"duplicate key":            func(m *core.BucketReply) { m.Keys = append(m.Keys, m.Keys...) },
		"more keys after none":     func(m *core.BucketReply) { m.Keys, m.More = nil, true },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 16, 2, 1, 1)
			c.put(0, "key-1", "x")
			c.put(1, "key-1", "y")
			reads := 0
			c.onSend = func(e *core.Envelope) {
				switch m := e.Msg.(type) {
				case *core.BucketReply:
					change(m)
				case *core.Read:
					reads++
				}
			}
			c.run(interval)
			if reads > 0 || c.counts().Repaired > 0 {
				t.Errorf("%d keys were read after an invalid list", reads)
			}
		})
	}
}

// Two versions with the same dot and different data cannot be merged. Other keys are repaired.
func TestConflictDoesNotBlockOtherKeys(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	for n, value := range []string{"one", "other"} {
		set, _ := version.Siblings{}.Put(version.Clock{}, actor("x"), version.Write{Data: []byte(value)})
		more, _ := set.Put(version.Clock{}, actor(nodeName(n)), version.Write{Data: []byte("more")})
		c.apply(n, "key-1", more)
	}
	for i := 2; i < 100; i++ {
		c.put(i%2, fmt.Sprint("key-", i), "x")
	}
	c.run(2 * interval)
	for i := 2; i < 100; i++ {
		key := fmt.Sprint("key-", i)
		if !c.get(0, key).Equal(c.get(1, key)) {
			t.Fatalf("%s differs", key)
		}
	}
	conflicts := uint64(0)
	for _, h := range c.nodes {
		conflicts += h.shards[0].replica.Alarms().Conflicts
	}
	if conflicts == 0 {
		t.Error("the conflict was not counted")
	}
}

func TestExchangeKeepsTheRateOfItsSlot(t *testing.T) {
	c := newCluster(t, 1, 2, 1, 1)
	for i := range 1000 {
		c.put(0, fmt.Sprint("key-", i), "x")
	}
	c.run(time.Second) // until the trees are built
	began, keys := c.Now, 0
	var last time.Duration
	c.onSend = func(e *core.Envelope) {
		switch e.Msg.(type) {
		case *core.Apply, *core.Read:
			keys++
			last = c.Now
		}
	}
	s := c.nodes[0].shards[0]
	s.MarkDirty(0)
	c.run(10 * time.Second)
	if keys != 1000 {
		t.Fatalf("%d keys were exchanged", keys)
	}
	minimum := time.Duration(keys) * admission.MessageCost * time.Second / slotRate
	const ahead = 50 * time.Millisecond // a slot may exceed its rate for a few milliseconds
	if took := last - began; took < minimum-ahead {
		t.Errorf("%d keys were exchanged in %v; the rate allows %v", keys, took, minimum)
	}
}

// A long exchange with one peer ends when another peer is due.
func TestLongExchangeYields(t *testing.T) {
	c := newCluster(t, 1, 3, 1, 1, 1)
	c.run(2 * interval)
	s := c.nodes[0].shards[0]
	const keys = 2000
	large := make([]byte, 2*int(yieldAfter/time.Second)*slotRate/keys) // together they take twice yieldAfter
	set, _ := version.Siblings{}.Put(version.Clock{}, actor("x"), version.Write{Data: large})
	for i := range keys {
		c.apply(0, fmt.Sprint("key-", i), set)
		c.apply(2, fmt.Sprint("key-", i), set)
	}
	c.put(2, "only at n3", "x")
	s.MarkDirty(0)
	c.run(yieldAfter + 5*time.Second)
	if c.get(0, "only at n3").IsEmpty() {
		t.Error("n3 was not compared")
	}
	c.run(2 * interval)
	c.requireEqual(keys + 1)
}

// At a low rate the search of a partition takes longer than yieldAfter, and another exchange is always due.
func TestSlowSearchesDoNotEndEachOther(t *testing.T) {
	const keysOfEach = 8
	c := newCluster(t, 1, 3, 1, 1, 1)
	c.run(2 * interval)
	for n, h := range c.nodes {
		h.shards[0].pool.Limit(c.Now, slots, admission.MessageCost/4)
		for i := range keysOfEach {
			c.put(n, fmt.Sprint("key-", n, i), "x")
		}
	}
	c.run(20 * interval)
	c.requireEqual(3 * keysOfEach)
}

func TestEachPairIsComparedWithinTheInterval(t *testing.T) {
	c := newCluster(t, 32, 3, 2, 2, 2)
	c.run(interval + time.Second)
	for range 20 {
		c.run(interval / 4)
		for _, h := range c.nodes {
			for _, s := range h.shards {
				if r := s.Progress(); r.Since == 0 || time.Hour+c.Now-r.Since > interval+time.Second {
					t.Fatalf("%v at %v: %+v", h.id, c.Now, r)
				}
			}
		}
	}
}

func TestNothingIsDueWithoutALayout(t *testing.T) {
	r := replica.New(replica.Config{Self: "n1", Start: 1, Shard: 0, Shards: 1}, coretest.NewStore())
	a := New(Config{Self: "n1", Shard: 0, Shards: 1, Interval: interval, Seed: 1}, r, new(admission.SlotPool))
	if at, ok := a.Next(); ok {
		t.Errorf("due at %v", at)
	}
	a.MarkDirty(0)
	var out core.Out
	a.Tick(core.Now{Mono: time.Hour}, &out)
	if len(out.Sends) > 0 || len(a.dirty) > 0 {
		t.Error("it does something before it has a layout")
	}
}
