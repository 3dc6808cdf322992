package guarded

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// A read asks the spare owners if the chosen ones have not answered within spareFactor times the usual time, but at least
	// minSpareDelay. That is how long a frozen owner delays reads, until they choose another one.
	spareFactor   = 4
	minSpareDelay = 3 * time.Millisecond
)

// mayReadHere reports whether this node should try to answer a request itself, before it asks the key's proposer.
func (r *request) mayReadHere() bool {
	m := r.m
	// Only the proposer knows the reservations, so it gets the reads of transactions that must respect them.
	isPlainRead := r.checks || r.Op == clientop.OpGuardedGet && (r.Guarded.Step == nil || r.Guarded.AtAnyOwner)
	if !isPlainRead || r.triedHere || len(r.asked) > 0 || !m.asksOnlyMajority(r.partition) {
		return false
	}
	running := m.rounds[string(r.key.Data())]
	return running == nil || running.step == reading
}

// beginRead asks the single question of the waiting reads. If votes is false, own says nothing about this node's record.
func (r *rounds) beginRead(now core.Now, own *vote, votes bool, out *core.Out) {
	m := r.m
	if votes && m.looksUnsettled(now, own) && r.passOnTentative(now, out) {
		r.begin(now, true, out)
		return
	}
	r.question.Peeks = !slices.ContainsFunc(r.waiting, func(p *proposal) bool { return !p.Peeks })
	r.step, r.running, r.waiting = reading, r.waiting, nil
	m.start(r)
	m.listVoters(now, &r.poll, m.view.Guard.Live)
	chosen, ok := m.chooseReaders(&r.poll)
	if !ok || r.tries > 0 {
		r.askSpares(now, out)
		r.settle(now, out)
		return
	}
	var trip time.Duration
	for _, v := range chosen {
		peer, _ := m.view.Peer(v.node)
		trip = max(trip, peer.Trip)
		m.askVoter(now, &r.ticket, &r.poll, v, r.question, out)
	}
	r.readOwn(now, own, votes, out)
	m.wakeAt(&r.ticket, now.Mono+r.spareDelay()+trip)
	r.settle(now, out)
}

// spareDelay returns for how long a read waits for the chosen owners, beside the round trip.
func (r *rounds) spareDelay() time.Duration {
	if isLarge(len(r.known)) {
		// The chosen owners need some time to load the record, and a spare one would load it too.
		return minPatience
	}
	return r.m.readPatience()
}

// readPatience is spareDelay for small values.
func (pr *proposerRole) readPatience() time.Duration {
	return min(max(spareFactor*pr.usualRead, minSpareDelay), minPatience)
}

// noteReadTime notes for how long a question has waited.
func (pr *proposerRole) noteReadTime(took time.Duration) {
	pr.usualRead += (min(took, minPatience) - pr.usualRead) / 16
}

// looksUnsettled reports whether this node's record shows that a single question will probably not answer a read.
func (m *Machine) looksUnsettled(now core.Now, own *vote) bool {
	value := keystate.HeadOf(own.State).Value
	isBeingWritten := own.batch != 0 || own.Promised > own.Accepted
	return isBeingWritten || keystate.HoldIn(own.State) != nil || isExpired(&value, m.lived(now, &own.Record), now.Wall)
}

// chooseReaders returns the peers that form a majority with this node. ok is false if a read must ask all owners.
func (m *Machine) chooseReaders(p *poll) (peers []*voter, ok bool) {
	if !m.asksOnlyMajority(p.partition) {
		return nil, false
	}
	// Each node begins behind itself, so that the owners share the reads.
	self := slices.IndexFunc(p.voters, func(v voter) bool { return v.node == m.config.Self })
	peers = make([]*voter, 0, len(p.voters))
	for i := 1; i < len(p.voters); i++ {
		if v := &p.voters[(self+i)%len(p.voters)]; m.isAlive(v.node) && !m.contact(v.node).late {
			peers = append(peers, v)
		}
	}
	needed := p.guard.Live[0].Majority(p.partition) - 1
	if len(peers) < needed {
		return nil, false
	}
	slices.SortStableFunc(peers, func(a, b *voter) int {
		x, _ := m.view.Peer(a.node)
		y, _ := m.view.Peer(b.node)
		return cmp.Compare(x.Trip, y.Trip)
	})
	return peers[:needed], true
}

// readOwn adds this node's answer to a read.
func (r *rounds) readOwn(now core.Now, own *vote, votes bool, out *core.Out) {
	m := r.m
	self := r.find(m.config.Self)
	if isDurable := own.batch == 0; !votes || !isDurable {
		// The answer to a message waits until the record is durable. After a power loss, only a minority might have the value
		// otherwise, and the next read would miss it.
		m.askVoter(now, &r.ticket, &r.poll, self, r.question, out)
		return
	}
	r.takePrepared(self, m.describe(now, r.key, own))
	if !r.question.Peeks {
		m.noteCacheRead(now, r.key, own.State)
	}
}

// needsSpares reports whether the chosen owners cannot answer a read alone.
func (r *rounds) needsSpares() bool {
	// One owner's age does not decide on an expiry, so a further answer may be needed.
	return r.has(spare) && (!r.majority(mayVote) || slices.ContainsFunc(r.voters, r.reportsExpiry) || r.needsAllOwners())
}

// needsAllOwners reports whether a majority agrees on the answer to a read, but only with an owner that may have lost a promise.
func (r *rounds) needsAllOwners() bool {
	return r.step == reading && r.hasLostPromise() && r.majority(r.agrees) && !r.isSettled()
}

// agrees reports whether an owner has the newest state that a read has found, and knows of no later round.
func (r *rounds) agrees(v *voter) bool { return hasVoted(v) && v.ballot == r.found.Accepted && v.quiet }

// isSettled reports whether the newest state that a read has found is decided, and no write that has failed can replace it.
func (r *rounds) isSettled() bool {
	// The lost promise may be that of a short round which only one peer has accepted, so the read needs each peer.
	return r.majority(func(v *voter) bool { return r.agrees(v) && !v.lostPromise }) || r.all(r.agrees)
}

// noteLatePeers lets the next reads avoid the peers that have not answered this one yet.
func (m *Machine) noteLatePeers(p *poll) {
	for _, v := range p.voters {
		if v.answer == awaited && v.node != m.config.Self {
			m.contact(v.node).late = true
		}
	}
}

// askSpares asks the remaining owners for a read.
func (r *rounds) askSpares(now core.Now, out *core.Out) {
	m := r.m
	m.askSpares(now, &r.ticket, &r.poll, r.question, out)
	r.awaitAnswers(now, len(r.known), r.tries, out)
}

// endRead answers the reads if a majority has the same state and no round is under way. Otherwise a whole round follows.
func (r *rounds) endRead(now core.Now, out *core.Out) {
	invariant.Check(!slices.ContainsFunc(r.running, func(p *proposal) bool { return p.Write != nil }), "a single question answers only reads")
	r.m.noteReadTime(now.Mono - r.asked)
	if !r.isSettled() {
		// The newest state may be undecided. If this read showed it, the next one could ask other owners, and show
		// the older state again.
		r.begin(now, false, out)
		return
	}
	if !r.decode(now, out) {
		return
	}
	if r.agreesOnExpiry(now) {
		// An expiry is decided like a write. A node with a slower clock could otherwise show the value after this
		// read has shown it as expired.
		r.begin(now, false, out)
		return
	}
	r.reportUse(now, out)
	r.succeed(now, new(r.result(now)), out)
}

// reportUse tells the owners that a read has not asked about the use of a cache's value. They would evict the hottest keys otherwise.
func (r *rounds) reportUse(now core.Now, out *core.Out) {
	m := r.m
	if r.question.Peeks || !r.next.Value.Exists() || m.view.Guard == nil || m.evictorOf(r.key.Database()) == nil {
		return
	}
	for _, v := range r.voters {
		if v.answer == spare {
			m.sendUse(now, v.node, r.partition, r.key, out)
		}
	}
}

func (m *Machine) sendUse(now core.Now, to id.Node, p ring.Partition, key kvstore.GuardedKey, out *core.Out) {
	m.send(m.sender.NewWideID(), to, p, now.Mono+peercall.AnswerTime, &core.Prepare{Guard: m.view.Guard.Name, Key: key, OnlyUse: true}, out)
}

// passOnTentative passes the tentative reads on to the key's proposer, and reports whether there were any. A round of this node
// would compete with its rounds.
func (r *rounds) passOnTentative(now core.Now, out *core.Out) bool {
	before := len(r.waiting)
	r.waiting = slices.DeleteFunc(r.waiting, func(p *proposal) bool {
		if p.tentative {
			r.m.passOn(now, p, out)
		}
		return p.tentative
	})
	return len(r.waiting) < before
}

func (m *Machine) passOn(now core.Now, p *proposal, out *core.Out) {
	m.answer(now, p, core.Proposed{Code: contract.CodeOverloaded, Again: true}, out)
}

// asksOnlyMajority reports whether reads of a partition ask this node and as few other owners as possible.
func (m *Machine) asksOnlyMajority(p ring.Partition) bool {
	return m.hasStableVote() && m.view.Guard.Live[0].Owns(m.disk(), p)
}
