package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Gets and lists ask only as many nodes as they need answers. This file chooses them.

// hintReader is a task that can take this node's own hints as the answer of a fallback.
type hintReader interface {
	readOwnHints(now core.Now, out *core.Out)
}

// askMissing asks as many further nodes as are needed for R answers.
func (r *request) askMissing(now core.Now, self hintReader, out *core.Out) {
	l := r.c.view.ReadLayout()
	for n := r.quorum().Expected(l); n < r.rule.Need(l); n++ {
		if !r.askNext(now, self, out) {
			return
		}
	}
}

// askNext asks one more node: an owner that is alive, then a fallback for one that is not, and last
// an owner that is believed dead. It reports whether there was one.
func (r *request) askNext(now core.Now, self hintReader, out *core.Out) bool {
	next := r.nextOwner()
	if r.rule.Sloppy && (next == nil || r.c.status(next.Node) != core.Alive) && r.askFallback(now, self, out) {
		return true
	}
	if next != nil {
		r.ask(now, next, out)
	}
	return next != nil
}

// nextOwner returns the next owner to ask, or nil. If the others are enough for a reduced quorum, owners that look dead
// are not asked.
func (r *request) nextOwner() *peer {
	if r.rule.Least > 0 {
		next := r.calls.first(func(p *peer) bool { return p.State == quorum.Idle && r.c.status(p.Node) != core.Dead })
		if next != nil || r.quorum().Expected(r.c.view.ReadLayout()) >= r.rule.Least {
			return next
		}
	}
	return r.calls.inState(quorum.Idle)
}

// askFallback asks a fallback, which may be this node, for its hints. It reports whether one was needed and found.
func (r *request) askFallback(now core.Now, self hintReader, out *core.Out) bool {
	l := r.c.view.ReadLayout()
	owners := r.quorum().WithoutVote(l)
	if len(owners) == 0 {
		return false
	}
	n, ok := r.takeFallback(l)
	switch {
	case !ok:
	case n == r.c.shard.Self:
		self.readOwnHints(now, out)
	default:
		r.askAsFallback(now, n, owners[0], out)
	}
	return ok
}

// rank sorts peers: those believed alive first, among them those that are filled, then the fastest, and
// those of which nothing is known last, in their order.
func (c *Coordinator) rank(peers []peer) {
	slices.SortStableFunc(peers, func(a, b peer) int {
		aliveA, aliveB := c.status(a.Node) == core.Alive, c.status(b.Node) == core.Alive
		knownA, _ := c.view.Peer(a.Node)
		knownB, _ := c.view.Peer(b.Node)
		switch {
		case aliveA && !aliveB:
			return -1
		case aliveB && !aliveA:
			return 1
		case knownB.Filling && !knownA.Filling:
			return -1
		case knownA.Filling && !knownB.Filling:
			return 1
		case !c.config.Select:
			return 0
		}
		return latency.Compare(knownA.P99, knownB.P99)
	})
}
