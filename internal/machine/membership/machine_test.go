package membership_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// formCluster returns the node n1 after it has formed a cluster.
func formCluster(t *testing.T) (*world, *node) {
	t.Helper()
	w := newWorld(3)
	n := w.add(config("n1"))
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	w.run(10 * time.Millisecond)
	return w, n
}

// growCluster returns a cluster of this size with a stable layout.
func growCluster(t *testing.T, size int) (*world, []*node) {
	t.Helper()
	w, _ := formCluster(t)
	for i := 1; i < size; i++ {
		cfg := config(nodeName(i))
		cfg.Seeds = addresses([]string{"n1"})
		if err := w.add(cfg).begin(); err != nil {
			t.Fatal(err)
		}
	}
	w.run(2 * time.Second)
	if s := w.nodes[0].machine.Status(); len(s.Layouts.Live[0].Members()) != size || s.Layouts.Phase != core.PhaseDone {
		t.Fatalf("the nodes have not joined: %v", s.Layouts.Stamp())
	}
	return w, w.nodes
}

// record returns a valid record of another member.
func record(name string) core.Member {
	return core.Member{ID: id.Node(name), Addr: name + ":1", Weight: 1, Instance: 1, Start: 9, Incarnation: 1, Heartbeat: 1, State: core.Joining}
}

// gossip returns a gossip request from that member to n.
func (n *node) gossip(from core.Member, layouts core.LayoutState) *core.Envelope {
	cluster := n.machine.Status().Cluster
	return &core.Envelope{
		From: from.ID, To: n.cfg.Self, Cluster: cluster, Deadline: n.now().Mono + time.Second,
		Stamp: layouts.Stamp(),
		Msg:   &core.Gossip{State: core.GossipState{Cluster: cluster, Format: core.FormatNewest, Members: []core.Member{from}, Layouts: layouts}},
	}
}

func (n *node) deliver(e *core.Envelope) (sends []core.Envelope) {
	n.step(func(now core.Now, out *core.Out) {
		n.machine.Deliver(now, e, out)
		sends = slices.Clone(out.Sends)
	})
	return sends
}

func layout(t *testing.T, partitions int, names ...string) *ring.Layout {
	t.Helper()
	var members []ring.Member
	for _, n := range names {
		members = append(members, ring.Member{ID: id.Node(n), Weight: 1})
	}
	l, err := ring.Form(partitions, 3, members)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestInvalidMessagesAreDropped(t *testing.T) {
	stranger := record("n2")
	tests := []struct {
		name    string
		message func(n *node) *core.Envelope
		want    counters
	}{
		{"past its deadline", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.Deadline = n.now().Mono
			return e
		}, counters{Expired: 1}},
		{"an answer for another node", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.To, e.Reply, e.Msg = "n7", true, &core.GossipReply{State: e.Msg.(*core.Gossip).State}
			return e
		}, counters{Invalid: 1}},
		{"a layout number that is too high", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.Stamp.Layout.Number = math.MaxUint64 - 1
			return e
		}, counters{Invalid: 1}},
		{"another type of message", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.Msg = &core.Read{}
			return e
		}, counters{Invalid: 1}},
		{"no record of its sender", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.From = "n3"
			return e
		}, counters{Invalid: 1}},
		{"too many records", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.Msg = &core.Gossip{State: core.GossipState{Cluster: e.Cluster, Format: core.FormatNewest, Members: slices.Repeat([]core.Member{stranger}, id.MaxMembers+1)}}
			return e
		}, counters{Invalid: 1}},
		{"from another cluster", func(n *node) *core.Envelope {
			e := n.gossip(stranger, core.LayoutState{})
			e.Cluster++
			e.Msg = &core.Gossip{State: core.GossipState{Cluster: e.Cluster, Members: []core.Member{stranger}}}
			return e
		}, counters{Foreign: 1}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, n := formCluster(t)
			n.deliver(tt.message(n))
			if got := n.counters(); got != tt.want {
				t.Errorf("counters %+v; want %+v", got, tt.want)
			}
			if s := n.machine.Status(); len(s.Members) != 1 || s.Layouts.Stamp().Layout.Number != 1 {
				t.Errorf("the message changed the status to %+v", s)
			}
		})
	}
}

func TestInvalidLayoutsAreDropped(t *testing.T) {
	tests := []struct {
		name    string
		layouts func(current *ring.Layout) core.LayoutState
	}{
		{"a phase for two layouts with only one", func(current *ring.Layout) core.LayoutState {
			return core.LayoutState{Live: []*ring.Layout{mustPlan(t, current, 2)}, Phase: core.PhaseCopy}
		}},
		{"a layout with another parent", func(current *ring.Layout) core.LayoutState {
			return core.LayoutState{Live: []*ring.Layout{current, mustPlan(t, mustPlan(t, current, 2), 3)}, Phase: core.PhaseMoved}
		}},
		{"another number of partitions", func(*ring.Layout) core.LayoutState {
			return core.LayoutState{Live: []*ring.Layout{mustPlan(t, layout(t, 32, "n1"), 2)}, Phase: core.PhaseDone}
		}},
		{"a layout number that is too high", func(current *ring.Layout) core.LayoutState {
			return core.LayoutState{Live: []*ring.Layout{mustPlan(t, current, math.MaxUint64-1)}, Phase: core.PhaseDone}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w, n := formCluster(t)
			before := n.machine.Status().Layouts
			n.deliver(n.gossip(record("n2"), tt.layouts(before.Live[0])))
			w.run(100 * time.Millisecond)
			if got := n.machine.Status().Layouts.Stamp(); got != before.Stamp() || n.counters().Invalid != 1 {
				t.Errorf("uses layout %v, counters %+v", got, n.counters())
			}
			testInvalidDatacentre(t, tt.layouts)
		})
	}
}

// testInvalidDatacentre sends invalid layouts as those of another datacentre. A node must not store that datacentre, because it could
// not start again.
func testInvalidDatacentre(t *testing.T, layouts func(current *ring.Layout) core.LayoutState) {
	t.Helper()
	w, n := formCluster(t)
	sender := record("n2")
	sender.HomeID = "us"
	e := n.gossip(sender, layouts(n.machine.Status().Layouts.Live[0]))
	e.Msg.(*core.Gossip).State.DatacentreID = sender.HomeID
	n.deliver(e)
	w.run(100 * time.Millisecond)
	if datacentres := n.machine.Status().OtherDatacentres; len(datacentres) > 0 || n.counters().Invalid != 1 {
		t.Errorf("knows the datacentres %+v, counters %+v", datacentres, n.counters())
	}
	n.restart(t)
}

func mustPlan(t *testing.T, l *ring.Layout, number uint64) *ring.Layout {
	t.Helper()
	next, err := l.Plan(number, l.Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// TestInvalidRecordsAreDropped checks that the valid records of a message are used even
// if another one is invalid.
func TestInvalidRecordsAreDropped(t *testing.T) {
	for name, damage := range map[string]func(*core.Member){
		"no ID":                    func(m *core.Member) { m.ID = "" },
		"an invalid ID":            func(m *core.Member) { m.ID = "a~b" },
		"no address":               func(m *core.Member) { m.Addr = "" },
		"a long address":           func(m *core.Member) { m.Addr = strings.Repeat("a", 300) },
		"a long zone":              func(m *core.Member) { m.Zone = strings.Repeat("z", 65) },
		"a zone that is not UTF-8": func(m *core.Member) { m.Zone = "\xff" },
		"no weight":                func(m *core.Member) { m.Weight = 0 },
		"no state":                 func(m *core.Member) { m.State = 0 },
		"no incarnation":           func(m *core.Member) { m.Incarnation = 0 },

		"too high an incarnation":  func(m *core.Member) { m.Incarnation = math.MaxUint64 - 1 },
		"too high a heartbeat":     func(m *core.Member) { m.Heartbeat = math.MaxUint64 - 1 },
		"too high a change":        func(m *core.Member) { m.Changed = math.MaxUint64 - 1 },
		"too high a layout number": func(m *core.Member) { m.Stamp.Layout.Number = math.MaxUint64 - 1 },
	} {
		t.Run(name, func(t *testing.T) {
			_, n := formCluster(t)
			bad := record("n5")
			damage(&bad)
			e := n.gossip(record("n2"), core.LayoutState{})
			state := &e.Msg.(*core.Gossip).State
			state.Members = append(state.Members, bad, record("n9"))
			n.deliver(e)
			var known []id.Node
			for _, m := range n.machine.Status().Members {
				known = append(known, m.ID)
			}
			if want := []id.Node{"n1", "n2", "n9"}; !slices.Equal(known, want) || n.counters().Invalid != 1 {
				t.Errorf("knows %v, counters %+v; want %v", known, n.counters(), want)
			}
		})
	}
}

func TestClusterSizeIsLimited(t *testing.T) {
	_, n := formCluster(t)
	for from := 0; from < id.MaxMembers; from += 512 {
		e := n.gossip(record("m0"), core.LayoutState{})
		state := &e.Msg.(*core.Gossip).State
		for i := range 512 {
			state.Members = append(state.Members, record(fmt.Sprintf("m%d", from+i)))
		}
		n.deliver(e)
	}
	if got := len(n.machine.Status().Members); got != id.MaxMembers {
		t.Errorf("knows %d members; want %d", got, id.MaxMembers)
	}
	if full := n.counters().Full; full == 0 {
		t.Error("no record was dropped")
	}
	joiner := n.gossip(record("one-more"), core.LayoutState{})
	joiner.Cluster = 0
	joiner.Msg.(*core.Gossip).State.Cluster = 0
	for _, e := range n.deliver(joiner) {
		if r, ok := e.Msg.(*core.GossipReply); ok && len(r.State.Layouts.Live) > 0 {
			t.Error("a joiner above the limit was admitted")
		}
	}
}

func TestNewRefusesDamagedStore(t *testing.T) {
	_, n := formCluster(t)
	truncated := func(record string) *store {
		s := &store{current: maps.Clone(n.store.saved)}
		key := string(kvstore.ControlKey(record))
		s.current[key] = s.current[key][:1]
		return s
	}
	without := func(record string) *store {
		s := truncated(record)
		delete(s.current, string(kvstore.ControlKey(record)))
		return s
	}
	keysOnly := newStore()
	keysOnly.apply([]kvstore.Write{{Key: kvstore.NewKey("k").Data(), Value: []byte("v")}})
	for name, s := range map[string]*store{
		"truncated identity": truncated("identity"), "truncated members": truncated("members"), "truncated layouts": truncated("layouts"),
		"no members": without("members"), "no layouts": without("layouts"),
		"keys without a cluster": keysOnly,
	} {
		if _, err := membership.New(n.cfg, s); !errors.Is(err, stored.ErrDamaged) {
			t.Errorf("%s: error %v; want ErrDamaged", name, err)
		}
	}
	if _, err := membership.New(n.cfg, failingStore{}); !errors.Is(err, errStore) {
		t.Errorf("a store that fails: error %v", err)
	}
}

var errStore = errors.New("disk failure")

// failingStore returns errStore for each call.
type failingStore struct{}

func (failingStore) Get([]byte) ([]byte, error) { return nil, errStore }
func (failingStore) Scan(_, _ []byte, _ kvstore.Limit, _ func(_, _ []byte) bool) ([]byte, error) {
	return nil, errStore
}

// TestJoinStopsNodeIfStoreFails checks that a node stops if it cannot read whether it has
// keys. Otherwise it could leave its cluster and lose them.
func TestJoinStopsNodeIfStoreFails(t *testing.T) {
	_, n := formCluster(t)
	n.store.fails = errStore
	var out core.Out
	n.machine.Join(n.now(), &clientop.Request{Seeds: []string{"n2:1"}, Deadline: time.Minute}, &out)
	if !errors.Is(out.Failed, errStore) {
		t.Errorf("Failed = %v", out.Failed)
	}
}

func TestNewReportsAllConfigErrors(t *testing.T) {
	_, err := membership.New(membership.Config{Self: "bad~id", LayoutDelay: -1}, newStore())
	for _, want := range []string{"bad~id", "shards", "N is 0", "R is 0", "gossip interval", "layout delay"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v does not contain %q", err, want)
		}
	}
}

func TestInvalidJoinsAreRefused(t *testing.T) {
	_, n := formCluster(t)
	var many []string
	for i := range 300 {
		many = append(many, fmt.Sprintf("host%d:1", i))
	}
	join := func(seeds ...string) (contract.Code, string) {
		var out core.Out
		n.machine.Join(n.now(), &clientop.Request{Seeds: seeds, Deadline: time.Hour}, &out)
		if len(out.Replies) == 0 {
			return 0, ""
		}
		return out.Replies[0].Result.Code, out.Replies[0].Detail
	}
	for _, tt := range []struct {
		seeds []string
		want  string
	}{
		{nil, "no seed is given"},
		{[]string{"a:1", ""}, "seed 2 has 0 bytes"},
		{[]string{strings.Repeat("a", 300)}, "seed 1 has 300 bytes"},
		{many, "at most 256 are allowed"},
	} {
		if code, detail := join(tt.seeds...); code != contract.CodeRefused || !strings.Contains(detail, tt.want) {
			t.Errorf("Join(%.30q) = %v %q; want refused, %q", tt.seeds, code, detail, tt.want)
		}
	}
	for i := range 16 {
		if code, detail := join("silent:1"); code != 0 {
			t.Fatalf("join %d ended with %v %q", i, code, detail)
		}
	}
	if code, _ := join("silent:1"); code != contract.CodeOverloaded {
		t.Errorf("a join above the limit ended with %v", code)
	}
}

// TestSeedWithInvalidLayouts checks that a node does not adopt invalid layouts from a
// seed, says so in its status, and continues to ask.
func TestSeedWithInvalidLayouts(t *testing.T) {
	w := newWorld(3)
	cfg := config("n2")
	cfg.Seeds = []string{"n1:1"}
	n := w.add(cfg)
	var asked core.Envelope
	w.sending = func(e *core.Envelope) { asked = *e }
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	w.run(100 * time.Millisecond)
	l := layout(t, 16, "n1")
	answer := func(layouts core.LayoutState) {
		n.deliver(&core.Envelope{
			From: "n1", To: "n2", Cluster: 5, Req: asked.Req, Reply: true, Deadline: n.now().Mono + time.Second, Stamp: layouts.Stamp(),
			Msg: &core.GossipReply{State: core.GossipState{Cluster: 5, Members: []core.Member{record("n1")}, Layouts: layouts}},
		})
		w.run(100 * time.Millisecond)
	}
	answer(core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseCopy})
	if s := n.machine.Status(); s.Cluster != 0 || !strings.Contains(s.WaitsFor, "sent invalid layouts") || n.counters().Invalid != 1 {
		t.Errorf("in cluster %x, waits for %q, counters %+v", s.Cluster, s.WaitsFor, n.counters())
	}
	answer(core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone})
	if s := n.machine.Status(); s.Cluster != 5 || s.WaitsFor != "" {
		t.Errorf("in cluster %x, waits for %q", s.Cluster, s.WaitsFor)
	}
}

// TestMessagesOfRefusedInstanceAreIgnored checks that the messages of a refused instance
// do not change what a node knows about the live instance with the same ID: its disk
// stamp and its layouts.
func TestMessagesOfRefusedInstanceAreIgnored(t *testing.T) {
	w, n := formCluster(t)
	live := record("n2")
	deliver := func(rec core.Member, stamp uint64) (remembered uint64) {
		e := n.gossip(rec, core.LayoutState{})
		e.Msg.(*core.Gossip).State.DiskStamp = stamp
		for _, sent := range n.deliver(e) {
			if reply, ok := sent.Msg.(*core.GossipReply); ok {
				remembered = reply.State.Remembers
			}
		}
		w.run(10 * time.Millisecond)
		return remembered
	}
	if got := deliver(live, 7); got != 7 {
		t.Errorf("the node remembers the disk stamp %d; want 7", got)
	}
	other := live
	other.Instance, other.Addr, other.Incarnation, other.Start = live.Instance+1, "other:1", live.Incarnation+1, live.Start+1
	deliver(other, 1000)
	if n.counters().Taken != 1 {
		t.Fatalf("the second instance is not refused: %+v", n.counters())
	}
	live.Heartbeat++
	if got := deliver(live, 8); got != 8 {
		t.Errorf("after a message of the refused instance, the node remembers the disk stamp %d; want 8", got)
	}
}

// TestPeerWithNewerLayoutsIsAskedAtOnce checks that a shard's report about newer layouts
// does not wait for the next round, and that several such reports cause one message.
func TestPeerWithNewerLayoutsIsAskedAtOnce(t *testing.T) {
	w, nodes := growCluster(t, 3)
	n := nodes[0]
	ahead := n.machine.Status().Layouts.Stamp()
	ahead.Layout.Number++
	report := func(stamp core.Stamp) (asked int) {
		n.step(func(now core.Now, out *core.Out) {
			n.machine.Report(now, []core.PeerReport{{Peer: "n2", OK: 1, Ahead: stamp}}, out)
			for _, e := range out.Sends {
				if e.To == "n2" && !e.Reply {
					asked++
				}
			}
		})
		return asked
	}
	w.run(time.Millisecond)
	if got := report(n.machine.Status().Layouts.Stamp()); got != 0 {
		t.Errorf("asked %d times because of a stamp that is not newer", got)
	}
	if first, second := report(ahead), report(ahead); first != 1 || second != 0 {
		t.Errorf("asked %d times, then %d times; want 1, then 0", first, second)
	}
	w.run(300 * time.Millisecond)
	if got := report(ahead); got != 1 {
		t.Errorf("asked %d times after a while; want 1", got)
	}
}

// TestChangedLatenciesArePublished checks when changed latencies cause a new view, and
// that earlier views do not change.
func TestChangedLatenciesArePublished(t *testing.T) {
	w, nodes := growCluster(t, 2)
	n := nodes[0]
	measure := func(latency time.Duration) *core.View {
		for range 100 {
			n.step(func(now core.Now, out *core.Out) {
				n.machine.Report(now, []core.PeerReport{{Peer: "n2", OK: 1, Latency: latency}}, out)
			})
		}
		before := n.view
		w.run(1300 * time.Millisecond)
		if n.view == before {
			return nil
		}
		return n.view
	}
	first := measure(10 * time.Millisecond)
	if first == nil || first.Peers[0].P99 != 10*time.Millisecond || first.Peers[0].P95 != 10*time.Millisecond {
		t.Fatalf("view %+v; want a p95 and p99 of 10 ms", first)
	}
	if v := measure(11 * time.Millisecond); v != nil {
		t.Errorf("an increase by 10 %% caused the view %+v", v.Peers)
	}
	second := measure(30 * time.Millisecond)
	if second == nil || second.Peers[0].P99 != 30*time.Millisecond {
		t.Errorf("view %+v; want a p99 of 30 ms", second)
	}
	if first.Peers[0].P99 != 10*time.Millisecond {
		t.Error("an old view has changed")
	}
}

// TestRestartIsPublishedAtOnce checks that peers learn the new start of a node quickly.
// Forwards name this start.
func TestRestartIsPublishedAtOnce(t *testing.T) {
	w, nodes := growCluster(t, 3)
	nodes[2].crash()
	w.run(time.Second)
	if err := nodes[2].begin(); err != nil {
		t.Fatal(err)
	}
	w.run(200 * time.Millisecond)
	for _, n := range nodes[:2] {
		if p, ok := n.view.Peer("n3"); !ok || p.Start != nodes[2].cfg.Start {
			t.Errorf("%s knows start %x of n3; want %x", n.cfg.Self, p.Start, nodes[2].cfg.Start)
		}
	}
}

// TestUnknownOwnRecordIsRefuted checks that a node takes a higher incarnation if it
// receives a record of itself that it did not write. A restored disk can cause this.
func TestUnknownOwnRecordIsRefuted(t *testing.T) {
	w, nodes := growCluster(t, 2)
	n := nodes[0]
	unknown := record("n1")
	unknown.Incarnation = 41
	e := n.gossip(record("n2"), core.LayoutState{})
	state := &e.Msg.(*core.Gossip).State
	state.Members = append(state.Members, unknown)
	n.deliver(e)
	w.run(100 * time.Millisecond)
	if own := n.machine.Status().Members[0]; own.Incarnation != 42 {
		t.Errorf("incarnation %d; want 42", own.Incarnation)
	}
	if seen := nodes[1].machine.Status().Members[0]; seen.Incarnation != 42 {
		t.Errorf("n2 knows incarnation %d; want 42", seen.Incarnation)
	}
}

// TestPlanNeedsAllMemberRecords checks that a node plans no layout while it does not have
// the records of all members of the current one.
func TestPlanNeedsAllMemberRecords(t *testing.T) {
	w, n := formCluster(t)
	current := n.machine.Status().Layouts.Live[0]
	var members []ring.Member
	for _, name := range []id.Node{"n1", "n2", "n3"} {
		members = append(members, ring.Member{ID: name, Weight: 1})
	}
	next, err := current.Plan(2, members, 3)
	if err != nil {
		t.Fatal(err)
	}
	n2 := record("n2")
	for range 20 {
		n2.Heartbeat++
		n.deliver(n.gossip(n2, core.LayoutState{Live: []*ring.Layout{next}, Phase: core.PhaseDone}))
		w.run(100 * time.Millisecond)
	}
	if s := n.machine.Status().Layouts.Stamp(); s.Layout != next.Name() {
		t.Errorf("n1 uses %v without a record of n3; want %v", s, next.Name())
	}
	n.deliver(n.gossip(record("n3"), core.LayoutState{}))
	if s := n.machine.Status(); len(s.Members) != 3 || s.Layouts.Stamp().Layout != next.Name() {
		t.Errorf("n1 knows %d members and uses %v", len(s.Members), s.Layouts.Stamp())
	}
}

// TestReportsOfPreviousClusterAreIgnored checks that shards' reports about layouts of the
// cluster that a node has left do not count.
func TestReportsOfPreviousClusterAreIgnored(t *testing.T) {
	w, _ := formCluster(t)
	n := w.add(config("n2"))
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	w.run(10 * time.Millisecond)
	old := n.shards[0]
	n.join(addresses([]string{"n1"}))
	w.shards = func() time.Duration { return time.Hour }
	w.run(20 * time.Millisecond)
	for shard := range n.shards {
		old.Shard = shard
		n.step(func(now core.Now, out *core.Out) { n.machine.Shard(now, old, out) })
	}
	own := n.machine.Status().Members[1]
	if n.cluster != w.nodes[0].cluster || own.Stamp != (core.Stamp{}) || own.Synced != (ring.Name{}) {
		t.Errorf("in cluster %x, shows stamp %v, synced %v", n.cluster, own.Stamp, own.Synced)
	}
}

func TestMachineDoesNothingBeforeBegin(t *testing.T) {
	m, err := membership.New(config("n1"), newStore())
	if err != nil {
		t.Fatal(err)
	}
	if at, ok := m.Next(); ok {
		t.Errorf("Next = %v before Begin", at)
	}
	if v := m.View(); v != nil {
		t.Errorf("view %+v before Begin", v)
	}
	if s := m.Status(); s.Serving || s.WaitsFor == "" {
		t.Errorf("status %+v before Begin", s)
	}
}

// When three nodes have got each other's addresses, each of them gets only answers that are meant for another one.
func TestAnswerForAnotherNodeReplacesConnections(t *testing.T) {
	_, n := formCluster(t)
	peer := record("n2")
	n.deliver(n.gossip(peer, core.LayoutState{}))
	e := n.gossip(peer, core.LayoutState{})
	e.To, e.Reply, e.Msg = "n3", true, &core.GossipReply{State: e.Msg.(*core.Gossip).State}
	if n.deliver(e); !slices.Equal(n.redials, []string{peer.Addr}) {
		t.Errorf("the node reconnects to %v; want %s, which has never answered", n.redials, peer.Addr)
	}
}
