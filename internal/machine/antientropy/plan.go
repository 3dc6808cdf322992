package antientropy

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// peer is another owner of partitions of this shard.
type peer struct {
	node       id.Node
	partitions []ring.Partition // that this node compares with the peer
	// remaining lists the partitions that are not compared yet in the current round. It is empty
	// if there is no round.
	remaining     []ring.Partition
	roundBegan    core.Now      // of the current or latest round
	due           time.Duration // Mono, of the next exchange; core.Never during one
	dirtyDue      time.Duration // Mono, of the next exchange about dirty partitions
	comparedSince time.Duration // Wall, start of the latest complete round; 0: none yet
	timeouts      int           // successive exchanges that ended because the peer did not answer
}

// compared returns how many of the partitions have been compared at least once.
func (p *peer) compared() int {
	switch {
	case p.comparedSince != 0:
		return len(p.partitions)
	case p.roundBegan != core.Now{}:
		return len(p.partitions) - len(p.remaining)
	}
	return 0
}

// dirty is a partition whose replicas may differ, and which is compared before others.
type dirty struct {
	partition ring.Partition
	owners    []id.Node // that it is not compared with yet
	afterLoss bool      // see compareAfterLoss
}

// planPeers lists the peers of the current layout. Their first exchanges are spread over the
// interval, but none becomes later than before.
func (a *AntiEntropy) planPeers(now core.Now) {
	l := a.view.ReadLayout()
	before := a.peers
	a.peers = nil
	for p := a.config.Shard; p < l.Partitions(); p += a.config.Shards {
		partition := ring.Partition(p)
		for _, n := range a.otherOwners(partition) {
			q := a.peerOf(n)
			if !l.Owns(n, partition) || a.initiates(n, partition) { // with other datacentres, this node always starts
				q.partitions = append(q.partitions, partition)
			}
		}
	}
	for _, q := range a.peers {
		q.due = now.Mono + time.Duration(a.rng.Float64()*float64(a.config.Interval))
		if old, ok := findPeer(before, q.node); ok {
			q.due = min(q.due, before[old].due)
		}
	}
	for _, d := range a.dirty {
		d.owners = a.otherOwners(d.partition)
	}
	a.dirty = slices.DeleteFunc(a.dirty, func(d *dirty) bool { return len(d.owners) == 0 })
}

// otherOwners returns the other owners of a partition, or nil if this node does not own it.
func (a *AntiEntropy) otherOwners(p ring.Partition) []id.Node {
	l := a.view.ReadLayout()
	if !l.Owns(a.config.Self, p) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(l.Owners(p)), func(n id.Node) bool { return n == a.config.Self })
	return append(others, a.foreignOwners(p)...)
}

// foreignOwners returns the owners in other datacentres with which this node compares a partition: one in each, because the
// others there compare with that one.
func (a *AntiEntropy) foreignOwners(p ring.Partition) (others []id.Node) {
	for i := range a.view.OtherDatacentres {
		s := &a.view.OtherDatacentres[i]
		if s.ID < a.view.HomeID || a.view.Fills(s) || s.Layouts.Phase != core.PhaseDone {
			continue // the datacentre with the lowest ID begins
		}
		owners := s.Layouts.Reading().Owners(p)
		others = append(others, owners[slices.Index(a.view.ReadLayout().Owners(p), a.config.Self)%len(owners)])
	}
	return others
}

// initiates reports whether this node starts the exchanges about p with n, an owner in its datacentre. A hash of p decides,
// because the partitions of one shard are often all even or all odd.
func (a *AntiEntropy) initiates(n id.Node, p ring.Partition) bool {
	const golden = 0x9e3779b1 // 2^32 over the golden ratio: neighbours differ in the top bit
	return (a.config.Self < n) == (uint32(p)*golden>>31 == 0)
}

// findPeer returns the position of a peer in a sorted list, and whether it is there.
func findPeer(peers []*peer, n id.Node) (int, bool) {
	return slices.BinarySearchFunc(peers, n, func(p *peer, n id.Node) int { return cmp.Compare(p.node, n) })
}

// peerOf returns the entry of a peer, and creates it if necessary.
func (a *AntiEntropy) peerOf(n id.Node) *peer {
	i, ok := findPeer(a.peers, n)
	if !ok {
		a.peers = slices.Insert(a.peers, i, &peer{node: n})
	}
	return a.peers[i]
}

// purpose says with whom an exchange is, and why.
type purpose struct {
	peer     *peer
	dirty    bool      // it is about dirty partitions
	required *required // nil: no barrier waits for it
}

// schedule computes which exchange is due first, and when. It must be called after each change of
// the peers, their times or the dirty partitions.
func (a *AntiEntropy) schedule() {
	a.next, a.due = purpose{}, core.Never
	for _, r := range a.required {
		if r.due < a.due && a.sender.IsReachable(r.node) {
			a.next, a.due = purpose{peer: a.peerOf(r.node), required: r}, r.due
		}
	}
	if a.config.Interval == 0 {
		return
	}
	for _, d := range a.dirty {
		for _, n := range d.owners {
			if q := a.peerOf(n); q.dirtyDue < a.due && a.sender.IsReachable(n) {
				a.next, a.due = purpose{peer: q, dirty: true}, q.dirtyDue
			}
		}
	}
	for _, q := range a.peers {
		if len(q.partitions) > 0 && q.due < a.due && a.sender.IsReachable(q.node) {
			a.next, a.due = purpose{peer: q}, q.due
		}
	}
}

// start starts the exchange that is due, and returns false if there is none.
func (a *AntiEntropy) start(now core.Now) bool {
	if a.due > now.Mono || !a.pool.MayStep(now.Mono, &a.slot) {
		return false
	}
	q := a.next.peer
	x := &exchange{purpose: a.next, began: now.Mono, maxFetches: initialFetches}
	partitions := q.remaining
	switch {
	case x.required != nil:
		partitions, x.required.due = x.required.partitions, core.Never
	case x.dirty:
		partitions = nil
		for _, d := range a.dirty {
			if slices.Contains(d.owners, q.node) {
				partitions = append(partitions, d.partition)
			}
		}
		slices.Sort(partitions)
		q.dirtyDue = core.Never
	case len(partitions) == 0:
		partitions, q.roundBegan = q.partitions, now
		fallthrough
	default:
		q.due = core.Never
	}
	x.partitions = slices.Clone(partitions)
	for _, p := range x.partitions {
		if a.ownedTree(p) != nil {
			x.todo = append(x.todo, p)
		} else {
			x.skipped = append(x.skipped, p)
		}
	}
	a.exchange, a.requests = x, append(a.requests, &x.treeRequest)
	for i := range x.keys {
		a.requests = append(a.requests, &x.keys[i].request)
	}
	a.schedule()
	if len(x.todo) > 0 {
		a.totals.Exchanges++
		x.compares = true
	}
	return true
}

// end ends the current exchange. If partitions remain, the next exchange with the peer follows
// after pause. Otherwise the round is complete, and the next one begins within the interval.
func (a *AntiEntropy) end(now core.Now, pause time.Duration) {
	x := a.exchange
	if x == nil {
		return
	}
	a.exchange, a.requests = nil, nil
	a.changed, a.paused = true, false
	a.pool.Release(now.Mono, &a.slot)
	if x.compares {
		a.counters.Durations.Observe(now.Mono - x.began)
	}
	defer a.schedule()
	if x.required != nil {
		a.endRequired(now, x, pause)
		return
	}
	q := x.peer
	left := x.unresolved()
	if x.dirty {
		for _, d := range a.dirty {
			if slices.Contains(x.partitions, d.partition) && !slices.Contains(left, d.partition) {
				d.owners = slices.DeleteFunc(d.owners, func(n id.Node) bool { return n == q.node })
			}
		}
		a.dirty = slices.DeleteFunc(a.dirty, func(d *dirty) bool { return len(d.owners) == 0 })
		q.dirtyDue = now.Mono + pause
		return
	}
	q.remaining = left
	if len(left) > 0 {
		q.due = now.Mono + pause
		return
	}
	q.comparedSince = max(1, q.roundBegan.Wall)
	part := minIntervalShare + (1-minIntervalShare)*a.rng.Float64()
	q.due = max(now.Mono, q.roundBegan.Mono+time.Duration(part*float64(a.config.Interval)))
}
