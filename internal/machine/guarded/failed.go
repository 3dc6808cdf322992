package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// After a write has failed, the next successful request for its key must complete or outbid it. In a usual round a majority has stored
// a promise before any owner accepts the write, so each later read meets a promise and takes a whole round. A short round stores
// nothing in advance. Instead:
//
//   - Its question has a time limit, and the client gets no error before that. Afterwards a peer has the write or never will.
//   - The proposer shows its promise in memory to the reads that do not ask this peer.
//   - An owner that may have lost such a promise says so, and the read then needs the answers of all owners. So does a list, or
//     else it seals the partition.

// maxAcceptTime limits for how long peers accept a short round. A restarted owner knows only this limit of its earlier rounds.
const maxAcceptTime = 5 * time.Second

// acceptLimit returns the Mono from which no peer may accept a short round for the waiting proposals. ok is false if the question
// would probably arrive too late. own is this node's vote.
func (r *rounds) acceptLimit(now core.Now, own *vote) (until time.Duration, ok bool) {
	m := r.m
	until = now.Mono + maxAcceptTime
	bytes := len(own.State)
	for _, p := range r.waiting {
		if p.Write != nil {
			// From its deadline on, the node that has forwarded a write gives an error without asking this one.
			until = min(until, p.deadline)
			bytes = max(bytes, len(p.Write.Value.Data))
		}
	}
	transfer, trip := peercall.Transfer(bytes, 0), m.longestTrip(r.partition)
	until = min(until, now.Mono+m.config.PeerTimeout+2*trip+transfer)
	slack := until - now.Mono - trip - transfer
	for _, owner := range m.view.Guard.Live[0].Owners(r.partition)[1:] {
		// The allowance for drift grows with the age of a reading, and shortens the limit.
		clock := m.contact(owner.Node).voterClock
		if clock.Remote == 0 || (now.Mono-clock.At)/remoteclock.Drift > slack/2 {
			return 0, false
		}
	}
	return until, true
}

// withLimit returns the question of the running short round for a peer, with the limit on its clock.
func (r *rounds) withLimit(question *core.Accept, to *contact) *core.Accept {
	limited := *question
	limited.Start, limited.AcceptBy = to.voterClock.start, to.voterClock.Earliest(r.short.until)
	return &limited
}

// isTooLate reports whether the limit of a short round has passed.
func (m *Machine) isTooLate(now core.Now, q *core.Accept) bool {
	return q.AcceptBy != 0 && (q.Start != m.config.Start || now.Mono >= q.AcceptBy)
}

// overduePromise returns the promise for a short round whose writes may have failed, or 0.
func (s *shortRound) overduePromise(now core.Now) core.Ballot {
	if !s.undecided || now.Mono < s.until {
		// No client has an error yet. Reads of a key that is being written would otherwise have to wait for its proposer.
		return 0
	}
	return s.promised
}

// promiseForReads returns the highest promise for a key that a read must not overlook.
func (m *Machine) promiseForReads(now core.Now, key kvstore.GuardedKey, own *keystate.Record) core.Ballot {
	if r := m.rounds[string(key.Data())]; r != nil {
		return max(own.Promised, r.short.overduePromise(now))
	}
	return own.Promised
}

// hiddenPromise returns at least each promise of this node in a partition that a scan of its records does not show, or 0.
func (m *Machine) hiddenPromise(now core.Now, p ring.Partition, t tenure) core.Ballot {
	hidden := t.lost
	for _, r := range m.rounds {
		// A new owner copies only once, so it must also hear of a round that may fail later.
		matters := r.short.overduePromise(now) != 0 || r.short.undecided && m.view.Guard.IsChanging()
		if r.partition == p && matters {
			hidden = max(hidden, r.short.promised)
		}
	}
	return hidden
}

// missesNoFailedWrite reports whether the answers to a scan name each key that a failed write can still change.
func (p *page) missesNoFailedWrite() bool {
	isTrusted := func(v *voter) bool { return hasVoted(v) && !v.lostPromise }
	isSealed := func(v *voter) bool { return hasVoted(v) && v.sealed >= p.lost }
	return p.majority(isTrusted) || p.all(hasVoted) || p.majority(isSealed)
}

// hasLostPromise reports whether an owner has answered that it may have lost a promise.
func (p *poll) hasLostPromise() bool {
	return slices.ContainsFunc(p.voters, func(v voter) bool { return v.lostPromise })
}

// all reports whether all owners in each live group count.
func (p *poll) all(counts func(*voter) bool) bool {
	for _, g := range p.guard.Live {
		if p.count(g, counts) < len(g.Owners(p.partition)) {
			return false
		}
	}
	return true
}

// WritesFinalAt returns the Mono from which no other node begins or accepts a write of the waiting clients, if the Machine gets no further
// input. They must not get the errors of Abandon earlier, or they could find a key unchanged first, and changed later.
func (m *Machine) WritesFinalAt() (at time.Duration) {
	for _, t := range m.tasks {
		if r, ok := t.(*request); ok {
			at = max(at, r.finalAt())
		}
	}
	for _, r := range m.rounds {
		if r.short.undecided && slices.ContainsFunc(slices.Concat(r.running, r.waiting), (*proposal).isOwnWrite) {
			at = max(at, r.short.until)
		}
	}
	return at
}

// isOwnWrite reports whether the proposal is a write of this node's client.
func (p *proposal) isOwnWrite() bool { return p.request != nil && p.Write != nil }

// finalAt returns the Mono until which the nodes that were asked so far may begin or accept the request's write.
func (r *request) finalAt() time.Duration {
	at := r.acceptedUntil
	for _, w := range r.unanswered {
		at = max(at, w.until)
	}
	return at
}
