package antientropy

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// exchange is the comparison and repair of partitions with one peer.
type exchange struct {
	purpose
	began    time.Duration // Mono
	compares bool          // at least one partition has a hash tree, so that the peer is asked
	peerFull bool          // the peer has refused a set because its disk is full
	mayEnd   time.Duration // Mono from which it yields to another exchange; 0: it has made no progress yet

	// partitions lists all partitions of the exchange in ascending order. The following lists
	// are parts of it.
	partitions []ring.Partition
	todo       []ring.Partition // roots not compared yet
	comparing  []ring.Partition // roots sent to the peer
	differing  []ring.Partition // roots differ; the first is the one of walk
	skipped    []ring.Partition // one of the nodes has no hash tree now
	dirtyAgain []ring.Partition // marked as dirty since the exchange began
	partial    []ring.Partition // a key was left out; only of a required exchange

	treeRequest request // compares hash trees or lists keys
	walk        *walk   // nil: no partition is being searched
	queue       []difference
	large       []difference // keys with large sets, which are sent one at a time
	keys        [windowKeys]keyExchange
	maxFetches  int // limit of sets that are read from the peer at a time
}

const (
	// windowKeys limits the keys that are exchanged at a time. It is high enough to use a
	// network with a round trip of some milliseconds.
	windowKeys = 32

	// maxLargeKeys limits the length of exchange.large.
	maxLargeKeys = 256

	// initialFetches is the first value of exchange.maxFetches, while the size of the sets is not
	// known. minFetches applies after a large set: one more large set, and small ones beside it.
	initialFetches = 4
	minFetches     = 2
)

// request is a request to the peer, with its retries. Its target counts the tries that have timed out.
type request struct {
	peercall.Request
	began    time.Duration // Mono, of the first try
	retrying bool          // the latest try has failed, and the next one has not started
	timeout  time.Duration // of the latest try
	size     int           // bytes of the set that it sends
	envelope core.Envelope
}

// unresolved returns the partitions that must be compared again, in ascending order.
func (x *exchange) unresolved() []ring.Partition {
	left := slices.Concat(x.todo, x.comparing, x.differing, x.skipped, x.partial)
	if x.dirty {
		left = append(left, x.dirtyAgain...)
	}
	slices.Sort(left)
	return slices.Compact(left)
}

// send sends a new request about a partition, in a slot that has no pending request.
func (a *AntiEntropy) send(now core.Now, slot int, p ring.Partition, m core.Message, out *core.Out) {
	r, to := a.requests[slot], a.exchange.peer.node
	*r = request{Request: peercall.NewRequest(p, []id.Node{to}), began: now.Mono}
	r.ID = a.sender.NewID(uint32(slot))
	r.envelope = a.sender.Envelope(to, p, r.ID, 0, m)
	if m, ok := m.(*core.Apply); ok {
		r.size = m.Set.Size()
	}
	a.try(now, r, r.Target(to), out)
}

// try sends a request for the first time or again.
func (a *AntiEntropy) try(now core.Now, r *request, t *peercall.Target, out *core.Out) {
	a.sender.Try(&t.Call, t.Node)
	r.timeout = a.answerTimeout(r, t)
	r.envelope.Deadline = now.Mono + r.timeout
	r.retrying, t.Due = false, r.envelope.Deadline
	out.Sends = append(out.Sends, r.envelope)
}

// answerTimeout returns how long the peer may take to answer. It grows with the size of the sets
// that are being sent to the peer. Only the peer knows the size of its answer. So the timeout
// also doubles with each retry of a key, and after each exchange that ended with a timeout.
func (a *AntiEntropy) answerTimeout(r *request, t *peercall.Target) time.Duration {
	x := a.exchange
	bytes := 0
	for other := range a.requests.Unacked() {
		bytes += other.size
	}
	doublings := x.peer.timeouts
	if r != &x.treeRequest {
		doublings += t.Tries
	}
	return min(peercall.Wait(bytes, 0)<<min(doublings, 10), id.MaxMessageAge/2)
}

// inFlight reports whether a request of the exchange is pending.
func (a *AntiEntropy) inFlight() bool { return slices.ContainsFunc(a.requests, (*request).Pending) }

// mayContinue reports whether the exchange may send its next request. If other work waits for the
// slot, the exchange pauses until its pending requests have ended.
func (a *AntiEntropy) mayContinue(now core.Now) bool {
	if a.inFlight() {
		a.paused = !a.pool.MayContinue(now.Mono, &a.slot)
	} else {
		a.paused = !a.pool.MayStep(now.Mono, &a.slot)
	}
	return !a.paused
}

// expireRequests retries the requests that are due. The exchange ends if the peer does not answer
// any retry. A set is not sent again when it is older than a message may be, because its tombstones
// may have been removed since (contributing/design.md, "Message age").
func (a *AntiEntropy) expireRequests(now core.Now, out *core.Out) {
	for r, t := range a.requests.DueBy(now.Mono) {
		if r.retrying {
			a.try(now, r, t, out) // its breaker is closed, or the exchange would have ended
			continue
		}
		t.Tries++
		from := now.Mono
		if r != &a.exchange.treeRequest {
			from += r.timeout // the answer may be a large set that still arrives
		}
		at, again := a.sender.Retry(from, &t.Call, peercall.NoReply, r.began+id.MaxMessageAge, out)
		if !again {
			a.counters.Failed++
			a.exchange.peer.timeouts++
			a.end(now, retryPause)
			return
		}
		r.retrying, t.Due = true, at
	}
}

// failed ends the exchange because the peer cannot be reached or gave an invalid answer.
func (a *AntiEntropy) failed(now core.Now, t *peercall.Target, why peercall.Reason, out *core.Out) {
	a.counters.Failed++
	a.sender.Failed(&t.Call, why, out)
	a.end(now, retryPause)
}

// advance continues the exchange, or starts the next one, until it must wait for an answer, for
// its background slot, or for the time when the next exchange is due.
func (a *AntiEntropy) advance(now core.Now, out *core.Out) {
	for out.Failed == nil {
		if a.exchange == nil && !a.start(now) {
			return
		}
		if !a.step(now, out) {
			return
		}
	}
}

// progressed records that the exchange has repaired a key, or searched a partition to its end. It must not yield before,
// because the next exchange searches the partition from its root again, which may take longer than yieldAfter at a low rate.
// It may go on for as long as its first progress took.
func (x *exchange) progressed(now core.Now) {
	if x.mayEnd == 0 {
		x.mayEnd = x.began + max(yieldAfter, 2*(now.Mono-x.began))
	}
}

// yields reports whether the exchange ends early, because another one is due.
func (a *AntiEntropy) yields(now core.Now) bool {
	if a.exchange.required != nil && a.exchange.walk != nil {
		return false // under load, a search that begins again and again would never end
	}
	return a.exchange.mayEnd != 0 && now.Mono >= max(a.exchange.mayEnd, a.due)
}

// step does the next step of the exchange, and returns false if it must wait.
func (a *AntiEntropy) step(now core.Now, out *core.Out) bool {
	x := a.exchange
	if a.yields(now) {
		if a.inFlight() {
			a.paused = false
			return false
		}
		x.peer.timeouts = 0
		a.end(now, retryPause)
		return true
	}
	a.startKeys(now, out)
	switch {
	case x.treeRequest.Pending() || !a.mayContinue(now):
		return false
	case x.walk != nil:
		return a.stepWalk(now, out)
	case len(x.todo) > 0:
		a.compareRoots(now, out)
		return false
	case len(x.differing) > 0:
		x.walk = &walk{partition: x.differing[0], level: merkle.Root, nodes: []uint32{0}}
		return true
	}
	x.peer.timeouts = 0
	a.end(now, retryPause)
	return true
}

// compareRoots sends the root hashes of the next partitions, as many as fit into a message.
func (a *AntiEntropy) compareRoots(now core.Now, out *core.Out) {
	x := a.exchange
	n := min(len(x.todo), core.MaxTreeNodes)
	x.comparing, x.todo = x.todo[:n:n], x.todo[n:]
	m := &core.TreeCompare{Level: uint8(merkle.Root)}
	for _, p := range x.comparing {
		m.Nodes = append(m.Nodes, uint32(p))
		m.Hashes = append(m.Hashes, core.TreeHash(a.local.Tree(p).Root()))
	}
	a.send(now, treeSlot, x.comparing[0], m, out)
}

// answered handles the answer to a pending request.
func (a *AntiEntropy) answered(now core.Now, r *request, t *peercall.Target, e *core.Envelope, out *core.Out) {
	x := a.exchange
	n := int(e.Req.Slot()) - firstKeySlot
	switch m := e.Msg.(type) {
	case *core.Refused:
		a.sender.Refused(&t.Call)
		a.refused(now, n, m, e, out)
	case *core.TreeDiffer:
		if asked, ok := r.envelope.Msg.(*core.TreeCompare); ok {
			a.sender.Acknowledge(now, t, out)
			a.nodesDiffer(asked, m)
		}
	case *core.CellsReply:
		if asked, ok := r.envelope.Msg.(*core.CellsAsk); ok {
			if !a.receiveCells(asked, m) {
				a.failed(now, t, peercall.NoReply, out)
				return
			}
			a.sender.Acknowledge(now, t, out)
		}
	case *core.BucketReply:
		if asked, ok := r.envelope.Msg.(*core.BucketAsk); ok {
			if !a.receiveKeys(asked, m) {
				a.failed(now, t, peercall.NoReply, out)
				return
			}
			a.sender.Acknowledge(now, t, out)
		}
	case *core.ReadReply:
		if n >= 0 && !x.keys[n].pushing {
			a.sender.Acknowledge(now, t, out)
			a.slot.SetRemoteRate(m.Rate)
			a.fetched(now, n, m, out)
		}
	case *core.Applied:
		if n >= 0 && x.keys[n].pushing {
			a.sender.Acknowledge(now, t, out)
			a.slot.SetRemoteRate(m.Rate)
			x.keys[n].repaired = true
			a.endKey(now, n)
		}
	}
}

// refused ends the exchange, unless the peer has refused only one sibling set. If the peer's disk
// is full, it gets no more sets with values.
func (a *AntiEntropy) refused(now core.Now, n int, m *core.Refused, e *core.Envelope, out *core.Out) {
	if a.view.Stamp().Older(e.Stamp) {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.From, Ahead: e.Stamp})
	}
	switch {
	case n >= 0 && m.Why == core.RefusedInvalid:
		a.local.Conflict()
	case n >= 0 && m.Why == core.RefusedStorageFull:
		a.exchange.peerFull = true
	default:
		a.end(now, retryPause)
		return
	}
	a.notSent()
	a.endKey(now, n)
}

// nodesDiffer handles the answer to a comparison of nodes. It ignores nodes that were not asked
// about.
func (a *AntiEntropy) nodesDiffer(asked *core.TreeCompare, m *core.TreeDiffer) {
	x := a.exchange
	if merkle.Level(asked.Level) == merkle.Root && x.walk == nil {
		a.rootsDiffer(m)
		return
	}
	w := x.walk
	w.nodes = intersect(m.Differ, asked.Nodes)
	if len(m.Unknown) > 0 { // the peer has lost its tree and builds a new one
		x.skipped = append(x.skipped, w.partition)
		w.nodes = nil
	}
}

// rootsDiffer handles the answer to a comparison of roots. Partitions of the peer's other shards
// are asked about again. The first partition is never one of these, because the request was
// routed by it.
func (a *AntiEntropy) rootsDiffer(m *core.TreeDiffer) {
	x := a.exchange
	if differing := intersect(m.Differ, x.comparing); len(differing) > 0 {
		x.differing = append(x.differing, differing...)
		a.totals.Differing += uint64(len(differing))
		a.changed = true
	}
	x.skipped = append(x.skipped, intersect(m.Unknown, x.comparing)...)
	x.todo, x.comparing = append(intersect(m.Elsewhere, x.comparing[1:]), x.todo...), nil
}

// intersect returns the nodes that are also in asked, without duplicates. Both lists are in
// ascending order, unless the peer sends an invalid one.
func intersect[N ~uint32](nodes []uint32, asked []N) (in []N) {
	for _, n := range nodes {
		if _, ok := slices.BinarySearch(asked, N(n)); ok && (len(in) == 0 || in[len(in)-1] < N(n)) {
			in = append(in, N(n))
		}
	}
	return in
}
