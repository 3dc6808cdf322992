package handoff

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// The simulator has the scenarios of new disks that need whole nodes.
func refillScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "unfilled-source", Bug: "unfilled-source", Run: unfilledSource},
		{Name: "refill-asks-unfilled", Bug: "skip-unfilled", Run: refillAsksUnfilled},
		{Name: "refill-other-datacentre", Bug: "skip-other-site", Run: refillOtherDatacentre},
		{Name: "refill-while-growing", Bug: "skip-next-owners", Run: refillWhileGrowing},
		{Name: "refill-restart", Bug: "cursor-ahead", Run: refillRestart},
		{Name: "crash-in-ingest", Bug: "cursor-before-ingest", Run: crashInIngest},
		{Name: "tree-of-lost-ingest", Bug: "tree-before-ingest", Run: treeOfLostIngest},
		{Name: "write-beside-slice", Bug: "ingest-over-local", Run: writeBesideSlice},
		{Name: "paused-with-slice", Bug: "old-slice", Run: pausedWithSlice},
		{Name: "slice-before-layout", Bug: "slice-old-layout", Run: sliceBeforeLayout},
		{Name: "shrink-then-refill", Bug: "shrink-without-copy", Run: shrinkThenRefill},
	}
}

func TestRefillScenarios(t *testing.T) { coretest.RunScenarios(t, refillScenarios()) }

// withNewDisks makes the next views say that some nodes have disks which have joined and are not filled.
func (c *cluster) withNewDisks(nodes ...id.Node) {
	c.edit = func(v *core.View) {
		v.Joined = slices.Contains(nodes, v.Self)
		for i := range v.Peers {
			v.Peers[i].Filling = slices.Contains(nodes, v.Peers[i].ID)
		}
	}
}

// restart gives a node a new process on the same store. It needs a view.
func (c *cluster) restart(n id.Node) {
	b := c.nodes[n]
	b.replica = replica.New(replica.Config{Self: n, Start: 2, Shards: 1, MaxHintBytes: 4 << 20}, b.store)
	b.Handoff, b.sent = New(b.config, b.replica, new(admission.SlotPool)), nil
}

func onePartition(t *testing.T, replicas int, names ...id.Node) *ring.Layout {
	t.Helper()
	l, err := ring.Form(1, replicas, members(names...))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// unfilledSource: x was on the lost disk of a and on b. The new owner d must not be content with a and c.
func unfilledSource(t *testing.T) string {
	t.Helper()
	old, key := onePartition(t, 3, "a", "b", "c"), []byte("k")
	next, err := old.Replace(2, "c", members("d")[0])
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, "a", "b", "c", "d")
	c.withNewDisks("a")
	c.down = []id.Node{"b"}
	c.view(core.PhaseDone, "", old)
	c.apply(key, setOf("a", "x"), "b")
	c.view(core.PhaseCopy, "", old, next)
	if c.run(); c.nodes["d"].last().Synced == next.Name() {
		return "d has copied from a and c, and lacks x"
	}
	c.down = nil
	c.view(core.PhaseCopy, "", old, next)
	if c.run(); c.nodes["d"].last().Synced != next.Name() || c.read("d", key).IsEmpty() {
		return fmt.Sprintf("after the return of b, d has %v: %+v", c.read("d", key).Clock, c.nodes["d"].last())
	}
	return ""
}

// refillAsksUnfilled: the lost disk of a and the unfilled b have acknowledged x. The new disk of a must ask b too.
func refillAsksUnfilled(t *testing.T) string {
	t.Helper()
	l, key := onePartition(t, 3, "a", "b", "c"), []byte("k")
	c := newCluster(t, "a", "b", "c")
	c.withNewDisks("a", "b")
	c.view(core.PhaseDone, "", l)
	c.nodes["b"].sent = nil // b stays unfilled until its request times out
	c.apply(key, setOf("a", "x"), "b")
	c.runFor(time.Second)
	if f := c.nodes["a"].last().Fill; f.IsFilling() || f.Incomplete != 1 || c.read("a", key).IsEmpty() {
		return fmt.Sprintf("a has %v: %+v", c.read("a", key).Clock, f)
	}
	return ""
}

// refillOtherDatacentre: all owners in a datacentre have new disks, and only the other datacentre has x.
func refillOtherDatacentre(t *testing.T) string {
	t.Helper()
	here, there, key := onePartition(t, 2, "a", "b"), onePartition(t, 2, "u", "v"), []byte("k")
	c := newCluster(t, "a", "b", "u", "v")
	c.withNewDisks("a", "b")
	newDisks := c.edit
	c.edit = func(v *core.View) {
		newDisks(v)
		v.Unadmitted = here.Has(v.Self) // no voter is left to admit them
		for i := range v.Peers {
			if there.Has(v.Peers[i].ID) {
				v.Peers[i].HomeID = "us"
			}
		}
		stable := func(l *ring.Layout) core.LayoutState {
			return core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
		}
		v.OtherDatacentres = []core.Datacentre{core.NewDatacentre("us", stable(there))}
		if there.Has(v.Self) {
			v.HomeID, v.Layouts, v.OtherDatacentres = "us", stable(there), []core.Datacentre{core.NewDatacentre("", stable(here))}
		}
	}
	c.view(core.PhaseDone, "", here)
	c.apply(key, setOf("a", "x"), "u", "v")
	c.run()
	for _, n := range []id.Node{"a", "b"} {
		if f := c.nodes[n].last().Fill; f.IsFilling() || c.read(n, key).IsEmpty() {
			return fmt.Sprintf("%s has %v: %+v", n, c.read(n, key).Clock, f)
		}
	}
	return ""
}

// growingWithNewDisk returns a cluster that grows from a alone to a, b and c. The lost disk of a and b have acknowledged
// the key k. The node b is down.
func growingWithNewDisk(t *testing.T) (c *cluster, old, next *ring.Layout) {
	t.Helper()
	old = onePartition(t, 3, "a")
	next, err := old.Plan(2, members("a", "b", "c"), 3)
	if err != nil {
		t.Fatal(err)
	}
	c = newCluster(t, "a", "b", "c")
	c.withNewDisks("a")
	c.down = []id.Node{"b"}
	c.view(core.PhaseCopy, "", old, next)
	c.apply([]byte("k"), setOf("a", "x"), "b")
	c.runFor(2 * oldVotesTime)
	return c, old, next
}

// refillWhileGrowing: the old layout has no other owner, so the new disk of a must copy x from an owner in the next one.
// Otherwise a and c answer reads without x when the change is over.
func refillWhileGrowing(t *testing.T) string {
	t.Helper()
	c, old, next := growingWithNewDisk(t)
	a := c.nodes["a"]
	if a.replica.IsFilled(0) {
		return "a is filled without x while b is down"
	}
	c.down = nil
	c.view(core.PhaseCopy, "", old, next)
	if c.runFor(time.Minute); !a.replica.IsFilled(0) || c.read("a", []byte("k")).IsEmpty() {
		return fmt.Sprintf("after the return of b, a has %v: %+v", c.read("a", []byte("k")).Clock, a.last().Fill)
	}
	return ""
}

// TestRefillAfterCancelledChange checks that a new disk does not wait for the owners in a layout that is no longer live.
func TestRefillAfterCancelledChange(t *testing.T) {
	c, old, _ := growingWithNewDisk(t)
	c.view(core.PhaseDone, "", old)
	if c.runFor(time.Minute); !c.nodes["a"].replica.IsFilled(0) {
		t.Errorf("a is not filled: %+v", c.nodes["a"].last().Fill)
	}
}

// refillRestart: the new disk of a restarts after each of its requests, and its sources in turn are down. It goes on
// where it was, and ends with all keys.
func refillRestart(t *testing.T) string {
	t.Helper()
	l := onePartition(t, 3, "a", "b", "c")
	keys, value := keysIn(l, 0, 40), strings.Repeat("x", chunkBytes/8)
	c := newCluster(t, "a", "b", "c")
	c.withNewDisks("a")
	c.view(core.PhaseDone, "", l)
	for _, key := range keys {
		c.apply(key, setOf("a", value), "b", "c")
	}
	a, fromStart, chunks := c.nodes["a"], 0, 0
	c.OnDeliver = func(e *core.Envelope) {
		if pull, ok := e.Msg.(*core.Pull); ok && !pull.Hints {
			if chunks++; pull.After.IsZero() {
				fromStart++
			}
		}
	}
	for restarts := 0; !a.replica.IsFilled(0); restarts++ {
		if restarts > 100 {
			return fmt.Sprintf("a has only %d keys after %d restarts", a.countKeys(), restarts)
		}
		for before := chunks; chunks == before && c.deliver(); {
		}
		c.deliver()
		c.restart("a")
		c.down = [][]id.Node{nil, {"b"}, nil, {"c"}}[restarts%4]
		c.view(core.PhaseDone, "", l)
	}
	if a.countKeys() != len(keys) || c.bytes["a"] > 2*len(keys)*len(value) || fromStart > 4 {
		return fmt.Sprintf("a has %d of %d keys; it has got %d bytes, and began %d times at the first key", a.countKeys(), len(keys), c.bytes["a"], fromStart)
	}
	return ""
}

// shrinkThenRefill: a and b have x. Then b leaves, so that N and W are 2, and one source is enough for a new disk.
func shrinkThenRefill(t *testing.T) string {
	t.Helper()
	old, key := onePartition(t, 3, "a", "b", "c"), []byte("k")
	next, err := old.Plan(2, members("a", "c"), 3)
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, "a", "b", "c")
	c.view(core.PhaseDone, "", old)
	c.apply(key, setOf("a", "x"), "a", "b")
	c.view(core.PhaseCopy, "b", old, next)
	c.run()
	c.nodes["a"], c.down = newBench(t, "a"), []id.Node{"b"}
	c.withNewDisks("a")
	c.view(core.PhaseDone, "b", next)
	if c.runFor(2 * oldVotesTime); !c.nodes["a"].replica.IsFilled(0) || c.read("a", key).IsEmpty() {
		return fmt.Sprintf("the new disk of a has %v: %+v", c.read("a", key).Clock, c.nodes["a"].last().Fill)
	}
	return ""
}

// TestRefillEstimatesTheRest checks the progress that operators see.
func TestRefillEstimatesTheRest(t *testing.T) {
	l := onePartition(t, 3, "a", "b", "c")
	c := newCluster(t, "a", "b", "c")
	c.withNewDisks("a")
	c.view(core.PhaseDone, "", l)
	const keys, size = 1000, 1 << 10
	for _, key := range keysIn(l, 0, keys) {
		c.apply(key, setOf("a", strings.Repeat("x", size)), "b", "c")
	}
	a := c.nodes["a"]
	for a.countKeys() < keys/3 && c.deliver() {
	}
	a.tick(reportInterval)
	if f := a.last().Fill; f.Left != 1 || f.Bytes > keys*size/2 || f.Bytes+f.BytesLeft < keys*size*8/10 || f.Bytes+f.BytesLeft > keys*size*13/10 {
		t.Errorf("after a third of %d bytes: %+v", keys*size, f)
	}
	c.run()
	if f := a.last().Fill; f != (core.Fill{Partitions: 1, Bytes: f.Bytes}) || f.Bytes < keys*size {
		t.Errorf("at the end: %+v", f)
	}
}

// TestEqualSourceIsNotRead checks that the second source costs one request if it has the same keys as the first one.
func TestEqualSourceIsNotRead(t *testing.T) {
	l := onePartition(t, 3, "a", "b", "c")
	c := newCluster(t, "a", "b", "c")
	c.withNewDisks("a")
	c.view(core.PhaseDone, "", l)
	keys := keysIn(l, 0, 20*chunkKeys)
	for _, key := range keys {
		c.apply(key, setOf("a", "x"), "b", "c")
	}
	c.run()
	if a := c.nodes["a"]; !a.replica.IsFilled(0) || a.countKeys() != len(keys) || c.bytes["b"]+c.bytes["c"] > 8*chunkKeys {
		t.Errorf("a has %d of %d keys, and has sent %d bytes of hashes", a.countKeys(), len(keys), c.bytes["b"]+c.bytes["c"])
	}
}

// The records would take the space that a node in a full cluster needs for its data.
func TestRefillInMemoryStoresNoProgress(t *testing.T) {
	l := onePartition(t, 3, "a", "b", "c")
	for _, inMemory := range []bool{false, true} {
		c := newCluster(t, "a", "b", "c")
		a := c.nodes["a"]
		a.Handoff = New(Config{Self: "a", Shards: 1, R: 2, W: 2, Seed: 1, InMemory: inMemory}, a.replica, new(admission.SlotPool))
		c.withNewDisks("a")
		c.view(core.PhaseDone, "", l)
		c.run()
		record, _ := a.store.Get(kvstore.PullKey(0))
		if !a.replica.IsFilled(0) || (record == nil) != inMemory {
			t.Errorf("in memory: %t; filled: %t; the record is %q", inMemory, a.replica.IsFilled(0), record)
		}
	}
}

// TestRecordsOfPulls checks when a stored record makes a partition filled.
func TestRecordsOfPulls(t *testing.T) {
	l := onePartition(t, 3, "a", "b", "c")
	for name, tt := range map[string]struct {
		record string
		filled bool
	}{
		"complete":        {`{"Format":1,"Cluster":1,"Filled":true}`, true},
		"another cluster": {`{"Format":1,"Cluster":2,"Filled":true}`, false},
		"newer format":    {`{"Format":2,"Cluster":1,"Filled":true}`, false},
		"cut short":       {`{"Format":1,"Cluster":1,"Filled":true`, false},
	} {
		c := newCluster(t, "a", "b", "c")
		c.nodes["a"].store.Commit([]kvstore.Write{{Key: kvstore.PullKey(0), Value: []byte(tt.record)}})
		c.withNewDisks("a")
		c.view(core.PhaseDone, "", l)
		if got := c.nodes["a"].replica.IsFilled(0); got != tt.filled {
			t.Errorf("%s: filled is %v", name, got)
		}
	}
}
