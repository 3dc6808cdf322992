package node_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

var arbitrarySeeds = flag.Int("arbitrary.seeds", long.Or(40, 8), "number of seeds of TestArbitraryInputsBreakNoInvariant")

// No input from outside may break an invariant. Four shards get messages that are well-formed, but lost, repeated,
// reordered or made up. Their disks lose records, mix them up, and go back in time. The data is nonsense then, so the
// test asks only that nothing panics.
func TestArbitraryInputsBreakNoInvariant(t *testing.T) {
	for seed := range uint64(*arbitrarySeeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			defer func() {
				if p := recover(); p != nil {
					t.Errorf("%v\n%s", p, debug.Stack())
				}
			}()
			c := newChaos(t, seed)
			for range 4000 {
				c.step()
			}
		})
	}
}

// An Accepted has no state, so a majority of them does not answer the first question of a round.
func TestAcceptedIsNoPromise(t *testing.T) {
	c := newChaos(t, 0)
	n := c.nodes[0]
	v := *n.view
	v.Peers = slices.Clone(v.Peers)
	for i := range v.Peers {
		v.Peers[i].Status = core.Suspected // so that this node is the proposer
	}
	var out, later core.Out
	n.SetView(c.now, &v, &out)
	out.Reset()
	n.Submit(c.now, &clientop.Request{
		Op: clientop.OpGuardedGet, Key: c.key(), Deadline: c.now.Mono + time.Second, Guarded: &clientop.Guarded{Database: kvstore.DefaultDatabase},
	}, &out)
	for _, e := range out.Sends {
		answer := stableView(e.To, v.ReadLayout()).Answer(&e, c.now.Mono+time.Second, &core.Accepted{Disk: 1, Granted: true})
		n.Deliver(c.now, &answer, &later)
	}
	if len(out.Sends) < 2 || len(later.Replies) > 0 {
		t.Errorf("%d owners were asked, and the client gets %+v; want a majority, and no answer", len(out.Sends), later.Replies)
	}
}

// chaos is a cluster without Control, whose network, disks and views follow a random generator.
type chaos struct {
	*rand.Rand
	t       *testing.T
	now     core.Now
	nodes   []*chaosNode
	queue   []core.Envelope
	layouts core.LayoutState
	guard   *decision.Guard
	starts  uint64
	forged  int // of 100 messages
}

type chaosNode struct {
	*node.Shard
	id       id.Node
	start    uint64
	view     *core.View
	store    *coretest.Store
	backup   *coretest.Store
	batch    uint64          // the latest one that has ended
	held     []core.Envelope // until that batch is durable
	measured uint64          // see core.Space.Measurement
}

func newChaos(t *testing.T, seed uint64) *chaos {
	c := &chaos{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, now: core.Now{Mono: time.Second, Wall: 1000 * time.Hour}}
	c.forged = oneOf(c, 1, 5, 40)
	first, err := ring.Form(oneOf(c, 2, 16), oneOf(c, 2, 3), newLayout(t, "n1", "n2", "n3").Members())
	if err != nil {
		t.Fatal(err)
	}
	c.layouts = core.LayoutState{Live: []*ring.Layout{first}, Phase: core.PhaseDone}
	c.changeGuard()
	for _, name := range []id.Node{"n1", "n2", "n3", "n4"} {
		c.nodes = append(c.nodes, &chaosNode{id: name, backup: coretest.NewStore()})
	}
	for _, n := range c.nodes {
		c.restart(n, coretest.NewStore())
	}
	return c
}

func oneOf[T any](c *chaos, all ...T) T { return all[c.IntN(len(all))] }

func (c *chaos) chance(percent int) bool { return c.IntN(100) < percent }

func (c *chaos) step() {
	n := oneOf(c, c.nodes...)
	switch x := c.IntN(1000); {
	case x < 600:
		for range 1 + len(c.queue)/16 {
			c.deliver()
		}
	case x < 750:
		c.sync(n)
	case x < 870:
		d := oneOf(c, time.Millisecond, 10*time.Millisecond, 100*time.Millisecond)
		if c.chance(2) {
			d = oneOf(c, 2*time.Second, 4*time.Minute)
		}
		c.now.Mono, c.now.Wall = c.now.Mono+d, c.now.Wall+d
		c.run(n, func(out *core.Out) { n.Tick(c.now, out) })
	case x < 930:
		q := c.clientRequest()
		n.prefetch(n.PrefetchForClient(q))
		c.run(n, func(out *core.Out) { n.Submit(c.now, q, out) })
	case x < 930+c.forged:
		c.forgeRequest(n)
	case x < 970:
	case x < 990:
		c.setView(n)
	case x < 993:
		c.changeLayouts()
	case x < 995:
		c.changeGuard()
	case x < 998:
		c.spoilRecord(n)
	default:
		if c.chance(50) {
			c.run(n, func(out *core.Out) { n.Stop(out) })
		}
		disk := oneOf(c, n.store, n.backup, coretest.NewStore())
		n.backup = n.store.Clone()
		c.restart(n, disk)
	}
}

// run gives a shard one input. A node whose store has failed begins again with an empty one.
func (c *chaos) run(n *chaosNode, input func(*core.Out)) {
	var out core.Out
	if input(&out); out.Failed != nil {
		c.restart(n, coretest.NewStore())
		return
	}
	n.batch = n.EndBatch()
	n.store.Commit(out.Writes)
	c.queue, n.held = append(c.queue, out.Sends...), append(n.held, out.SendsHeld...)
}

func (c *chaos) sync(n *chaosNode) {
	c.queue, n.held = append(c.queue, n.held...), nil
	c.run(n, func(out *core.Out) { n.Durable(c.now, n.batch, out) })
}

func (c *chaos) restart(n *chaosNode, disk *coretest.Store) {
	c.starts++
	o := controlOptions("a:1")
	o.Self, o.Start, o.Seed, o.Shards, o.AntiEntropyInterval = n.id, c.starts, c.Uint64(), 1, time.Second
	o.MaxHintBytes, o.RecordCacheBytes, o.PackedCacheBytes = oneOf[uint64](c, 2<<10, 1<<20), oneOf(c, 0, 8<<10, 1<<20), 2<<10
	n.Shard, n.store, n.start, n.held = node.NewShard(o, 0, disk), disk, o.Start, nil
	n.view = &core.View{Joined: c.chance(50)}
	c.setView(n)
}

// setView gives a node the newest layouts and guard, and arbitrary opinions on its peers and its disk.
func (c *chaos) setView(n *chaosNode) {
	v := &core.View{
		Self: n.id, Cluster: cluster, Layouts: c.layouts, Guard: c.guard, Acceptor: 1, Joined: n.view.Joined, Indexed: 1,
		Agreed:  core.FormatNewest,
		Clock:   core.Clock{State: core.ClockRight, Origin: c.now.Wall - c.now.Mono},
		Leaving: !c.layouts.Newest().Has(n.id) && c.chance(50),
	}
	if n.measured++; c.chance(5) {
		v.Space = &core.Space{State: core.SpaceFull, Measurement: n.measured}
	}
	for _, peer := range c.nodes {
		if p := (core.Peer{ID: peer.id, Start: peer.start, Status: core.Alive, Filling: c.chance(10)}); peer != n {
			if c.chance(15) {
				p.Status = core.Dead
			}
			v.Peers = append(v.Peers, p)
		}
	}
	n.view = v
	c.run(n, func(out *core.Out) { n.SetView(c.now, v, out) })
}

// changeLayouts begins a layout change or its next phase, whether or not the data is copied.
func (c *chaos) changeLayouts() {
	switch l := c.layouts.Newest(); c.layouts.Phase {
	case core.PhaseCopy:
		c.layouts.Phase = core.PhaseMoved
	case core.PhaseMoved:
		c.layouts = core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	default:
		members, leaves := slices.Clone(newLayout(c.t, "n1", "n2", "n3", "n4").Members()), c.IntN(5)
		next, err := l.Plan(l.Name().Number+1, slices.Delete(members, leaves, min(leaves+1, 4)), 3)
		if err != nil {
			c.t.Fatal(err)
		}
		c.layouts = core.LayoutState{Live: []*ring.Layout{l, next}, Phase: core.PhaseCopy}
	}
	c.announce()
}

func (c *chaos) changeGuard() {
	var disks []decision.Disk
	for _, m := range c.layouts.Newest().Members() {
		disks = append(disks, decision.Disk{Node: m.ID, Instance: 1})
	}
	live := []*decision.Group{decision.NewGroup([]*ring.Layout{c.layouts.Newest()}, disks)}
	if c.guard != nil && !c.guard.IsChanging() {
		live = slices.Concat(c.guard.Live, live)
	}
	c.guard = decision.NewGuard(c.guard.NameOrZero().Number+1, c.chance(10), live...)
	c.announce()
}

// announce gives most nodes a new view.
func (c *chaos) announce() {
	for _, n := range c.nodes {
		if c.chance(90) {
			c.setView(n)
		}
	}
}

// spoilRecord damages a record, or gives it the value of its neighbour.
func (c *chaos) spoilRecord(n *chaosNode) {
	var all []kvstore.Write
	_, _ = n.store.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(key, value []byte) bool {
		all = append(all, kvstore.Write{Key: key, Value: value})
		return true
	})
	if len(all) < 2 {
		return
	}
	i := c.IntN(len(all) - 1)
	if c.chance(50) {
		n.store.Commit([]kvstore.Write{{Key: all[i].Key, Value: all[i+1].Value}})
		return
	}
	n.store.Damage(all[i].Key)
	c.run(n, func(out *core.Out) {
		n.Damaged(c.now, core.Damage{Keys: [][]byte{all[i].Key}, More: c.chance(10)}, out)
	})
}

// deliver takes a message from the network. It may stay there, get lost, or get a made-up answer.
func (c *chaos) deliver() {
	if len(c.queue) == 0 {
		return
	}
	i := c.IntN(len(c.queue))
	e := c.queue[i]
	if c.chance(90) {
		c.queue = slices.Delete(c.queue, i, i+1)
	}
	to := c.nodes[slices.IndexFunc(c.nodes, func(n *chaosNode) bool { return n.id == e.To })]
	switch {
	case c.chance(3):
	case !e.Reply && c.chance(c.forged):
		c.queue = append(c.queue, to.view.Answer(&e, c.now.Mono+time.Minute, c.forgeAnswer(e.Msg)))
	default:
		to.prefetch(to.PrefetchForPeer(&e))
		c.run(to, func(out *core.Out) { to.Deliver(c.now, &e, out) })
	}
}

// prefetch executes a prefetch. Its plan was made before any check of the input.
func (n *chaosNode) prefetch(read core.Prefetch) {
	if read != nil {
		read(serialReader{n.store})
	}
}

type serialReader struct{ kvstore.Store }

func (r serialReader) GetAll(keys [][]byte, _ int) {
	for _, key := range keys {
		_, _ = r.Get(key)
	}
}

func (c *chaos) key() kvstore.Key { return newKey(strconv.Itoa(c.IntN(24))) }

func (c *chaos) guardedKey() kvstore.GuardedKey {
	return kvstore.NewGuardedKey(kvstore.DefaultDatabase, c.key())
}

func (c *chaos) value() []byte {
	if c.chance(3) {
		return make([]byte, oneOf(c, 10<<10, id.LargeBytes+1))
	}
	return []byte(strconv.Itoa(c.IntN(3)))
}

func (c *chaos) expiry() int64 { return oneOf(c, 0, 0, 1, int64(c.now.Wall+time.Second)) }

// dot returns a dot that a node has minted, or will mint soon.
func (c *chaos) dot() version.Dot {
	n := oneOf(c, c.nodes...)
	return version.Dot{Actor: version.Actor{Node: n.id, Epoch: version.Epoch{Start: n.start, Seq: 1 + c.Uint64N(6)}}, Counter: 1 + c.Uint64N(4)}
}

func (c *chaos) set() (set version.Siblings) {
	for range c.IntN(3) {
		w := version.Write{ID: c.writeID(), Tombstone: c.chance(20), Expires: c.expiry(), Data: c.value()}
		set, _ = set.Put(version.DotClock(c.dot()), c.dot().Actor, w)
	}
	if c.chance(10) {
		set.Clock = set.Clock.With(version.Dot{Actor: c.dot().Actor, Counter: version.MaxCounter})
	}
	return set
}

func (c *chaos) writeID() version.WriteID { return version.WriteID{1, byte(c.IntN(32))} }

func (c *chaos) ballot() core.Ballot {
	return core.FirstBallot(c.guard.Name.Number-c.Uint64N(2)) + core.Ballot(c.IntN(60))
}

// state returns no state of a guarded key, an empty one, one with a value, or a malformed one.
func (c *chaos) state() []byte {
	return oneOf(c, nil, []byte{1, 0, 0, 0, 0}, []byte{1, 1, 7, 0, 0, 'v'}, []byte{2, 9, 7, 1, 7, 0, 0, 'v'}, []byte{9})
}

func (c *chaos) guardedWrite() clientop.GuardedWrite {
	w := clientop.GuardedWrite{If: oneOf(c, clientop.Always, clientop.IfMissing, clientop.IfExists), Losses: c.Uint32N(4)}
	if c.chance(70) {
		w.Value = clientop.GuardedValue{Type: types.Value, Data: c.value(), TTL: oneOf(c, 0, time.Second)}
	}
	return w
}

func (c *chaos) clientRequest() *clientop.Request {
	q := &clientop.Request{Key: c.key(), Arrived: c.now.Mono, Deadline: c.now.Mono + time.Second}
	if c.chance(30) {
		q.Options.WriteID, q.Options.Repeat = c.writeID(), clientop.RepeatNamed
	}
	switch q.Op = oneOf(c, clientop.OpGet, clientop.OpPut, clientop.OpPut, clientop.OpDelete, clientop.OpUpdate, clientop.OpGuardedGet, clientop.OpGuardedWrite); q.Op {
	case clientop.OpPut:
		q.Value, q.Options.Expires, q.Options.Overwrite = c.value(), c.expiry(), c.chance(50)
		if !q.Options.Overwrite {
			q.Context, q.HasContext = c.set().Clock, true
		}
	case clientop.OpDelete:
		q.Options.Overwrite = true
	case clientop.OpUpdate:
		q.Update = &types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 1}}}
	case clientop.OpGuardedGet, clientop.OpGuardedWrite:
		q.Guarded = &clientop.Guarded{Database: kvstore.DefaultDatabase, Write: c.guardedWrite()}
	default:
	}
	return q
}

// forgeRequest gives a node a request that no peer has sent.
func (c *chaos) forgeRequest(n *chaosNode) {
	key, guard, first := c.key(), n.view.Guard.Name, c.ballot()
	guarded := kvstore.NewGuardedKey(kvstore.DefaultDatabase, key)
	m := oneOf[core.Message](c,
		&core.Apply{Key: key, Set: c.set()},
		&core.Slice{Items: []clientop.Item{{Key: key, Set: c.set()}, {Key: c.key(), Set: c.set()}}[:c.IntN(3)]},
		&core.Hint{Key: key, Set: c.set(), Owner: oneOf(c, c.nodes...).id},
		&core.Read{Key: key, Hints: c.chance(50), Write: c.writeID()},
		&core.Pull{Layout: n.view.Stamp().Layout, After: c.key(), Until: c.key(), Hints: c.chance(50)},
		&core.Propose{Key: guarded, Write: new(c.guardedWrite()), Serial: c.Uint64N(9), Open: c.Uint64N(9)},
		c.forgeStep(guarded),
		&core.Prepare{Guard: guard, Key: guarded, First: first, Last: first + core.Ballot(c.IntN(9))},
		&core.Accept{Guard: guard, Key: guarded, Ballot: first, State: c.state()},
		&core.Accept{Guard: guard, Key: guarded, First: first, Ballot: first + core.Ballot(c.IntN(9)), Base: first - 1, State: c.state()},
		&core.Prepare{Guard: guard, Key: guarded, Known: first, OnlyUse: c.IntN(2) == 0},
		&core.ReadMany{Guard: guard, Keys: []core.KeyRead{{Key: guarded, Allowance: c.IntN(9), AtProposer: c.chance(50)}}, Pause: c.Uint64N(2), Resume: c.chance(20)},
		&core.Listen{Key: guarded, Version: uint64(first), Exists: c.chance(50), Rivals: c.Uint64N(2)},
		&core.Erase{Guard: guard, Key: guarded, Ballot: first},
		&core.Scan{Guard: guard, After: guarded},
	)
	machine := core.MachineGuarded
	switch m.(type) {
	case *core.Apply, *core.Slice, *core.Hint, *core.Read, *core.Pull:
		machine = core.MachineHandoff
	}
	from := oneOf(c, c.nodes...)
	c.queue = append(c.queue, core.Envelope{
		From: from.id, To: n.id, Cluster: cluster, Start: from.start, Req: core.NewReqID(0, machine, c.Uint32N(9), c.Uint32N(9)),
		Partition: c.layouts.Newest().At(key.Position()), Stamp: n.view.Stamp(), Deadline: c.now.Mono + time.Minute, Msg: m,
	})
}

// forgeStep returns a step of a transaction that nobody runs.
func (c *chaos) forgeStep(key kvstore.GuardedKey) *core.Propose {
	step := &clientop.GuardedStep{
		Kind: clientop.StepKind(c.IntN(int(clientop.WaitStep) + 1)), ID: c.Uint64N(2), Losses: c.Uint32N(2), Stamp: oneOf(c, 0, uint64(c.ballot())),
		Writes: c.chance(50), Last: c.key(), Held: []kvstore.Key{c.key()},
	}
	m := &core.Propose{Key: key, Step: step, Serial: c.Uint64N(9)}
	if step.Kind == clientop.HoldStep || step.Kind == clientop.CommitStep {
		m.Write = new(c.guardedWrite())
	}
	return m
}

// forgeAnswer returns an answer with arbitrary content. Most have the type that the request asks for.
func (c *chaos) forgeAnswer(request core.Message) core.Message {
	key := c.key()
	answers := []core.Message{
		&core.ReadReply{Set: c.set(), Unfilled: c.chance(20)},
		&core.PullReply{Items: []clientop.Item{{Key: key, Set: c.set()}}[:c.IntN(2)], Done: c.chance(50), Through: key, Unfilled: c.chance(20)},
		&core.Prepared{Disk: 1, Granted: c.chance(70), Promised: c.ballot(), Accepted: c.ballot(), State: c.state(), Age: oneOf(c, 0, time.Hour)},
		&core.Postponed{Bytes: oneOf(c, 0, core.MaxGuardedStateBytes)},
		&core.Accepted{Disk: 1, Granted: c.chance(70), Promised: c.ballot(), Lived: oneOf(c, 0, time.Hour)},
		&core.Scanned{Disk: 1, States: []core.AcceptedState{{Key: c.guardedKey(), Ballot: c.ballot(), State: c.state()}}, Through: c.guardedKey()},
		&core.Proposed{Code: oneOf(c, contract.CodeOK, contract.CodeNotReady, contract.CodeOverloaded), Again: c.chance(50)},
		&core.CellsReply{Depth: uint8(c.IntN(3)), Cells: make([]core.TreeCell, c.IntN(5))},
		&core.BucketReply{Keys: []core.KeyHash{{Key: key}}},
		&core.Applied{},
		&core.Hinted{},
		&core.Refused{Why: oneOf(c, core.RefusedStale, core.RefusedInvalid, core.RefusedStorageFull, core.RefusedOverloaded)},
	}
	var fitting core.Message
	switch request.(type) {
	case *core.Read:
		fitting = answers[0]
	case *core.Pull:
		fitting = answers[1]
	case *core.Prepare:
		fitting = answers[2]
	case *core.Accept:
		fitting = answers[3]
	case *core.Scan:
		fitting = answers[4]
	case *core.Propose:
		fitting = answers[5]
	}
	if c.chance(40) {
		fitting = nil
	}
	return cmp.Or(fitting, oneOf(c, answers...))
}
