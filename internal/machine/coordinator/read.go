package coordinator

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A read asks one more owner when the others take longer than their p95, or than unknownP95 where
// that is not known, and at least minHedge, so that the noise of a fast network does not double the
// reads.
const (
	unknownP95 = 10 * time.Millisecond
	minHedge   = time.Millisecond
)

// digestBytes is the default of Config.DigestBytes. Smaller sets cost hardly more to send than to hash.
const digestBytes = 512

// reading asks owners for their siblings until R have answered. It is the task of gets, and of writes
// that must cover all that was acknowledged.
type reading struct {
	defaults
	r *request
	// hedgeAt is the Mono at which one more owner is asked, or core.Never.
	hedgeAt time.Duration
	// giveUpAt is the Mono at which a write goes on without the quorum of its read. It is core.Never if the quorum is needed.
	giveUpAt        time.Duration
	otherDatacentre otherDatacentre
	// prefetching is set while this node's replica is read from the disk.
	prefetching bool
}

func newReading(r *request, giveUpAt time.Duration) *reading {
	return r.c.spares.reading.take(reading{r: r, hedgeAt: core.Never, giveUpAt: giveUpAt})
}

// newOptionalReading returns a read that helps a write, which must also be possible with only W nodes. So it asks all
// owners at once, and leaves the write half of its time.
func newOptionalReading(now core.Now, r *request) *reading {
	invariant.Check(r.Op != clientop.OpGet, "a get needs its quorum")
	return newReading(r, now.Mono+min(r.c.config.PeerTimeout, (r.Limit()-now.Mono)/2))
}

func (t *reading) stop() { t.r.c.spares.reading.keep(t) }

// begin asks the R fastest owners, this node among them if it is one, or all of them.
func (t *reading) begin(now core.Now, out *core.Out) outcome {
	r := t.r
	r.calls.policy = policy{retries: true}
	r.countVotesAs(quorum.Read)
	r.found.layouts, r.found.byOwner = r.layouts(), false
	r.found.partial.indexed, r.found.partial.stored = false, version.Clock{}
	r.listOwners(out)
	if r.ownsRead() && !t.prefetchOwn(out) {
		r.readOwn(now, false, out)
		if r.exceedsAllowance() {
			return r.awaitMemory(r.found.own.DataBytes())
		}
	}
	if r.c.config.ReadAll || r.each || t.giveUpAt != core.Never {
		t.askAll(now, out)
	}
	r.askOwningHolders(now, out)
	r.askMissing(now, t, out)
	t.planHedge(now)
	r.c.probeBeside(now, r, out)
	return then(settle)
}

func (t *reading) message(_ core.Now, p *peer) (core.Message, int) {
	r := t.r
	m := &core.Read{Key: r.Key, Hints: p.For != ""}
	if r.repeat() != clientop.NoRepeat {
		m.Write = r.Options.WriteID
	}
	r.askForFields(m, p)
	r.limitAnswer(m)
	size := r.found.own.Size()
	isExcerpt := m.Names != nil && r.found.partial.indexed
	if isExcerpt || size >= cmp.Or(r.c.config.DigestBytes, digestBytes) {
		p.known, p.knownDigest = r.found.own, core.DigestOf(r.found.own)
		m.Known = p.knownDigest
	}
	return m, max(size, r.found.partial.bytes) // the peer may have to load or send the whole set
}

func (t *reading) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	return t.r.mergeAnswer(now, p, m, out)
}

func (t *reading) durable() { t.r.mergeOwn() }

func (t *reading) readOwnHints(now core.Now, out *core.Out) { t.r.readOwn(now, true, out) }

// settle ends the read once R owners have answered, or cannot any more.
func (t *reading) settle(now core.Now, out *core.Out) outcome {
	if t.prefetching {
		return then(wait) // searches and repairs rely on this node's answer
	}
	r := t.r
	verdict, votes := r.quorum().Decide(r.layouts())
	if t.otherDatacentre.asked != "" {
		verdict, votes = quorum.Won, t.otherDatacentre.votes
	}
	switch {
	case verdict == quorum.Lost && t.giveUpAt != core.Never, verdict == quorum.Undecided && t.giveUpAt <= now.Mono:
		return r.writeAfterRead(quorum.Lost)
	case verdict == quorum.Undecided:
		return t.askFurther(now, out)
	case verdict == quorum.Lost:
		r.c.countQuorum(telemetry.QuorumRead, quorum.Lost, votes)
		return finishWith(votes.Result(contract.CodeQuorum, clientop.NotWritten))
	case t.giveUpAt == core.Never && t.otherDatacentre.awaits(now, r, votes, out):
		return then(wait)
	case t.awaitsOwner(now, out), r.awaitsOwningHolder():
		return then(wait)
	case r.lacksSeen():
		return t.findSeen(now, votes, out)
	}
	return r.conclude(now, votes, out)
}

// askFurther asks further nodes while votes are missing. A read that can have a reduced quorum does not wait for nodes
// that cannot be reached.
func (t *reading) askFurther(now core.Now, out *core.Out) outcome {
	r := t.r
	before, asked := r.own.State, false
	r.askMissing(now, t, out)
	for r.rule.Least > 0 && r.own.State == before && !r.quorum().AwaitsVotes() && r.askNext(now, t, out) {
		asked = true
	}
	answeredAsFallback := before != quorum.Done && r.own.State == quorum.Done
	if answeredAsFallback || asked && !r.quorum().AwaitsVotes() {
		return then(settle)
	}
	return then(wait)
}

// findSeen asks the owners that the read has left out for what its client has seen. After them, all members are asked.
func (t *reading) findSeen(now core.Now, votes quorum.Tally, out *core.Out) outcome {
	t.askAll(now, out)
	if t.r.quorum().AwaitsVotes() {
		return then(wait)
	}
	return outcome{next: search, votes: votes}
}

// askAll asks every owner that is not skipped.
func (t *reading) askAll(now core.Now, out *core.Out) {
	r := t.r
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; p.State == quorum.Idle && !r.skips(p.Node) {
			r.ask(now, p, out)
		}
	}
}

func (t *reading) expire(core.Now, *core.Out) outcome {
	r := t.r
	verdict, votes := r.quorum().Decide(r.layouts())
	code := contract.CodeTimeout
	if r.lacksSeen() && (r.found.searches > 0 || verdict == quorum.Won) {
		code = contract.CodeStale
	}
	r.c.countQuorum(telemetry.QuorumRead, quorum.Undecided, votes)
	return finishWith(votes.Result(code, clientop.NotWritten))
}

// relayout starts the read over if the owners may be others.
func (t *reading) relayout(core.Now, *core.Out) outcome {
	if t.r.hasNewOwners() {
		return t.r.readAgain()
	}
	return then(wait)
}

// planHedge sets when one more owner is asked.
func (t *reading) planHedge(now core.Now) {
	r := t.r
	t.hedgeAt = core.Never
	if r.calls.inState(quorum.Idle) == nil || !r.c.config.ReadHedge {
		return
	}
	delay := minHedge
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; p.State == quorum.Asked {
			known, _ := r.c.view.Peer(p.Node)
			delay = max(delay, cmp.Or(known.P95, unknownP95))
		}
	}
	t.hedgeAt = now.Mono + min(delay, r.c.config.PeerTimeout)
}

func (t *reading) due() time.Duration {
	return min(t.hedgeAt, t.giveUpAt, t.otherDatacentre.due(), t.r.holders.due())
}

// tick asks one more owner if it is time to, and has the percentiles of the slow ones show it.
func (t *reading) tick(now core.Now, out *core.Out) outcome {
	r := t.r
	r.holders.tick(now)
	if t.hedgeAt > now.Mono {
		return then(settle)
	}
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; p.State == quorum.Asked {
			peercall.ReportSlow(p.Node, now.Mono-p.sent, out)
		}
	}
	t.hedgeAt = core.Never
	if p := r.calls.inState(quorum.Idle); p != nil && !r.skips(p.Node) {
		r.c.counters.Hedges++
		r.ask(now, p, out)
		t.planHedge(now)
	}
	return then(settle)
}
