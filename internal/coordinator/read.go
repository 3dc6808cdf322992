package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/latency"
	"github.com/dynamo-kv/dynamo/internal/peercall"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/types"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// A read asks one more owner when the others take longer than their p95, or than unknownP95 where
// that is not known, and at least minHedge, so that the noise of a fast network does not double the
// reads.
const (
	unknownP95 = 10 * time.Millisecond
	minHedge   = time.Millisecond
)

// reading asks owners for their siblings until R have answered. It is the task of gets, and of writes
// that must cover all that was acknowledged.
type reading struct {
	*request
	by     []*ring.Layout   // the layouts by which votes are counted
	merged version.Siblings // of the answers so far
	own    version.Siblings // this node's answer, which is merged once it is durable
	hedge  time.Duration    // Mono, when one more owner is asked; core.Never: not

	ownComparing bool // as in core.ReadReply, for this node's answer
	unfinished   unfinished

	// These fields are for the read before a write.
	giveUp   time.Duration  // Mono, when the write goes on without a quorum; core.Never: it needs one
	ended    verdict        // undecided until the write goes on
	replaced *version.Clock // the dots of the write's versions that nodes have replaced; nil: none
}

// askOwners asks the R fastest owners, this node among them if it is one, or all of them. Answers by an
// earlier layout stay merged, but have no votes.
func (r *reading) askOwners(now core.Now, giveUp time.Duration, out *core.Out) {
	r.task, r.repeats, r.reads = r, true, true
	r.hedge, r.giveUp, r.unfinished = core.Never, giveUp, unfinished{}
	r.by = r.layouts()
	r.listOwners(now, out)
	if r.c.config.ReadAll || r.each || r.giveUp != core.Never {
		r.askAll(now, out)
	}
	r.askMissing(now, out)
	r.planHedge(now)
	r.c.probeBeside(now, r.request, out)
	r.advance(now, out)
}

// askOptional starts a read that helps a write, which must also be possible with only W nodes. So it asks all
// owners at once, and leaves the write half of its time.
func (r *reading) askOptional(now core.Now, out *core.Out) {
	r.askOwners(now, now.Mono+min(r.c.config.PeerTimeout, (r.Limit()-now.Mono)/2), out)
}

// listOwners makes the owners the peers of the request, and reads this node's own replica if it is one.
func (r *reading) listOwners(now core.Now, out *core.Out) {
	r.local = idle
	r.release(out)
	r.addOwners(r.layouts()...)
	r.c.rank(r.peers)
	if r.ownsRead() {
		r.readHere(now, false, out)
	}
}

func (r *reading) message(_ core.Now, p *peer) (core.Message, int) {
	m := &core.Read{Key: r.Key, Hints: p.owner != ""}
	if r.repeat() != core.NoRepeat {
		m.Write = r.Options.WriteID
	}
	return m, r.own.Size()
}

func (r *reading) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	reply, ok := m.(*core.ReadReply)
	if !ok {
		return
	}
	p.answer, p.comparing = reply.Set, reply.Comparing
	r.noteAnswer(p, reply.Unfilled)
	if r.c.merge(&r.merged, reply.Set) {
		r.replaced = core.JoinReplaced(r.replaced, reply.Replaced)
		r.succeeded(now, p, out)
		return
	}
	p.state = failed
	r.advance(now, out)
}

// readHere gets the answer of this node: its replica, or its hint.
func (r *reading) readHere(now core.Now, hint bool, out *core.Out) {
	set, batch := r.c.readLocal(r.Key, hint, out)
	r.own, r.ownComparing = set, r.c.IsComparing(r.Key)
	r.awaitLocal(batch)
	r.traceLocal(now, "read", out)
	r.mergeOwn()
}

// mergeOwn merges this node's own answer once it is durable: a version that a crash may remove must
// not be shown, even if others make up the quorum (scenario lost-observed-read).
func (r *reading) mergeOwn() {
	late := r.task == &r.repair && r.replied && !r.repair.sent
	if r.local == done && (r.task == r || r.task == &r.search || late) {
		r.c.merge(&r.merged, r.own)
	}
}

// merge adds an answer to a set. It reports whether the answer is consistent with the others.
func (c *Coordinator) merge(to *version.Siblings, answer version.Siblings) bool {
	merged, err := version.Merge(*to, answer)
	if err != nil {
		c.local.Conflict()
		return false
	}
	*to = merged
	return true
}

// readLocal reads this node's replica of a key, or its hint.
func (c *Coordinator) readLocal(key core.Key, hint bool, out *core.Out) (set version.Siblings, batch uint64) {
	if hint {
		return c.local.ReadHint(key, out)
	}
	return c.local.Read(key, out)
}

// settle answers once R owners have answered, or cannot any more.
func (r *reading) settle(now core.Now, out *core.Out) {
	verdict, t := r.votes()
	if r.unfinished.puts > 0 { // the votes stay valid while their nodes are asked again
		verdict, t = won, r.unfinished.votes
	}
	if verdict == lost && r.giveUp != core.Never || verdict == undecided && r.giveUp <= now.Mono {
		r.thenWrite(now, lost, out)
		return
	}
	switch verdict {
	case undecided:
		if r.askFurther(now, out) {
			r.settle(now, out)
		}
	case lost:
		r.c.countQuorum(core.QuorumRead, lost, t)
		r.finish(now, t.result(core.CodeQuorum, core.NotWritten), out)
	case won:
		if r.lacksSeen() {
			r.findSeen(now, t, out)
			return
		}
		if !r.awaitsSecondVersion(now, t, out) {
			r.conclude(now, t, out)
		}
	}
}

// conclude goes on with what a quorum has answered.
func (r *reading) conclude(now core.Now, t tally, out *core.Out) {
	r.c.countQuorum(core.QuorumRead, won, t)
	if r.c.view.Clock.At(now) == core.ClockRight { // owners that have dropped this data need no repair
		r.merged = r.merged.Drop(int64(now.Wall - core.MaxClockError))
	}
	switch {
	case r.Op != core.OpGet:
		r.thenWrite(now, won, out)
	case r.Options.Repair == core.RepairBlocking && !bug.On(bug.AnswerBeforeRepair):
		r.repair.beforeAnswer(now, out)
	default:
		r.answer(now, r.found(now, t), out)
		r.repair.afterAnswer(now, out)
	}
}

// thenWrite goes on with the write, after its read has ended with or without a quorum.
func (r *reading) thenWrite(now core.Now, ended verdict, out *core.Out) {
	if r.Options.Overwrite {
		r.Context = r.Context.Join(r.merged.Clock)
	}
	r.ended = ended
	r.renew()
	r.write.mint(now, out)
}

// found returns the result of a read. Values that have ended read as deleted.
func (r *reading) found(now core.Now, t tally) core.Result {
	result := t.result(core.CodeOK, 0)
	result.Set, result.Context = r.merged, r.merged.Clock
	if code := r.clockCode(now); code != core.CodeOK {
		return core.NotExecuted(code)
	}
	if r.Options.Typed {
		return result
	}
	var typ types.Type
	if result.Set, typ = types.AsValues(r.merged, int64(now.Wall)); typ != types.Value {
		result.Code = core.CodeWrongType
		return result
	}
	switch len(result.Set.Live()) {
	case 0:
		result.Code = core.CodeNotFound
	case 1:
	default:
		r.c.counters.Divergent++
	}
	return result
}

func (r *reading) expire(now core.Now, out *core.Out) {
	verdict, t := r.votes()
	code := core.CodeTimeout
	if r.lacksSeen() && (r.search.tries > 0 || verdict == won) {
		code = core.CodeStale
	}
	r.c.countQuorum(core.QuorumRead, undecided, t)
	r.finish(now, t.result(code, core.NotWritten), out)
}

// relayout starts the read over if the owners may be others.
func (r *reading) relayout(now core.Now, out *core.Out) {
	if r.hasNewOwners() {
		r.startOver(now, out)
	}
}

// startOver begins the request again, by the present layout.
func (r *reading) startOver(now core.Now, out *core.Out) {
	if r.Op != core.OpGet && r.from != nil && !r.ownsRead() && !r.standsIn {
		// Nothing has been written, and a forwarded write is not forwarded again.
		r.finish(now, r.withoutVotes(core.CodeQuorum), out)
		return
	}
	r.restart(now, out)
}

// hasNewOwners reports whether the layouts have changed since the read began.
func (r *reading) hasNewOwners() bool {
	return !slices.EqualFunc(r.by, r.layouts(), func(a, b *ring.Layout) bool { return a.Name() == b.Name() })
}

// askAll asks every owner that is not skipped.
func (r *reading) askAll(now core.Now, out *core.Out) {
	for i := range r.peers {
		if p := &r.peers[i]; p.state == idle && !r.skips(p.node) {
			r.ask(now, p, out)
		}
	}
}

// askMissing asks as many further nodes as are needed for R answers.
func (r *reading) askMissing(now core.Now, out *core.Out) {
	for n := r.expected(); n < r.need(r.c.view.ReadLayout()); n++ {
		if !r.askNext(now, out) {
			return
		}
	}
}

// askFurther asks further nodes while votes are missing. It reports whether the votes may have changed by
// that. A read that can have a reduced quorum does not wait for nodes that cannot be reached.
func (r *reading) askFurther(now core.Now, out *core.Out) (changed bool) {
	before := r.local
	r.askMissing(now, out)
	for r.least() > 0 && r.local == before && !r.awaitsVotes() && r.askNext(now, out) {
		changed = true
	}
	return changed && !r.awaitsVotes() || before != done && r.local == done // this node has answered as a fallback
}

// expected counts the nodes that have answered or may soon, without those whose answers do not count.
func (r *request) expected() (n int) {
	if r.local == asked || r.local == done {
		n++
	}
	for i := range r.peers {
		if st := r.peers[i].state; st == asked || st == done {
			n++
		}
	}
	return n - r.readSurplus(r.c.view.ReadLayout())
}

// askNext asks one more node: an owner that is alive, then a fallback for one that is not, and last
// an owner that is believed dead.
func (r *reading) askNext(now core.Now, out *core.Out) bool {
	next := r.nextOwner()
	if next != nil && (!r.sloppy || r.c.status(next.node) == core.Alive) {
		r.ask(now, next, out)
		return true
	}
	l := r.c.view.ReadLayout()
	if r.sloppy {
		if owners := r.withoutVote(l); len(owners) > 0 {
			if n, ok := r.takeFallback(l); ok {
				r.askFallback(now, owners[0], n, out)
				return true
			}
		}
	}
	if next == nil {
		return false
	}
	r.ask(now, next, out)
	return true
}

// nextOwner returns the next owner to ask, nil where there is none. If the others are enough for a reduced
// quorum, owners that look dead are not asked.
func (r *reading) nextOwner() *peer {
	if least := r.least(); least > 0 {
		if next := r.nextNotDead(); next != nil || r.expected() >= least {
			return next
		}
	}
	return r.inState(idle)
}

// nextNotDead returns the first peer that has not been asked and does not look dead, or nil.
func (r *request) nextNotDead() *peer {
	return r.first(func(p *peer) bool { return p.state == idle && r.c.status(p.node) != core.Dead })
}

// askFallback asks a fallback for its hints, which may be this node.
func (r *reading) askFallback(now core.Now, owner, n id.Node, out *core.Out) {
	switch list, isList := r.task.(*listing); {
	case n != r.c.shard.Self:
		r.ask(now, r.add(peer{node: n, owner: owner}), out)
	case isList:
		list.readHere(true, out)
	default:
		r.readHere(now, true, out)
	}
}

// planHedge sets when one more owner is asked.
func (r *reading) planHedge(now core.Now) {
	r.hedge = core.Never
	if r.inState(idle) == nil || !r.c.config.ReadHedge {
		return
	}
	delay := minHedge
	for i := range r.peers {
		if r.peers[i].state == asked {
			p, _ := r.c.view.Peer(r.peers[i].node)
			delay = max(delay, cmp.Or(p.P95, unknownP95))
		}
	}
	r.hedge = now.Mono + min(delay, r.c.config.PeerTimeout)
}

func (r *reading) due() time.Duration { return min(r.hedge, r.giveUp, r.unfinished.due()) }

// tick asks one more owner if it is time to, and has the percentiles of the slow ones show it.
func (r *reading) tick(now core.Now, out *core.Out) {
	if r.hedge > now.Mono {
		return
	}
	for i := range r.peers {
		if p := &r.peers[i]; p.state == asked {
			peercall.ReportSlow(p.node, now.Mono-p.sent, out)
		}
	}
	r.hedge = core.Never
	if p := r.inState(idle); p != nil && !r.skips(p.node) {
		r.c.counters.Hedges++
		r.ask(now, p, out)
		r.planHedge(now)
	}
}

// rank sorts peers: those believed alive first, among them those that are filled, then the fastest, and
// those of which nothing is known last, in their order.
func (c *Coordinator) rank(peers []peer) {
	slices.SortStableFunc(peers, func(a, b peer) int {
		aliveA, aliveB := c.status(a.node) == core.Alive, c.status(b.node) == core.Alive
		knownA, _ := c.view.Peer(a.node)
		knownB, _ := c.view.Peer(b.node)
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
