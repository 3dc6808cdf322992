package guarded

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// names are the nodes of a cluster. Sets of nodes are strings of these letters.
const names = "abcde"

const peerTimeout = 100 * time.Millisecond

// cluster has five nodes and one partition. Messages wait until a test delivers them. Each node takes its peers for
// suspected, so it proposes its clients' requests itself.
type cluster struct {
	*coretest.Cluster
	t       *testing.T
	nodes   map[id.Node]*node
	guard   *decision.Guard // the newest one
	starts  uint64
	key     string
	sent    int           // messages to other nodes
	written int           // bytes that all nodes have written
	reads   int           // records that all nodes have read
	compare time.Duration // Config.CompareInterval from the next restart on

	database kvstore.Database // of the next requests
	limits   core.CacheLimits // from the next restart on
	format   core.Format      // that the next transactions use
	readOnly bool             // their scripts cannot write
	caches   bool             // the nodes keep all records in memory, from the next restart on
}

// mapCache is a Cache without a limit. If it is nil, it keeps nothing.
type mapCache map[string][]byte

func (c mapCache) CachedRecord(key []byte) []byte { return c[string(key)] }
func (c mapCache) CachesRecord(key []byte) bool   { return c[string(key)] != nil }

func (c mapCache) CacheRecord(key string, value []byte) {
	if c != nil {
		c[key] = value
	}
}

func (c *cluster) newCache() mapCache {
	if c.caches {
		return mapCache{}
	}
	return nil
}

type node struct {
	*Machine
	store          *coretest.Disk
	view           core.View
	skew           time.Duration
	paused         time.Duration // see core.Now
	freed          int           // the sum of Frees, less what was written
	full           bool
	reserveUsed    bool // a full node has no reserve left
	erasuresUsed   bool // and it has no space for records that are erased next
	rewritesUsed   bool // and it has written as many records again as it may
	onlyForDeletes bool // the rest of its reserve is for deletes
	keepsHeadroom  bool
}

func (n *node) Fits(kvstore.GuardedKey, int) bool     { return !n.full }
func (n *node) Reserve(kvstore.GuardedKey, int, bool) {}

func (n *node) HasSpace() bool             { return !n.full }
func (n *node) IsFull() bool               { return n.full }
func (n *node) FitsReserve(bytes int) bool { return bytes <= 0 || !n.reserveUsed }
func (n *node) FitsErasure(int) bool       { return !n.erasuresUsed }
func (n *node) CanRefill(int) bool         { return !n.reserveUsed }
func (n *node) MayRewrite(int, bool) bool  { return !n.rewritesUsed }
func (n *node) KeepsHeadroom() bool        { return n.keepsHeadroom }

func (n *node) CanSpare(bytes int) bool { return bytes <= 0 || !n.reserveUsed && !n.onlyForDeletes }

func newCluster(t *testing.T, owners string) *cluster {
	t.Helper()
	c := &cluster{t: t, nodes: map[id.Node]*node{}, key: "k", database: 1, format: core.FormatNewest}
	c.Cluster = coretest.NewCluster(t, time.Second, c.receive)
	layouts := core.LayoutState{Live: c.group(owners).Layouts, Phase: core.PhaseDone}
	for _, name := range each(names) {
		n := &node{store: coretest.NewDisk()}
		n.view = core.View{Self: name, Cluster: 1, Layouts: layouts, Acceptor: 1, Clock: core.Clock{State: core.ClockRight}, Agreed: core.FormatNewest}
		for _, peer := range each(strings.ReplaceAll(names, string(name), "")) {
			n.view.Peers = append(n.view.Peers, core.Peer{ID: peer, Status: core.Suspected})
		}
		c.nodes[name] = n
		c.restart(name)
	}
	c.decide(names, c.group(owners))
	return c
}

func each(nodes string) (all []id.Node) {
	for _, name := range nodes {
		all = append(all, id.Node(name))
	}
	return all
}

// group returns a group in which all these nodes own the partition, with their present disks.
func (c *cluster) group(owners string) *decision.Group {
	var members []ring.Member
	var disks []decision.Disk
	for _, name := range each(owners) {
		members, disks = append(members, ring.Member{ID: name, Weight: 1}), append(disks, decision.Disk{Node: name, Instance: 1})
		if n := c.nodes[name]; n != nil {
			disks[len(disks)-1].Instance = n.view.Acceptor
		}
	}
	l, err := ring.Form(1, len(members), members)
	if err != nil {
		c.t.Fatal(err)
	}
	return decision.NewGroup([]*ring.Layout{l}, disks)
}

// restart starts a node on what is durable.
func (c *cluster) restart(name id.Node) {
	n := c.nodes[name]
	n.store.Crash()
	c.starts++
	config := Config{Self: name, Start: c.starts, Shards: 1, Seed: c.starts, PeerTimeout: peerTimeout, CompareInterval: c.compare, JournalBytes: 4096}
	config.CacheLimits = c.limits
	n.Machine = New(config, countingStore{n.store, &c.reads}, n, c.newCache(), new(admission.SlotPool))
	stored, err := core.LoadVoteClock(n.store)
	if err != nil {
		c.t.Fatal(err)
	}
	c.setView(name, func(v *core.View) { v.Votes = stored.After(-c.Now) }) // Mono goes on over restarts
}

func (c *cluster) setView(name id.Node, change func(*core.View)) {
	n := c.nodes[name]
	n.view.Peers = slices.Clone(n.view.Peers)
	change(&n.view)
	v := n.view
	c.step(name, func(now core.Now, out *core.Out) { n.SetView(now, &v, out) })
}

// judge gives a node an opinion about some peers.
func (c *cluster) judge(name id.Node, peers string, s core.Status) {
	c.setView(name, func(v *core.View) {
		for i := range v.Peers {
			if strings.Contains(peers, string(v.Peers[i].ID)) {
				v.Peers[i].Status = s
			}
		}
	})
}

// decide makes the next guard, and tells some nodes.
func (c *cluster) decide(nodes string, live ...*decision.Group) {
	c.adopt(nodes, decision.NewGuard(c.guard.NameOrZero().Number+1, false, live...))
}

func (c *cluster) adopt(nodes string, g *decision.Guard) {
	c.guard = g
	for _, name := range each(nodes) {
		c.setView(name, func(v *core.View) { v.Guard = g })
	}
}

// change begins a change to other owners.
func (c *cluster) change(nodes, owners string) { c.decide(nodes, c.guard.Live[0], c.group(owners)) }

// finish ends the change if the new owners have copied, and reports whether they have.
func (c *cluster) finish() bool {
	for _, d := range c.guard.Copiers {
		if c.nodes[d.Node].Report(core.Now{}).Copied != c.guard.Name.Digest {
			return false
		}
	}
	c.decide(names, c.guard.Newest())
	return true
}

// move changes the owners, with messages between these nodes only.
func (c *cluster) move(owners, nodes string) {
	c.t.Helper()
	c.change(names, owners)
	if c.run(nodes, time.Second); !c.finish() {
		c.t.Fatalf("%s have not copied the partition", owners)
	}
	c.Queue = nil
}

// step gives a node an input, and carries out the effects.
func (c *cluster) step(name id.Node, input func(core.Now, *core.Out)) {
	n, out := c.nodes[name], new(core.Out)
	now := core.Now{Mono: c.Now, Wall: c.Now + n.skew, Paused: n.paused}
	input(now, out)
	for {
		hasVotes := slices.ContainsFunc(out.Writes, func(w kvstore.Write) bool { return !kvstore.IsGuardedIndexKey(w.Key) })
		if out.Failed != nil || hasVotes && !out.Sync {
			c.t.Fatalf("%v has failed with %v, or writes without a sync", name, out.Failed)
		}
		for _, w := range out.Writes {
			c.written += len(w.Value)
			if !kvstore.IsGuardedIndexKey(w.Key) {
				n.freed += w.Frees - len(w.Value)
			}
		}
		for _, r := range out.Replies {
			*r.Request.To.(*reply) = reply(r.Result)
		}
		batch := n.records.batch
		n.EndBatch()
		sends, synced := n.store.Execute(out)
		if c.Queue = append(c.Queue, sends...); !synced {
			return
		}
		out = new(core.Out)
		n.Durable(now, batch, out)
	}
}

// receive gives a message to its receiver, unless it answers an earlier start.
func (c *cluster) receive(e *core.Envelope) {
	if e.From != e.To {
		c.sent++
	}
	switch to := c.nodes[e.To]; {
	case !e.Reply:
		c.step(e.To, func(now core.Now, out *core.Out) { to.Serve(now, e, out) })
	case e.Start == to.config.Start:
		c.step(e.To, func(now core.Now, out *core.Out) { to.Deliver(now, e, out) })
	}
}

// among passes the messages between some nodes.
func among(nodes string) func(*core.Envelope) bool {
	return func(e *core.Envelope) bool {
		return strings.Contains(nodes, string(e.From)) && strings.Contains(nodes, string(e.To))
	}
}

// without passes the messages between some nodes, except those of one type.
func without[M core.Message](nodes string) func(*core.Envelope) bool {
	return func(e *core.Envelope) bool {
		_, is := e.Msg.(M)
		return !is && among(nodes)(e)
	}
}

// run lets some nodes work with each other for a while.
func (c *cluster) run(nodes string, d time.Duration) { c.runWith(nodes, d, among(nodes)) }

// runWith is run with only the messages that pass.
func (c *cluster) runWith(nodes string, d time.Duration, passes func(*core.Envelope) bool) {
	var loops []coretest.Loop
	for _, name := range each(nodes) {
		n := c.nodes[name]
		loops = append(loops, coretest.Loop{Next: n.Next, Tick: func() { c.step(name, n.Tick) }})
	}
	c.Run(d, passes, loops)
}

// reply gets the result of a request. Its code is 0 until then.
type reply clientop.Result

func (*reply) Take(*clientop.Reply) clientop.Flusher { return nil }
func (r *reply) won() bool                           { return r.Code == contract.CodeOK }

func (c *cluster) submit(at id.Node, q *clientop.Request) *reply {
	r := new(reply)
	q.To, q.Key, q.Arrived, q.Deadline, q.Guarded.Database = r, kvstore.NewKey(c.key), c.Now, c.Now+3*time.Second, c.database
	c.step(at, func(now core.Now, out *core.Out) { c.nodes[at].Submit(now, q, out) })
	return r
}

func (c *cluster) write(at id.Node, w clientop.GuardedWrite) *reply {
	return c.submit(at, &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Write: w}})
}

func value(data string) clientop.GuardedValue {
	return clientop.GuardedValue{Type: types.Value, Data: []byte(data)}
}

// create begins to put a value if the key is missing.
func (c *cluster) create(at id.Node, data string) *reply {
	return c.write(at, clientop.GuardedWrite{If: clientop.IfMissing, Value: value(data)})
}

// set writes a value through the first of some nodes. The others never hear of it.
func (c *cluster) set(nodes string, v clientop.GuardedValue) uint64 {
	c.t.Helper()
	r := c.write(id.Node(nodes[:1]), clientop.GuardedWrite{Value: v})
	if c.run(nodes, time.Second); !r.won() {
		c.t.Fatalf("a write through %s has ended with %v", nodes, r.Code)
	}
	c.Queue = slices.DeleteFunc(c.Queue, func(e core.Envelope) bool { return e.From == id.Node(nodes[:1]) })
	return r.Guarded.Version
}

// read reads through the first of some nodes. It returns the data, or else the code.
func (c *cluster) read(nodes string) string {
	r := c.submit(id.Node(nodes[:1]), &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	if c.Deliver(among(nodes)); r.Code == 0 {
		c.run(nodes, time.Second)
	}
	if r.won() {
		return string(r.Guarded.Data)
	}
	return r.Code.String()
}

// forwardedRead returns a read that shares no question, so that a proposer gets it. step may be nil.
func forwardedRead(step *clientop.GuardedStep) *clientop.Request {
	return &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{Step: step}, ExpectedBytes: clientop.SmallReadBytes + 1}
}
