package handoff

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/antientropy"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// cluster passes messages between several nodes, and counts the bytes of the sets in them. Each node
// has its own clock, so the time of the embedded Cluster is not used.
type cluster struct {
	*coretest.Cluster
	t     *testing.T
	names []id.Node
	nodes map[id.Node]*bench
	trees map[id.Node]*antientropy.AntiEntropy
	bytes map[id.Node]int    // of keys, sets and hashes, by receiver
	down  []id.Node          // they get no messages
	edit  func(v *core.View) // changes each view, if set
}

func newCluster(t *testing.T, names ...id.Node) *cluster {
	c := &cluster{
		t: t, names: names, nodes: make(map[id.Node]*bench),
		trees: make(map[id.Node]*antientropy.AntiEntropy), bytes: make(map[id.Node]int),
	}
	c.Cluster = coretest.NewCluster(t, 0, c.receive)
	c.Drop = func(e *core.Envelope) bool {
		return c.nodes[e.To] == nil || slices.Contains(c.down, e.To) || slices.Contains(c.down, e.From)
	}
	for _, n := range names {
		b := newBench(t, n)
		c.nodes[n] = b
		c.trees[n] = antientropy.New(antientropy.Config{Self: n, Shards: 1}, b.replica, new(admission.SlotPool))
	}
	return c
}

// view gives all nodes a view with these layouts. Nodes that are down are dead.
func (c *cluster) view(phase core.Phase, leaving id.Node, live ...*ring.Layout) {
	for _, n := range c.names {
		v := &core.View{
			Self: n, Cluster: 1, Layouts: core.LayoutState{Live: live, Phase: phase},
			Agreed: core.FormatNewest, Leaving: n == leaving,
		}
		for _, peer := range c.names {
			p := core.Peer{ID: peer, Addr: string(peer), Start: 1, Status: core.Alive}
			if slices.Contains(c.down, peer) {
				p.Status = core.Dead
			}
			if peer != n {
				v.Peers = append(v.Peers, p)
			}
		}
		if c.edit != nil {
			c.edit(v)
		}
		b := c.nodes[n]
		b.replica.SetView(v)
		b.replica.OpenHints(live[0].Partitions(), &b.out)
		for b.replica.BuildTrees(kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, &b.out) > 0 {
		}
		c.trees[n].SetView(b.now, v, &b.out)
		b.out.Sends = nil
		b.SetView(b.now, v, &b.out)
		b.collect()
	}
}

// apply stores a set at some nodes.
func (c *cluster) apply(key []byte, set version.Siblings, nodes ...id.Node) {
	c.t.Helper()
	for _, n := range nodes {
		b := c.nodes[n]
		if _, why := b.replica.Apply(newKey(key), set, &b.out); why != 0 {
			c.t.Fatal(why)
		}
		b.Stored(b.Handoff.view.ReadLayout().Partition(key))
		b.collect()
	}
}

// run delivers all messages for a minute.
func (c *cluster) run() { c.runFor(time.Minute) }

// runFor delivers all messages for some time.
func (c *cluster) runFor(d time.Duration) {
	const step = 100 * time.Millisecond
	for range d / step {
		for c.deliver() {
		}
		for _, n := range c.names {
			c.nodes[n].tick(step)
		}
	}
}

// deliver delivers the messages that were sent so far, and reports whether there were any.
func (c *cluster) deliver() (any bool) {
	for _, n := range c.names {
		c.Queue, c.nodes[n].sent = c.nodes[n].sent, nil
		any = c.Deliver(coretest.All) > 0 || any
	}
	return any
}

// receive does what the shard of a node does with a message.
func (c *cluster) receive(e *core.Envelope) {
	to := c.nodes[e.To]
	c.bytes[e.To] += bytesOf(e.Msg)
	answer := func(m core.Message) {
		to.out.SendsHeld = append(to.out.SendsHeld, to.Handoff.view.Answer(e, core.Never, m))
	}
	switch m := e.Msg.(type) {
	case *core.Pull:
		to.Serve(to.now, e, &to.out)
	case *core.Apply:
		to.replica.Apply(m.Key, m.Set, &to.out)
		to.Stored(e.Partition)
		answer(&core.Applied{})
	case *core.Hint:
		to.replica.Hint(to.now, m, to.Owns(e.Partition), &to.out)
		answer(&core.Hinted{})
	case *core.BucketAsk:
		c.trees[to.config.Self].Serve(to.now, e, &to.out)
	default:
		to.Deliver(to.now, e, &to.out)
	}
	to.collect()
}

// bytesOf returns about how many bytes a message has.
func bytesOf(m core.Message) (n int) {
	switch m := m.(type) {
	case *core.Pull:
		return 8 * len(m.Known)
	case *core.PullReply:
		for _, item := range m.Items {
			n += item.Key.Len() + item.Set.Size()
		}
	case *core.Apply:
		return m.Key.Len() + m.Set.Size()
	case *core.Hint:
		return m.Key.Len() + m.Set.Size()
	case *core.BucketReply:
		for _, k := range m.Keys {
			n += k.Key.Len() + 24
		}
	}
	return n
}

// read returns a node's set of a key.
func (c *cluster) read(n id.Node, key []byte) version.Siblings {
	set, _ := c.nodes[n].replica.Read(newKey(key), &c.nodes[n].out)
	return set
}
