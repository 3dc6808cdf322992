package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A short round asks both questions at once. The first of three owners promises the ballots in memory, and applies the writes to
// its own state, the base. Each other owner accepts the result only if it could have promised the ballots too, and its answer would
// not have changed the result. The two are then a majority, so the round is equal to a usual one.

const (
	// shortOwners is the number of owners with which the proposer and any other owner are a majority.
	shortOwners = 3

	// ceilingStep is how far a ceiling is raised above the present ballot. Each restart may skip so many ballots.
	ceilingStep = 1 << 20
)

// shortRound is what the rounds of a key know about their short ones.
type shortRound struct {
	promised core.Ballot // by this node in memory; 0: no round was short

	until     time.Duration // Mono, from which no peer accepts the question
	undecided bool          // the question was sent, and no round has been decided since; until then, rounds are not short

	askedSelf   bool // this node has answered the question too
	askedToHear bool // it has sent the number of that vote to a peer
	heard       bool // a peer has answered that message
}

// promisedInMemory returns the promise for a key's running short rounds, or 0.
func (pr *proposerRole) promisedInMemory(key kvstore.GuardedKey) core.Ballot {
	if r := pr.rounds[string(key.Data())]; r != nil {
		return r.short.promised
	}
	return 0
}

// mayBeShort reports whether the next round can be short. It raises the ceiling if only that is missing. own is this node's vote.
func (r *rounds) mayBeShort(now core.Now, own *vote, out *core.Out) bool {
	m := r.m
	// A read or background work needs a round because the owners disagree, or have to be asked in any case.
	hasChange := slices.ContainsFunc(r.waiting, func(p *proposal) bool { return !p.isBackground() && !p.onlyReads() })
	if !hasChange || r.short.undecided || r.tries > 0 || r.needsFullDisk || slices.ContainsFunc(r.waiting, (*proposal).isBackground) {
		return false
	}
	if t := m.turns[r.name]; t != nil && now.Mono < t.crowdedUntil {
		// A usual round also takes the writes that arrive during its first question, and puts the one with the most losses first. A
		// short round has changed the key again before a loser is back, so that loser could fail for good.
		return false
	}
	return r.leadsHealthyOwners() && m.hasSpaceForShortRound(r.key, &own.Record) && r.isBelowCeiling(now, own.tenure, out)
}

// leadsHealthyOwners reports whether this node is the first of three owners, and the others will probably accept.
func (r *rounds) leadsHealthyOwners() bool {
	m := r.m
	owners := m.view.Guard.Live[0].Owners(r.partition)
	if m.view.Guard.IsChanging() || len(owners) != shortOwners || owners[0].Node != m.config.Self {
		return false
	}
	return !slices.ContainsFunc(owners[1:], func(d decision.Disk) bool {
		peer, _ := m.view.Peer(d.Node)
		hearsVotes := peer.Answered // see numberFor
		return !m.isAlive(d.Node) || !m.hasDisk(d) || !hearsVotes || m.contact(d.Node).full
	})
}

// hasSpaceForShortRound reports whether this node would give any promise for a key, and accept any state.
func (m *Machine) hasSpaceForShortRound(key kvstore.GuardedKey, own *keystate.Record) bool {
	return m.space.HasSpace() && !m.refusesCacheKey(key, own)
}

// isBelowCeiling reports whether the durable ceiling covers the ballots of the round. It raises a ceiling that is too low.
func (r *rounds) isBelowCeiling(now core.Now, t tenure, out *core.Out) bool {
	m := r.m
	if r.last > t.Ceiling && r.last-m.firstBallot() < renewAt {
		t.Ceiling, t.ceilingBatch = r.last+ceilingStep, m.records.batch
		m.saveClock(now, out) // it is a vote, so peers can recognize a copy of the disk that lacks it
		m.records.putTenure(r.partition, t, out)
	}

	// A promise in memory is lost in a crash. The next process keeps it only if the disk has a ceiling above it.
	isDurable := t.ceilingBatch <= m.records.synced
	return r.last <= t.Ceiling && isDurable
}

// beginShort gives this node's promise, and executes the waiting proposals on its own state. until is the result of acceptLimit.
func (r *rounds) beginShort(now core.Now, own *vote, until time.Duration, out *core.Out) {
	m := r.m
	r.short = shortRound{promised: r.last, until: until}

	// Each erased record raises the promise for missing keys, at one owner a moment before the others. The next new key must begin
	// above it.
	m.notePromise(r.partition, r.last)

	if own.batch == 0 {
		// This node accepts within the step that has a peer's answer, where no prefetch keeps a slow disk from blocking the shard.
		m.records.pinned[r.name] = own.Record
	}
	r.step = preparingShort
	m.listVoters(now, &r.poll, m.view.Guard.Live)
	r.takePrepared(r.find(m.config.Self), m.describe(now, r.key, own))
	r.execute(now, out)
}

// askShort asks the other owners the question of a short round.
func (r *rounds) askShort(now core.Now, out *core.Out) {
	m, question := r.m, r.accept
	self := r.find(m.config.Self)
	base := keystate.HeadOf(r.found.State).Value
	question.First, question.Base = r.first, r.found.Accepted
	question.Expired = base.TTL != 0 && exceedsTTL(base.TTL, self.lived)
	r.step = acceptingShort
	r.short.undecided = true
	for _, p := range r.running {
		p.acceptedUntil = r.short.until
	}
	*self = voter{node: self.node, answer: awaited}
	m.start(r)
	r.askToAccept(now, out)
	r.awaitAnswers(now, len(question.State), 0, out)
	r.followShort(now, out)
	r.settle(now, out)
}

// agreesWithShortRound reports whether a usual round with only the proposer and this owner would have proposed the same state.
func (m *Machine) agreesWithShortRound(now core.Now, q *core.Accept, v *vote) bool {
	if m.isTooLate(now, q) {
		// A client may have an error for one of the writes, and may have found since that it has had no effect.
		return false
	}
	if q.First <= v.highest() {
		// Another round may have one of these ballots. Two values would get the same ballot or version.
		return false
	}
	if v.Accepted > q.Base {
		// The proposer has missed a state, which may be decided. The round would undo it.
		return false
	}
	if isVoid(q.Base, v.Accepted, v.tenure.Sealed) {
		// The base is a failed write, which a list has missed.
		return false
	}
	// One owner's age neither ends a value nor keeps it, because that owner or the others may have been down.
	return q.Expired == m.hasOutlivedTTL(now, &v.Record)
}

// followShort takes this node's next step in a short round.
func (r *rounds) followShort(now core.Now, out *core.Out) {
	m, s := r.m, &r.short
	peer := r.firstAcceptor()
	if peer == "" {
		// No majority has promised the ballots yet. If this node accepted the state, a later round could prefer it to a value
		// that the two others have decided.
		return
	}
	if !s.askedSelf {
		// A message to itself could arrive after the key's next round has loaded its base.
		s.askedSelf = true
		second := *r.accept
		second.First = 0
		e := m.sender.Envelope(m.config.Self, r.partition, r.id, now.Mono+id.MaxMessageAge, &second)
		m.accept(now, &e, &second, out)
	}
	if hasVoted(r.find(m.config.Self)) && !s.askedToHear && !r.hasWon() {
		s.askedToHear = true
		read := &core.Prepare{Guard: r.guard.Name, Key: r.key, Known: r.last, Peeks: true}
		m.send(r.id, peer, r.partition, now.Mono+id.MaxMessageAge, read, out)
	}
}

// firstAcceptor returns a peer that has accepted the short round with the disk that the guard names, or "".
func (r *rounds) firstAcceptor() id.Node {
	for _, owner := range r.guard.Live[0].Owners(r.partition) {
		if v := r.find(owner.Node); hasVoted(v) && v.disk == owner.Instance && v.node != r.m.config.Self {
			return v.node
		}
	}
	return ""
}

// noteWitness handles a further answer of an owner that has voted.
func (r *rounds) noteWitness(now core.Now, e *core.Envelope, out *core.Out) {
	if _, answersRead := e.Msg.(*core.Prepared); answersRead && r.step.isShort() {
		invariant.Check(r.short.askedToHear, "a short round asks only one read")
		r.waitedForVote(now, e.From)
		r.short.heard = true
		r.settle(now, out)
	}
}

// countsInShortRound reports whether an owner's vote helps to decide a short round.
func (r *rounds) countsInShortRound(v *voter) bool {
	if v.node == r.m.config.Self && !r.short.heard {
		// This node has stored no promise, so no peer knows a number of its votes for this round. Nobody could recognize a copy
		// of its disk from just before the vote, and the value would be lost.
		return false
	}
	return hasVoted(v)
}

// fallBack repeats the proposals of a short round in a usual one.
func (r *rounds) fallBack(now core.Now, out *core.Out) {
	r.m.counters.FellBack++
	r.begin(now, true, out)
}

// endShort ends the present round, if it is short.
func (r *rounds) endShort() {
	if r.step.isShort() {
		r.step = pausing
		delete(r.m.records.pinned, r.name)
	}
}

// keepOwnPromise keeps the promise in memory when the rounds of a key end.
func (r *rounds) keepOwnPromise(out *core.Out) {
	m, promised := r.m, r.short.promised
	if promised == 0 {
		return
	}
	if m.view.Guard != nil {
		if own, votes := m.load(r.key, out); votes && own.Promised >= promised {
			return
		}
	}
	// The question may still reach a peer, which then relies on this promise.
	t := m.records.tenures[r.partition]
	t.forgotten = max(t.forgotten, promised)
	if r.short.undecided {
		// One peer may have accepted a write that has failed. Reads that do not ask this peer must not trust this node's record.
		t.lost = max(t.lost, promised)
		m.lostAcceptedUntil = max(m.lostAcceptedUntil, r.short.until)
	}
	m.records.tenures[r.partition] = t
}
