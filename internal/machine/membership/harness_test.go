package membership_test

import (
	"cmp"
	"container/heap"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// world simulates a few nodes with one clock, a network, and a disk for each node.
// Simulated shards adopt the views, copy data and report. The world knows the real state
// of all nodes and checks what the machines claim against it.
type world struct {
	rng    *rand.Rand
	now    time.Duration
	seq    int
	events queue
	nodes  []*node // in the order in which they were added

	// The behaviour of the network, the disks and the shards.
	network func() (delay time.Duration, copies int) // 0 copies: the message is lost
	disk    func() time.Duration
	shards  func() time.Duration // time from a view to the shard's report about it
	copying func() time.Duration // time from a view to the report that all data is copied
	cut     map[[2]string]bool   // broken connections, by sender's and receiver's address
	aliases map[string]string    // additional addresses of nodes, by alias

	truth    groundTruth
	names    []ring.Name // names of layouts in the order of their first appearance
	clusters []uint64    // clusters in the order of their first appearance
	faults   []string    // violated invariants
	log      func(format string, args ...any)
	messages bool                   // log all messages
	retired  map[string]core.Format // addresses of releases before 0.10, to which the transport sends nothing
	sending  func(e *core.Envelope)
	serving  func(n *node, v *core.View) // called with each new view
}

// groundTruth is the real state, whether or not any node knows it.
type groundTruth struct {
	layouts map[ring.Name]*ring.Layout
	synced  map[id.Node]map[ring.Name]bool
	stamps  map[id.Node]core.Stamp // stamp that all shards of the node use durably
}

// node is a machine with its process and its disk.
type node struct {
	world     *world
	cfg       membership.Config
	store     *store
	machine   *membership.Machine // nil: the process is down
	began     time.Duration
	start     int // number of the current process; events of earlier ones are ignored
	pending   []batch
	view      *core.View
	reached   []string // addresses at which the transport was told to retry at once
	redials   []string // addresses for which the transport was told to open a new connection
	shards    []core.ShardReport
	statuses  []core.StatusChange // that the node has reported
	replies   []clientop.Reply
	failed    error         // why the latest process has ended by itself
	older     []id.Node     // peers that were logged because of their programs
	ahead     time.Duration // error of the wall clock
	sent      int
	mayRefuse bool                     // the process may stop because of the releases of the others
	stalled   time.Duration            // the process is stalled until this time
	watched   bool                     // log status changes of this node's peers
	onDisk    *telemetry.ClusterStatus // status that a restart would have; nil: not computed yet
	shardDone []time.Duration          // when each shard has adopted all views that it got

	cluster uint64
	highest core.Stamp // newest stamp in that cluster, over all starts
}

type batch struct {
	number uint64
	writes []kvstore.Write
	held   []clientop.Reply
	sends  []core.Envelope
}

type event struct {
	at  time.Duration
	seq int
	do  func()
}

type queue []event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[i].at, q[j].at), cmp.Compare(q[i].seq, q[j].seq)) < 0
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(event)) }
func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

// newWorld returns a world without faults. The network takes 1 ms, the disk 2 ms.
func newWorld(seed uint64) *world {
	always := func(d time.Duration) func() time.Duration { return func() time.Duration { return d } }
	return &world{
		rng:     rand.New(rand.NewPCG(seed, 0)),
		network: func() (time.Duration, int) { return time.Millisecond, 1 },
		disk:    always(2 * time.Millisecond),
		shards:  always(time.Millisecond),
		copying: always(20 * time.Millisecond),
		cut:     map[[2]string]bool{},
		aliases: map[string]string{},
		truth: groundTruth{
			layouts: map[ring.Name]*ring.Layout{},
			synced:  map[id.Node]map[ring.Name]bool{},
			stamps:  map[id.Node]core.Stamp{},
		},
		log:     func(string, ...any) {},
		sending: func(*core.Envelope) {},
		serving: func(*node, *core.View) {},
	}
}

func (w *world) after(d time.Duration, do func()) {
	w.seq++
	heap.Push(&w.events, event{at: w.now + d, seq: w.seq, do: do})
}

// run advances the clock and handles all events until then.
func (w *world) run(d time.Duration) {
	end := w.now + d
	for len(w.events) > 0 && w.events[0].at <= end {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.do()
	}
	w.now = end
}

func (w *world) line(format string, args ...any) string {
	return fmt.Sprintf("%v: ", w.now) + fmt.Sprintf(format, args...)
}

func (w *world) addFault(format string, args ...any) {
	w.faults = append(w.faults, w.line(format, args...))
}

func (w *world) byAddr(addr string) *node {
	if real, ok := w.aliases[addr]; ok {
		addr = real
	}
	for _, n := range w.nodes {
		if n.cfg.Addr == addr && n.machine != nil {
			return n
		}
	}
	return nil
}

// setCut breaks or restores the connection between two addresses.
func (w *world) setCut(a, b string, cut bool) {
	w.cut[[2]string{a, b}], w.cut[[2]string{b, a}] = cut, cut
}

// config returns the common settings. A test changes those that it is about.
func config(name string) membership.Config {
	return membership.Config{
		Self:           id.Node(name),
		Addr:           name + ":1",
		Weight:         1,
		Instance:       1,
		Seed:           7,
		Shards:         2,
		Partitions:     16,
		N:              3,
		R:              2,
		W:              2,
		GossipInterval: time.Second,
		LayoutDelay:    300 * time.Millisecond,
		LayoutAuto:     true,
		Breaker:        breaker.Default(),
	}
}

// add creates a node with an empty disk. begin starts it.
func (w *world) add(cfg membership.Config) *node {
	n := &node{world: w, cfg: cfg, store: newStore()}
	w.nodes = append(w.nodes, n)
	return n
}

func (n *node) begin() error {
	n.start++
	n.cfg.Start = uint64(n.start)<<32 | uint64(uint32(n.cfg.Instance))
	machine, err := membership.New(n.cfg, n.store)
	if err != nil {
		return err
	}
	n.machine, n.began = machine, n.world.now
	n.view, n.pending, n.onDisk, n.failed = nil, nil, nil, nil
	n.shardDone = make([]time.Duration, n.cfg.Shards)
	n.shards = make([]core.ShardReport, n.cfg.Shards)
	n.step(func(now core.Now, out *core.Out) { n.machine.Begin(now, out) })
	return nil
}

// crash ends the process. Of the batches that are not durable, a random number of the
// first ones survives.
func (n *node) crash() {
	n.machine = nil
	n.start++
	if len(n.pending) > 0 {
		for _, f := range n.pending[:n.world.rng.IntN(len(n.pending)+1)] {
			n.store.save(f.writes)
		}
	}
	n.store.crash()
}

// in calls f after d, unless the process has ended by then.
func (n *node) in(d time.Duration, f func()) {
	start := n.start
	n.world.after(d, func() {
		if n.start == start && n.machine != nil {
			f()
		}
	})
}

func (n *node) restart(t *testing.T) {
	t.Helper()
	if n.machine != nil {
		n.crash()
	}
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
}

// counters are the counts of dropped input and other events, without those of regular work.
type counters struct{ Foreign, Invalid, Expired, Taken, Full, Plans, Failed, Stalls uint64 }

func (n *node) counters() counters {
	var all telemetry.Counters
	n.machine.Count(&all)
	g := &all.Gossip
	return counters{g.Foreign, g.Invalid, g.Expired, g.Taken, all.Limits[telemetry.LimitMembers], g.Plans, g.Failed, g.Stalls}
}

func (n *node) now() core.Now {
	mono := n.world.now - n.began
	return core.Now{Mono: mono, Wall: n.world.now + n.ahead}
}

// step calls the machine as an event loop does: one input, then one batch.
func (n *node) step(input func(core.Now, *core.Out)) {
	if left := n.stalled - n.world.now; left > 0 {
		n.in(left, func() { n.step(input) })
		return
	}
	var out core.Out
	input(n.now(), &out)
	if n.mayRefuse && out.Failed != nil || errors.Is(out.Failed, core.ErrOldDisk) || errors.Is(out.Failed, core.ErrReverted) || errors.Is(out.Failed, core.ErrRemoved) {
		n.world.log("%s stops: %v", n.cfg.Self, out.Failed)
		n.failed = out.Failed
		n.crash()
		return
	}
	if out.Failed != nil {
		n.world.addFault("%s: %v", n.cfg.Self, out.Failed)
	}
	n.cfg.Fenced = n.cfg.Fenced || out.Fence
	number := n.machine.EndBatch()
	n.reached = append(n.reached, out.Reached...)
	n.older = append(n.older, out.Older...)
	for _, addr := range out.Redial {
		if !slices.Contains(n.redials, addr) {
			n.redials = append(n.redials, addr)
			n.world.log("%s reconnects to %s", n.cfg.Self, addr)
		}
	}
	n.statuses = append(n.statuses, out.Statuses...)
	for _, c := range out.Statuses {
		if n.watched {
			n.world.log("%s: %s is %v, was %v", n.cfg.Self, c.Peer, c.To, c.From)
		}
	}
	n.reply(out.Replies)
	for _, e := range out.Sends {
		n.send(e)
	}
	if len(out.Writes) > 0 || len(out.RepliesHeld)+len(out.SendsHeld) > 0 {
		n.store.apply(out.Writes)
		n.pending = append(n.pending, batch{number: number, writes: slices.Clone(out.Writes), held: out.RepliesHeld, sends: out.SendsHeld})
		n.in(n.world.disk(), func() { n.synced(number) })
	}
	if v := n.machine.View(); v != nil {
		n.adopt(v)
	}
	if next, ok := n.machine.Next(); ok {
		n.in(max(0, next-n.now().Mono), n.tick)
	}
}

func (n *node) reply(replies []clientop.Reply) {
	n.replies = append(n.replies, replies...)
	for _, r := range replies {
		n.world.log("%s %v ended (%v) %s", n.cfg.Self, r.Request.Op, r.Result.Code, strings.Join(append(r.Notes, n.world.anonymous(r.Detail)), "; "))
	}
}

func (n *node) tick() {
	if next, ok := n.machine.Next(); ok && next <= n.now().Mono {
		n.step(func(now core.Now, out *core.Out) { n.machine.Tick(now, out) })
	}
}

// synced completes a batch and all earlier ones.
func (n *node) synced(number uint64) {
	var held []clientop.Reply
	var sends []core.Envelope
	for len(n.pending) > 0 && n.pending[0].number <= number {
		n.store.save(n.pending[0].writes)
		held, sends = append(held, n.pending[0].held...), append(sends, n.pending[0].sends...)
		n.pending, n.onDisk = n.pending[1:], nil
	}
	n.reply(held)
	for _, e := range sends {
		n.send(e)
	}
	n.step(func(now core.Now, out *core.Out) { n.machine.Durable(now, number, out) })
}

// send delivers a message. Its deadline is sent as the remaining time, because each
// process has its own clock.
func (n *node) send(e core.Envelope) {
	w := n.world
	n.sent++
	if e.From != n.cfg.Self || e.Addr == "" || e.Addr == n.cfg.Addr || e.To == n.cfg.Self {
		w.addFault("%s sent a message with a wrong address, to %q at %q", n.cfg.Self, e.To, e.Addr)
	}
	n.checkDurable(&e)
	w.sending(&e)
	if w.messages {
		w.log("%s → %s: %s", n.cfg.Self, cmp.Or(string(e.To), e.Addr), showMessage(&e))
	}
	if w.cut[[2]string{n.cfg.Addr, e.Addr}] {
		return
	}
	if format, ok := w.retired[e.Addr]; ok {
		n.in(time.Millisecond, func() {
			n.step(func(now core.Now, out *core.Out) { n.machine.OlderRelease(now, e.Addr, format, out) })
		})
		return
	}
	remaining := e.Deadline - n.now().Mono
	delay, copies := w.network()
	for range copies {
		w.after(delay, func() {
			to := w.byAddr(e.Addr)
			if to == nil {
				failed := e
				n.in(delay, func() {
					n.step(func(now core.Now, out *core.Out) { n.machine.SendFailed(now, &failed, out) })
				})
				return
			}
			arrived := e
			arrived.Deadline = to.now().Mono + remaining - delay
			to.step(func(now core.Now, out *core.Out) { to.machine.Deliver(now, &arrived, out) })
		})
		delay, _ = w.network()
	}
}

// checkDurable checks that a message contains only state that its sender has on disk.
func (n *node) checkDurable(e *core.Envelope) {
	if n.onDisk == nil {
		saved, err := membership.New(n.cfg, n.store.durable())
		if err != nil {
			n.world.addFault("%s sent a message, but cannot restart from its disk: %v", n.cfg.Self, err)
			return
		}
		status := saved.Status()
		n.onDisk = &status
	}
	status := n.onDisk
	if e.Stamp != (core.Stamp{}) && status.Layouts.Stamp().Older(e.Stamp) {
		n.world.addFault("%s sent the stamp %v, but its disk has %v", n.cfg.Self, e.Stamp, status.Layouts.Stamp())
	}
	if e.Cluster != 0 && status.Cluster != e.Cluster {
		n.world.addFault("%s sent a message for cluster %x, but its disk has %x", n.cfg.Self, e.Cluster, status.Cluster)
	}
}

// adopt passes a view to the shards, which report on it later.
func (n *node) adopt(v *core.View) {
	w := n.world
	w.checkView(n, v)
	w.serving(n, v)
	n.view = v
	for shard := range n.shards {
		n.shardDone[shard] = max(n.shardDone[shard], w.now+w.shards())
		n.in(n.shardDone[shard]-w.now, func() { n.shardAdopts(shard, v) })
	}
}

func (n *node) shardAdopts(shard int, v *core.View) {
	r := &n.shards[shard]
	if r.Stamp == v.Stamp() {
		return
	}
	r.Shard, r.Stamp = shard, v.Stamp()
	newest := v.Layouts.Live[len(v.Layouts.Live)-1]
	if v.Layouts.Phase != core.PhaseCopy || !newest.Has(n.cfg.Self) {
		r.Synced = newest.Name()
	} else {
		n.in(n.world.copying(), func() { n.shardCopied(shard, newest.Name()) })
	}
	n.report(shard)
}

func (n *node) shardCopied(shard int, name ring.Name) {
	if n.shards[shard].Stamp.Layout == name && n.shards[shard].Synced != name {
		n.shards[shard].Synced = name
		n.report(shard)
	}
}

// report passes a shard's report to the machine, and updates the ground truth.
func (n *node) report(shard int) {
	low := slices.MinFunc(n.shards, func(a, b core.ShardReport) int { return a.Stamp.Compare(b.Stamp) })
	t := &n.world.truth
	if t.stamps[n.cfg.Self].Older(low.Stamp) {
		t.stamps[n.cfg.Self] = low.Stamp
	}
	name := n.shards[0].Synced
	if !slices.ContainsFunc(n.shards, func(r core.ShardReport) bool { return r.Synced != name }) {
		if t.synced[n.cfg.Self] == nil {
			t.synced[n.cfg.Self] = map[ring.Name]bool{}
		}
		t.synced[n.cfg.Self][name] = true
	}
	r := n.shards[shard]
	n.step(func(now core.Now, out *core.Out) { n.machine.Shard(now, r, out) })
}

// checkView checks that the layouts only move forward, and that no phase ends too early.
func (w *world) checkView(n *node, v *core.View) {
	stamp := v.Stamp()
	if v.Cluster != n.cluster {
		n.cluster, n.highest = v.Cluster, core.Stamp{}
	}
	if stamp.Older(n.highest) {
		w.addFault("%s went back from %v to %v", n.cfg.Self, n.highest, stamp)
	}
	w.showCluster(v.Cluster)
	if n.highest != stamp {
		w.showLayouts(v.Layouts)
		w.log("%s uses layout %s", n.cfg.Self, w.showLayouts(v.Layouts))
	}
	n.highest = stamp
	for _, l := range v.Layouts.Live {
		w.truth.layouts[l.Name()] = l
	}
	newest := v.Layouts.Live[len(v.Layouts.Live)-1]
	if old := w.truth.layouts[newest.Parent()]; old != nil && len(old.Moves(newest)) == 0 {
		return // it ends a cancelled change, so nothing had to be copied
	}
	if v.Layouts.Phase >= core.PhaseMoved && newest.Name().Number > 1 {
		w.checkSynced(n, newest)
	}
	if v.Layouts.Phase == core.PhaseDone && newest.Name().Number > 1 {
		w.checkRetired(n, newest)
	}
}

func (w *world) checkSynced(n *node, l *ring.Layout) {
	old, involved := w.truth.layouts[l.Parent()], map[id.Node]bool{}
	for p := range ring.Partition(l.Partitions()) {
		if old != nil && staysInPlace(old, l, p) {
			continue
		}
		for _, o := range l.Members() {
			involved[o.ID] = involved[o.ID] || old == nil || old.Owns(o.ID, p) || l.Owns(o.ID, p)
		}
	}
	for _, member := range l.Members() {
		if involved[member.ID] && !w.truth.synced[member.ID][l.Name()] && !n.knowsRemoved(member.ID) {
			w.addFault("%s moved to %v, but %s has not copied its data", n.cfg.Self, l.Name(), member.ID)
		}
	}
}

// staysInPlace reports whether a partition has the same owners and quorums in two layouts.
func staysInPlace(old, next *ring.Layout, p ring.Partition) bool {
	return old.Quorums() == next.Quorums() && slices.Equal(slices.Sorted(slices.Values(old.Owners(p))), slices.Sorted(slices.Values(next.Owners(p))))
}

// knowsRemoved reports whether a node knows that another one was removed from the cluster.
func (n *node) knowsRemoved(member id.Node) bool {
	s := n.machine.Status()
	return s.Decisions.HasRemoved(member) && !slices.ContainsFunc(s.Members, func(m telemetry.MemberStatus) bool { return m.ID == member })
}

func (w *world) checkRetired(n *node, l *ring.Layout) {
	old, ok := w.truth.layouts[l.Parent()]
	if !ok {
		w.addFault("%s uses %v, whose parent is unknown", n.cfg.Self, l.Name())
		return
	}
	if st := n.machine.Status(); st.Member(n.cfg.Self).HomeID != "" && !slices.ContainsFunc(old.Members(), func(m ring.Member) bool { return l.Has(m.ID) }) {
		return // it is the first layout of a new datacentre
	}
	refuses := core.Stamp{Layout: l.Name(), Phase: core.PhaseMoved}
	for p := range old.Partitions() {
		owners := old.Owners(ring.Partition(p))
		confirmed, left := 0, 0
		for _, o := range owners {
			if !w.truth.stamps[o].Older(refuses) {
				confirmed++
			}
			if !n.knowsRemoved(o) {
				left++
			}
		}
		if need := min(left, len(owners)-old.ReadQuorum(n.cfg.R)+1); confirmed < need && !staysInPlace(old, l, ring.Partition(p)) {
			w.addFault("%s retired %v, but only %d owners of partition %d refuse reads by it; %d are needed", n.cfg.Self, l.Parent(), confirmed, p, need)
		}
	}
}

// store simulates a disk. The durable state survives a crash.
type store struct {
	current, saved map[string][]byte
	fails          error // error that Scan returns
}

func newStore() *store { return &store{current: map[string][]byte{}, saved: map[string][]byte{}} }

func (s *store) apply(writes []kvstore.Write) { write(s.current, writes) }
func (s *store) save(writes []kvstore.Write)  { write(s.saved, writes) }

func (s *store) crash() {
	s.current = maps.Clone(s.saved)
}

// durable returns a store with the durable state only.
func (s *store) durable() *store { return &store{current: s.saved} }

func write(to map[string][]byte, writes []kvstore.Write) {
	for _, w := range writes {
		if w.Delete {
			delete(to, string(w.Key))
		} else {
			to[string(w.Key)] = w.Value
		}
	}
}

func (s *store) Get(key []byte) ([]byte, error) {
	if v, ok := s.current[string(key)]; ok {
		return v, nil
	}
	return nil, kvstore.ErrNotFound
}

func (s *store) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	if s.fails != nil {
		return nil, s.fails
	}
	var keys []string
	for k := range s.current {
		if k >= string(from) && k < string(to) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	for i, k := range keys {
		if i == limit.Keys {
			return []byte(k), nil
		}
		if !f([]byte(k), s.current[k]) {
			return nil, nil
		}
	}
	return nil, nil
}
