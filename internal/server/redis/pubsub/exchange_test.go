package pubsub

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const testTick = 10 * time.Millisecond

// testCluster runs exchanges on a network with simulated time.
type testCluster struct {
	now       time.Duration
	nodes     map[id.Node]*testNode
	inFlight  []testMessage
	delays    func(from, to id.Node) []time.Duration // one for each copy of a message that arrives
	sentBytes int
	starts    uint64
}

type testNode struct {
	*exchange
	start    uint64
	nextStep time.Duration
	paused   bool
}

type testMessage struct {
	arrives  time.Duration
	from, to id.Node
	start    uint64
	message  core.Message
}

func withoutFaults(_, _ id.Node) []time.Duration { return []time.Duration{testTick} }

func newTestCluster(names ...id.Node) *testCluster {
	c := &testCluster{nodes: map[id.Node]*testNode{}, delays: withoutFaults}
	for _, name := range names {
		c.nodes[name] = nil
	}
	for _, name := range names {
		c.restart(name)
	}
	c.run(time.Second / 2)
	return c
}

func (c *testCluster) restart(name id.Node) {
	c.starts++
	n := &testNode{exchange: newExchange(), start: c.starts}
	var peers []core.RedisPeer
	for other := range c.nodes {
		if other != name {
			peers = append(peers, core.RedisPeer{ID: other, Near: true, Responsive: true})
		}
	}
	n.setPeers(peers)
	c.nodes[name] = n
}

func (c *testCluster) add(name id.Node, t topic, difference int) {
	c.nodes[name].add(t, difference)
	c.nodes[name].nextStep = 0
}

// isolate loses all messages from and to a node.
func (c *testCluster) isolate(name id.Node) {
	c.delays = func(from, to id.Node) []time.Duration {
		if from == name || to == name {
			return nil
		}
		return withoutFaults(from, to)
	}
}

func (c *testCluster) send(m testMessage) {
	for _, delay := range c.delays(m.from, m.to) {
		m.arrives = c.now + delay
		c.inFlight = append(c.inFlight, m)
	}
}

func (c *testCluster) run(d time.Duration) {
	for end := c.now + d; c.now < end; c.now += testTick {
		waiting := c.inFlight
		c.inFlight = nil
		for _, m := range waiting {
			c.deliver(m)
		}
		for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
			if n := c.nodes[name]; !n.paused && n.nextStep <= c.now {
				c.step(name)
			}
		}
	}
}

func (c *testCluster) deliver(m testMessage) {
	n := c.nodes[m.to]
	if m.arrives > c.now || n.paused {
		c.inFlight = append(c.inFlight, m)
		return
	}
	switch message := m.message.(type) {
	case *core.Subscribers:
		c.send(testMessage{from: m.to, to: m.from, start: m.start, message: n.handleUpdate(c.now, m.from, m.start, message)})
	case *core.SubscribersReply:
		if m.start == n.start {
			n.handleReply(c.now, m.from, message)
		}
	}
	n.nextStep = 0
}

func (c *testCluster) step(name id.Node) {
	n := c.nodes[name]
	out := n.step(c.now)
	n.nextStep = out.nextStep
	for _, to := range slices.Sorted(maps.Keys(out.updates)) {
		c.sentBytes++
		for _, count := range out.updates[to].Counts {
			c.sentBytes += count.Size()
		}
		c.send(testMessage{from: name, to: to, start: n.start, message: out.updates[to]})
	}
	for _, done := range out.released {
		done()
	}
}

// subscribe adds a subscriber of a channel, and returns how long it waits for its confirmation.
func (c *testCluster) subscribe(name id.Node, channel string) time.Duration {
	began := c.now
	c.add(name, topic{Channel, channel}, 1)
	confirmed := false
	waits := c.nodes[name].await(c.now, func() { confirmed = true })
	for waits && !confirmed {
		c.run(testTick)
	}
	return c.now - began
}

func (c *testCluster) wantReceivers(t *testing.T, name id.Node, want int) {
	t.Helper()
	const channel = "news"
	if got := c.nodes[name].census.receivers([]byte(channel)); got != want {
		t.Errorf("at %v, %s counts %d receivers of %s; want %d", c.now, name, got, channel, want)
	}
}

// wantAgreement checks that each census has the sums of all nodes' own counts.
func (c *testCluster) wantAgreement(t *testing.T) {
	t.Helper()
	want := newCensus()
	for _, n := range c.nodes {
		copied := counts{}
		for topic, count := range n.own {
			want.set(copied, topic, count)
		}
	}
	for name, n := range c.nodes {
		if got, want := fmt.Sprint(n.census), fmt.Sprint(want); got != want {
			t.Fatalf("%s has %.300s; want %.300s", name, got, want)
		}
	}
}

// Messages are lost, repeated and overtaken, while nodes restart and pause.
func TestCountsAgreeAfterFaults(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		names := []id.Node{"a", "b", "c"}
		c := newTestCluster(names...)
		c.delays = func(_, _ id.Node) (delays []time.Duration) {
			for range random.IntN(3) {
				delays = append(delays, testTick<<random.IntN(10))
			}
			return delays
		}
		for range 100 {
			name := names[random.IntN(len(names))]
			one := topic{Kind(random.IntN(int(kinds))), fmt.Sprint(random.IntN(4))}
			switch choice := random.IntN(20); {
			case choice == 0:
				c.restart(name)
			case choice <= 2:
				c.nodes[name].paused = !c.nodes[name].paused
			case choice <= 12 && c.nodes[name].own[one] > 0:
				c.add(name, one, -1)
			default:
				c.add(name, one, 1)
			}
			c.run(testTick << random.IntN(7))
		}
		c.delays = withoutFaults
		for _, n := range c.nodes {
			n.paused = false
		}
		c.run(3 * copyLifetime)
		c.wantAgreement(t)
	}
}

func TestConfirmationFollowsThePeersCounts(t *testing.T) {
	c := newTestCluster("a", "b", "c")
	for i := range 5 {
		if waited := c.subscribe("a", "news"); waited > 5*testTick {
			t.Errorf("the subscriber has waited for %v", waited)
		}
		c.wantReceivers(t, "b", i+1)
		c.wantReceivers(t, "c", i+1)
	}
}

func TestOnlyOneSubscriberWaitsForASlowPeer(t *testing.T) {
	c := newTestCluster("a", "b")
	c.delays = func(_, _ id.Node) []time.Duration { return []time.Duration{maxWait} }
	if waited := c.subscribe("a", "news"); waited < maxWait || waited > maxWait+testTick {
		t.Errorf("the first subscriber has waited for %v", waited)
	}
	for range 5 {
		c.run(time.Second)
		if waited := c.subscribe("a", "news"); waited > 0 {
			t.Errorf("a later subscriber has waited for %v", waited)
		}
	}
	c.delays = withoutFaults
	c.run(3 * time.Second)
	c.subscribe("a", "news")
	c.wantReceivers(t, "b", 7)
}

func TestNobodyWaitsForFarOrDeadPeers(t *testing.T) {
	c := newTestCluster("a", "b", "c")
	c.nodes["a"].setPeers([]core.RedisPeer{{ID: "b", Near: true}, {ID: "c", Responsive: true}})
	if waited := c.subscribe("a", "news"); waited > 0 {
		t.Errorf("the subscriber has waited for %v", waited)
	}
	c.run(5 * testTick)
	c.wantAgreement(t)
}

func TestSubscribersOfASilentPeerExpire(t *testing.T) {
	c := newTestCluster("a", "b")
	c.subscribe("a", "news")
	c.run(time.Minute)
	c.isolate("a")
	c.run(copyLifetime - 2*repeatEvery)
	c.wantReceivers(t, "b", 1)
	c.run(3 * repeatEvery)
	c.wantReceivers(t, "b", 0)
	c.wantReceivers(t, "a", 1)
	c.run(time.Minute)
	c.delays = withoutFaults
	c.run(repeatEvery + 5*testTick)
	c.wantAgreement(t)
}

func TestOwnPauseKeepsTheCopies(t *testing.T) {
	c := newTestCluster("a", "b")
	c.subscribe("a", "news")
	c.isolate("b")
	c.nodes["b"].paused = true
	c.run(time.Minute)
	c.nodes["b"].paused = false
	c.delays = withoutFaults
	for range 2 * copyLifetime / testTick {
		c.run(testTick)
		c.wantReceivers(t, "b", 1)
	}
}

func TestRestartNeedsNoHeartbeat(t *testing.T) {
	c := newTestCluster("a", "b")
	c.subscribe("a", "news")
	c.subscribe("b", "news")
	c.restart("b")
	c.run(6 * testTick)
	c.wantReceivers(t, "a", 1)
	c.wantReceivers(t, "b", 1)
	c.nodes["b"].setPeers(nil) // the other node has stopped
	c.wantReceivers(t, "b", 0)
}

func TestOnlyChangesAreSent(t *testing.T) {
	c := newTestCluster("a", "b")
	c.sentBytes = 0
	c.run(time.Minute)
	if c.sentBytes > 0 {
		t.Errorf("nodes without subscribers have sent %d bytes", c.sentBytes)
	}
	const channels = 30_000
	for i := range channels {
		c.add("a", topic{Channel, fmt.Sprint(i)}, 1)
	}
	c.subscribe("a", "news")
	c.wantAgreement(t)
	c.sentBytes = 0
	c.subscribe("a", "other")
	c.run(time.Minute)
	if c.sentBytes > 200 {
		t.Errorf("one further channel has taken %d bytes", c.sentBytes)
	}
}

func TestChangesForAStuckPeerAreLimited(t *testing.T) {
	c := newTestCluster("a", "b")
	c.subscribe("a", "news")
	long := strings.Repeat("x", 1<<20)
	for i := range 2 * maxPendingBytes / len(long) {
		c.add("a", topic{Channel, long[i:]}, 1)
		c.add("a", topic{Channel, long[i:]}, -1)
		if held := c.nodes["a"].links["b"].pendingBytes; held > maxPendingBytes {
			t.Fatalf("%d bytes wait", held)
		}
	}
	c.run(repeatEvery)
	c.wantAgreement(t)
}

func TestCensusIsLimited(t *testing.T) {
	x := newExchange()
	tail := strings.Repeat("?", maxTailBytes)
	for i := range 20 {
		update := &core.Subscribers{Number: 1, Replaces: true, Counts: []core.SubscriberCount{{Name: fmt.Sprint(i, tail), IsPattern: true, Count: 1}}}
		x.handleUpdate(0, id.Node(fmt.Sprint(i)), 1, update)
	}
	if got := x.census.patterns.tailBytes; got > 2*maxCensusTailBytes+maxTailBytes {
		t.Errorf("the patterns of the peers have %d bytes", got)
	}
	if x.census.checkSpace(x.own, Pattern, []string{"*"}) == nil {
		t.Error("a further pattern is allowed")
	}
	if err := x.census.checkSpace(x.own, Pattern, []string{"0" + tail}); err != nil {
		t.Errorf("a known pattern is refused: %v", err)
	}
	if x.census.checkSpace(x.own, Channel, slices.Repeat([]string{tail}, maxCensusBytes/len(tail))) == nil {
		t.Error("too many channels are allowed")
	}
}
