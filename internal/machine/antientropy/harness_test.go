package antientropy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

const interval = time.Minute

// cluster simulates some nodes in virtual time. Messages arrive in the order in which they were sent,
// each after 100 µs.
type cluster struct {
	*coretest.Cluster
	tb     testing.TB
	layout *ring.Layout
	phase  core.Phase
	live   []*ring.Layout
	nodes  []*host
	// drop reports whether an envelope is lost before it joins the queue. If failSends is set, the sender
	// learns that it was not sent.
	drop         func(e *core.Envelope) bool
	failSends    bool
	onSend       func(e *core.Envelope) // called for each envelope, even if it is lost
	onReport     func(core.PeerReport)  // called for each report to Control
	rate         int64                  // in each Applied and ReadReply
	dead         map[id.Node]bool
	openBreakers map[id.Node]bool // peers whose breakers are open at all other nodes
}

// host is a node: its store and its shards.
type host struct {
	id     id.Node
	store  *memory.Engine
	shards []*shard
	starts uint64
	// smallTreeKeys applies from the next start.
	smallTreeKeys int
	scanned       int // records
}

func (h *host) Get(key []byte) ([]byte, error) { return h.store.Get(key) }

func (h *host) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	return h.store.Scan(from, to, limit, func(key, value []byte) bool {
		h.scanned++
		return f(key, value)
	})
}

type shard struct {
	*AntiEntropy
	replica *replica.Replica
	out     core.Out
}

// Each shard has a slot for its exchange and one for building trees, with the default rate.
const (
	slots    = 2
	slotRate = 32 << 20 / 10
)

// newCluster returns one node for each element of shards, which is its number of shards. n is the
// number of owners of a partition.
func newCluster(tb testing.TB, partitions, n int, shards ...int) *cluster {
	tb.Helper()
	c := &cluster{tb: tb, phase: core.PhaseDone, dead: map[id.Node]bool{}, openBreakers: map[id.Node]bool{}}
	c.Cluster = coretest.NewCluster(tb, time.Second, c.receive)
	c.Origin, c.Latency = time.Hour, 100*time.Microsecond
	var members []ring.Member
	for i := range shards {
		members = append(members, ring.Member{ID: nodeName(i), Weight: 1})
	}
	layout, err := ring.Form(partitions, n, members)
	if err != nil {
		tb.Fatal(err)
	}
	c.layout, c.live = layout, []*ring.Layout{layout}
	for i, s := range shards {
		h := &host{id: nodeName(i), store: memory.New()}
		c.nodes = append(c.nodes, h)
		c.start(h, s)
	}
	return c
}

func nodeName(i int) id.Node { return id.Node(fmt.Sprintf("n%d", i+1)) }

// start starts or restarts a node with the data in its store.
func (c *cluster) start(h *host, shards int) {
	h.starts++
	h.shards = nil
	for i := range shards {
		r := replica.New(replica.Config{Self: h.id, Start: h.starts, Shard: i, Shards: shards, SmallTreeKeys: h.smallTreeKeys}, h)
		pool := new(admission.SlotPool)
		pool.Limit(c.Now, slots, slotRate)
		h.shards = append(h.shards, &shard{
			AntiEntropy: New(Config{
				Self: h.id, Shard: i, Shards: shards, Interval: interval,
				Retry: backoff.Default(), Seed: uint64(len(h.id)) + h.starts,
			}, r, pool),
			replica: r,
		})
	}
	c.setView(h)
}

func (c *cluster) setView(h *host) {
	v := &core.View{Self: h.id, Cluster: 1, Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: c.live, Phase: c.phase}}
	for _, m := range c.layout.Members() {
		if m.ID != h.id {
			status := core.Alive
			if c.dead[m.ID] {
				status = core.Dead
			}
			peer := core.Peer{ID: m.ID, Status: status}
			if c.openBreakers[m.ID] {
				peer.Circuit.State = core.CircuitOpen
			}
			v.Peers = append(v.Peers, peer)
		}
	}
	for _, s := range h.shards {
		s.replica.SetView(v)
		s.SetView(c.Time(), v, &s.out)
		c.commit(h, s)
	}
}

func (c *cluster) setViews() {
	for _, h := range c.nodes {
		c.setView(h)
	}
}

func (c *cluster) host(n id.Node) *host {
	i := slices.IndexFunc(c.nodes, func(h *host) bool { return h.id == n })
	return c.nodes[i]
}

// commit executes the effects of a step. Writes are durable at once.
func (c *cluster) commit(h *host, s *shard) {
	if s.out.Failed != nil {
		c.tb.Fatal(s.out.Failed)
	}
	for _, r := range s.out.Reports {
		if c.onReport != nil {
			c.onReport(r)
		}
	}
	n := s.replica.EndBatch()
	h.store.Commit(s.out.Writes, kvstore.NoSync, func(error) {})
	s.replica.Durable(n)
	for _, e := range slices.Concat(s.out.Sends, s.out.SendsHeld) {
		c.send(h, s, e)
	}
	s.out.Reset()
}

func (c *cluster) send(h *host, s *shard, e core.Envelope) {
	if e.Deadline <= c.Now || e.Deadline > c.Now+id.MaxMessageAge || e.From != h.id || e.Cluster != 1 {
		c.tb.Fatalf("at %v: %+v", c.Now, e)
	}
	if c.onSend != nil {
		c.onSend(&e)
	}
	switch {
	case c.drop == nil || !c.drop(&e):
		c.Queue = append(c.Queue, e)
	case c.failSends:
		s.out.Reset()
		s.SendFailed(c.Time(), &e, &s.out)
	}
}

// receive passes an envelope to its receiver, as node.Shard does.
func (c *cluster) receive(e *core.Envelope) {
	h := c.host(e.To)
	if e.Reply {
		s := h.shards[e.Req.Shard()]
		s.Deliver(c.Time(), e, &s.out)
		c.commit(h, s)
		return
	}
	s := h.shards[int(e.Partition)%len(h.shards)]
	reply := *e
	reply.From, reply.To, reply.Reply, reply.Deadline = e.To, e.From, true, c.Now+time.Second
	switch m := e.Msg.(type) {
	case *core.Apply:
		reply.Msg = &core.Applied{Rate: c.rate}
		if _, why := s.replica.Apply(m.Key, m.Set, &s.out); why != 0 {
			reply.Msg = &core.Refused{Why: why}
		}
		s.out.Sends = append(s.out.Sends, reply)
	case *core.Read:
		set, _ := s.replica.Read(m.Key, &s.out)
		reply.Msg = &core.ReadReply{Set: set, Rate: c.rate}
		s.out.Sends = append(s.out.Sends, reply)
	default:
		s.Serve(c.Time(), e, &s.out)
	}
	c.commit(h, s)
}

// run advances the virtual time by d.
func (c *cluster) run(d time.Duration) {
	c.tb.Helper()
	var loops []coretest.Loop
	for _, h := range c.nodes {
		for _, s := range h.shards {
			loops = append(loops, coretest.Loop{
				Next: func() time.Duration { return coretest.Due(s.Next()) },
				Tick: func() { c.tick(h, s) },
			})
		}
	}
	c.Run(d, coretest.All, loops)
}

func (c *cluster) tick(h *host, s *shard) {
	s.Tick(c.Time(), &s.out)
	if _, changed := s.Report(c.Time()); changed && s.lastReport.Pairs < 0 {
		c.tb.Fatalf("report %+v", s.lastReport)
	}
	c.commit(h, s)
}

// put writes a key at one node.
func (c *cluster) put(n int, key, value string) {
	h := c.nodes[n]
	s := c.shardOf(h, []byte(key))
	s.replica.Write(core.LocalWrite{Key: newKey(key), Write: version.Write{Data: []byte(value)}}, &s.out)
	c.commit(h, s)
}

func (c *cluster) apply(n int, key string, set version.Siblings) {
	h := c.nodes[n]
	s := c.shardOf(h, []byte(key))
	s.replica.Apply(newKey(key), set, &s.out)
	c.commit(h, s)
}

func (c *cluster) shardOf(h *host, key []byte) *shard {
	return h.shards[int(c.layout.Partition(key))%len(h.shards)]
}

func (c *cluster) get(n int, key string) version.Siblings {
	h := c.nodes[n]
	s := c.shardOf(h, []byte(key))
	set, _ := s.replica.Read(newKey(key), &s.out)
	return set
}

// putAll writes the same version of a key at all nodes.
func (c *cluster) putAll(key, value string) {
	set, _ := version.Siblings{}.Put(version.Clock{}, actor("old"), version.Write{Data: []byte(value)})
	for n := range c.nodes {
		c.apply(n, key, set)
	}
}

func actor(n id.Node) version.Actor {
	return version.Actor{Node: n, Epoch: version.Epoch{Start: 9, Seq: 1}}
}

// counts returns the sum of the progress of all shards.
func (c *cluster) counts() (sum core.TreeReport) {
	for _, h := range c.nodes {
		for _, s := range h.shards {
			sum = sum.Plus(s.Progress())
		}
	}
	return sum
}

// requireEqual checks that all owners have equal sibling sets and hash trees, with this number of keys
// in total.
func (c *cluster) requireEqual(keys int) {
	c.tb.Helper()
	for p := range ring.Partition(c.layout.Partitions()) {
		first, last := c.layout.Range(p)
		var want []clientop.Item
		for i, owner := range c.layout.Owners(p) {
			h := c.host(owner)
			s := h.shards[int(p)%len(h.shards)]
			items, done, _ := s.replica.Chunk(first, last, kvstore.Key{}, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, &s.out)
			if !done {
				c.tb.Fatal("too many keys")
			}
			if s.replica.Tree(p) == nil {
				c.tb.Fatalf("%v has no tree of partition %d", owner, p)
			}
			if i == 0 {
				want = items
				keys -= len(items)
				continue
			}
			same := slices.EqualFunc(items, want, func(a, b clientop.Item) bool {
				return a.Key.String() == b.Key.String() && a.Set.Equal(b.Set)
			})
			first := c.host(c.layout.Owners(p)[0])
			root := first.shards[int(p)%len(first.shards)].replica.Tree(p).Root()
			if !same || s.replica.Tree(p).Root() != root {
				c.tb.Fatalf("partition %d differs at %v and %v, with %d and %d keys", p, owner, first.id, len(items), len(want))
			}
		}
	}
	if keys != 0 {
		c.tb.Fatalf("the number of keys is wrong by %d", -keys)
	}
}
