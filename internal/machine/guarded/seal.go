package guarded

import (
	"maps"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// If an owner has lost a promise and another one is silent, a failed write may be at the silent owner alone. A list cannot outbid it
// with a round, because no answer names its key. So it seals the partition, which has the effect of a round for all keys:
//
//  1. A majority of the owners promises, for all keys, to accept no ballot up to the lost one.
//  2. Their records are compared, and each key in which they differ gets a round. Then each of them has all that was decided.
//  3. They store the ballot as their seal. From then on, their records outrank those of other owners with ballots up to the seal.

// sealTries limits the scans of a sealing that follow each other without progress.
const sealTries = 8

// sealing seals a partition for the lists of this node.
type sealing struct {
	page
	ballot  core.Ballot
	members []voter // the owners that get the seal, with their disks
	phase   sealPhase
	tries   int // of the present page
	repairs int // rounds that have not ended
	failure contract.Code
	lists   map[core.ReqID]*listing // that wait, by their tickets
}

// sealPhase says what the present question of a sealing is for.
type sealPhase uint8

const (
	comparing  sealPhase = iota // a page of the members' records
	confirming                  // that all members still vote
	storing                     // the seal
)

// seal lets a list wait until the owners that have answered it have a seal for the promises that they have lost.
func (m *Machine) seal(now core.Now, l *listing, out *core.Out) {
	if s := m.sealings[l.partition]; s != nil {
		s.lists[l.id] = l
		return
	}
	s := &sealing{ballot: l.lost, members: l.sealMembers(), failure: contract.CodeOK, lists: map[core.ReqID]*listing{l.id: l}}
	s.m, s.onAnswer, s.guard, s.partition = m, s.settle, l.guard, l.partition
	m.sealings[s.partition] = s
	s.ask(now, out)
}

// sealMembers returns a majority of the owners that have answered.
func (p *poll) sealMembers() []voter {
	isMember := func(v *voter) bool { return hasVoted(v) && p.guard.Live[0].Owns(v.voted(), p.partition) }
	if !p.majority(isMember) {
		// The new owners are the last choice, because each key that they have not copied yet needs a round.
		isMember = hasVoted
	}
	return slices.DeleteFunc(slices.Clone(p.voters), func(v voter) bool { return !isMember(&v) })
}

// ask asks the members the question of the present phase.
func (s *sealing) ask(now core.Now, out *core.Out) {
	m := s.m
	if s.tries++; s.tries > sealTries || s.failure != contract.CodeOK || s.guard.Name != m.view.Guard.NameOrZero() {
		s.end(now, out)
		return
	}
	question := &core.Scan{Guard: s.guard.Name, After: s.after, Outbids: s.ballot, Seals: s.phase == storing}
	if s.phase != comparing {
		question.Limit.Keys = 1 // the states do not matter any more
	}
	question.ListOptions = question.Bounded()
	m.start(s)
	s.reset(s.after)
	s.voters = slices.Clone(s.members)
	for i := range s.voters {
		m.askVoter(now, &s.ticket, &s.poll, &s.voters[i], question, out)
	}
	m.wakeAt(&s.ticket, now.Mono+m.timeFor(&s.poll, clientop.MaxListBytes, 0))
}

// settle goes on when all members have answered.
func (s *sealing) settle(now core.Now, out *core.Out) {
	hasAll := slices.EqualFunc(s.voters, s.members, func(v, member voter) bool { return hasVoted(&v) && v.disk == member.disk })
	switch {
	case s.has(awaited):
	case !hasAll || s.phase == storing:
		s.end(now, out)
	case s.phase == confirming:
		s.phase = storing
		s.ask(now, out)
	default:
		s.compare(now, out)
	}
}

// compare moves on to the first key in which the members differ, and starts rounds for such keys.
func (s *sealing) compare(now core.Now, out *core.Out) {
	states := s.merged()
	first := slices.IndexFunc(states, s.differs)
	if first < 0 {
		s.after, s.tries = s.through, 0
		if s.through.IsZero() {
			s.endComparison()
		}
		s.ask(now, out)
		return
	}
	if first > 0 {
		s.after, s.tries = states[first-1].Key, 0
	}
	different := slices.DeleteFunc(states, func(state core.AcceptedState) bool { return !s.differs(state) })
	different = different[:min(len(different), maxListReads)]
	s.m.start(s) // further answers do not count
	s.repairs = len(different)
	for _, state := range different {
		s.repair(now, state.Key, out)
	}
}

// endComparison begins the phase that follows the last page.
func (s *sealing) endComparison() {
	// A scan skips a damaged record, and its owner stops voting only afterwards. If the other members have missed that key, their
	// seal would make its last copy void.
	s.phase = confirming
}

// differs reports whether a member may lack a decided state of a key, up to the ballot of the seal. newest is the key's newest state.
func (s *sealing) differs(newest core.AcceptedState) bool {
	return slices.ContainsFunc(s.voters, func(v voter) bool {
		own := s.stateAt(v.node, newest.Key).Ballot
		return own != newest.Ballot && own <= s.ballot
	})
}

// repair starts a round for a key. The next scan follows the last of these rounds.
func (s *sealing) repair(now core.Now, key kvstore.GuardedKey, out *core.Out) {
	p := &proposal{Propose: &core.Propose{Key: key}, deadline: now.Mono + peercall.AnswerTime}
	p.done = func(now core.Now, _ *clientop.GuardedValue) {
		if p.code == contract.CodeStorageFull || p.code == contract.CodeWrongClock { // a further try would fail too
			s.failure = p.code
		}
		if s.repairs--; s.repairs == 0 {
			s.m.wakeAt(&s.ticket, now.Mono)
		}
	}
	s.m.propose(now, p, out)
}

func (s *sealing) wake(now core.Now, out *core.Out) {
	if s.has(awaited) { // the lists may find other members
		s.end(now, out)
		return
	}
	s.ask(now, out)
}

// end lets the waiting lists scan again, which shows them whether the partition is sealed.
func (s *sealing) end(now core.Now, out *core.Out) {
	m := s.m
	next := now.Mono + lastPause
	if s.phase == storing && s.majority(hasVoted) {
		next = now.Mono
	}
	m.end(&s.ticket)
	delete(m.sealings, s.partition)
	for _, ticket := range slices.Sorted(maps.Keys(s.lists)) {
		switch l := s.lists[ticket]; {
		case l.id != ticket: // it has ended
		case s.failure != contract.CodeOK:
			l.end(clientop.Result{Code: s.failure}, out)
		default:
			m.wakeAt(&l.ticket, min(next, l.due))
		}
	}
}

// voteForSeal does what a Scan of a sealing asks of an owner. It returns why this node refuses that, or 0.
func (m *Machine) voteForSeal(now core.Now, p ring.Partition, q *core.Scan, out *core.Out) core.Refusal {
	if q.Outbids == 0 {
		return 0
	}
	if int(p) >= m.view.Guard.Partitions() || q.Outbids.Guard() > q.Guard.Number {
		return core.RefusedInvalid
	}
	t, votes := m.tenure(p, out)
	if !votes {
		return core.RefusedNotOwner
	}
	needsPromise, needsSeal := t.forgotten <= q.Outbids || t.Ceiling <= q.Outbids, q.Seals && t.Sealed < q.Outbids
	if needsPromise {
		// A round with a lower ballot could otherwise be decided after the comparison, and the seal of another member would undo it.
		t.forgotten = max(t.forgotten, q.Outbids+1)
		t.Ceiling, t.ceilingBatch = max(t.Ceiling, q.Outbids+1), m.records.batch
	}
	if needsSeal {
		t.Sealed = q.Outbids
	}
	if needsPromise || needsSeal {
		m.saveClock(now, out)
		m.records.putTenure(p, t, out)
	}
	return 0
}

// rankOf returns the ballot by which a round compares an owner's answer with the others.
func rankOf(a *core.Prepared) core.Ballot { return max(a.Accepted, a.Sealed) }

// isSealedAbove reports whether an owner's answer has its rank from the seal, and not from its state.
func isSealedAbove(a *core.Prepared) bool { return a.Sealed > a.Accepted }

// isVoid reports whether an owner's seal shows that another owner's state with a ballot was never decided. own is the ballot that the
// owner with the seal has accepted.
func isVoid(ballot, own, sealed core.Ballot) bool { return own < ballot && ballot <= sealed }
