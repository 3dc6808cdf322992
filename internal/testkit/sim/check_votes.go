package sim

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// recentProposals is the number of a key's latest accepted proposals with which a vote is compared.
const recentProposals = 32

// voteChecker follows the questions and votes of the rounds for guarded keys. Clients notice a wrong vote only if further faults
// follow before the next round repairs the key, which is seldom.
type voteChecker struct {
	*facts
	keys      map[keyInGuard]*keyVotes
	questions map[questionID]*question
	heard     [maxNodes]uint64 // the highest number of each node's votes that has reached a peer
}

type keyInGuard struct {
	key   string
	guard ring.Name
}

// questionID names a question as its answers do.
type questionID struct {
	start uint64
	req   core.ReqID
}

// keyVotes has the votes for a key by one guard.
type keyVotes struct {
	key      kvstore.GuardedKey
	promised [maxNodes]core.Ballot // by index; the highest promise that has left each owner
	accepted []*question           // the recent proposals that an owner has accepted
	erased   core.Ballot           // the highest one whose records the owners may erase
	excused  bool                  // an owner has voted with an old copy of its disk
}

// question is a Prepare that asks for a promise, or an Accept.
type question struct {
	of          *keyVotes
	first, last core.Ballot  // first is 0 in the second question of a usual round
	proposal    *core.Accept // nil in a Prepare
	majority    int          // 0 while the owners change

	acceptors uint32 // the owners whose votes for the proposal have left them, as bits
	peerVotes uint32 // those of its peers' votes that have reached the proposer, as bits
	ownVote   uint64 // the number of the proposer's vote; 0: it has cast none
}

func (q *question) isShort() bool { return q.proposal != nil && q.first != 0 }

func (q *question) isDecided() bool {
	return q.majority > 0 && bits.OnesCount32(q.acceptors) >= q.majority
}

// skips reports whether q is a short round that would undo a decided proposal.
func (q *question) skips(other *question) bool {
	isBetween := q.isShort() && q.proposal.Base < other.last && other.last < q.last
	return isBetween && other.isDecided() && other.last > q.of.erased
}

func newVoteChecker(w *facts) *voteChecker {
	return &voteChecker{facts: w, keys: map[keyInGuard]*keyVotes{}, questions: map[questionID]*question{}}
}

// excuseAll ends the checks of all keys so far, until the next guard.
func (c *voteChecker) excuseAll() {
	for _, k := range c.keys {
		k.excused = true
	}
}

func (c *voteChecker) votesOf(key kvstore.GuardedKey, guard ring.Name) *keyVotes {
	name := keyInGuard{string(key.Data()), guard}
	if c.keys[name] == nil {
		c.keys[name] = &keyVotes{key: key}
	}
	return c.keys[name]
}

// questionOf returns the question to which a message belongs, or nil if it is not checked.
func (c *voteChecker) questionOf(e *core.Envelope) *question {
	if e.Req.Machine() != core.MachineGuarded {
		return nil
	}
	if q := c.questions[questionID{e.Start, e.Req}]; q != nil && !q.of.excused {
		return q
	}
	return nil
}

// noteSend handles a message in the step that creates it.
func (c *voteChecker) noteSend(s sent) {
	switch m := s.envelope.Msg.(type) {
	case *core.Prepare:
		if m.Last != 0 {
			c.noteQuestion(s, &question{of: c.votesOf(m.Key, m.Guard), first: m.First, last: m.Last})
		}
	case *core.Accept:
		c.noteQuestion(s, &question{of: c.votesOf(m.Key, m.Guard), first: m.First, last: m.Ballot, proposal: m})
	case *core.Erase:
		k := c.votesOf(m.Key, m.Guard)
		k.erased = max(k.erased, m.Ballot)
	default:
		if q := c.grantedBy(s.envelope); q != nil {
			c.checkVote(s, q)
		}
	}
}

// noteQuestion notes a question when it is sent to the first owner.
func (c *voteChecker) noteQuestion(s sent, q *question) {
	name := questionID{s.envelope.Start, s.envelope.Req}
	if c.questions[name] != nil || q.of.excused {
		return
	}
	c.questions[name] = q
	if guard := s.loop.view.Guard; !guard.IsChanging() {
		q.majority = guard.Live[0].Majority(s.envelope.Partition)
	}
	if q.isShort() { // the question is also the proposer's promise
		c.checkPromise(s.by, q)
		q.of.notePromise(s.by, q.last)
	}
}

func (k *keyVotes) notePromise(p *process, b core.Ballot) {
	k.promised[p.index] = max(k.promised[p.index], b)
}

// grantedBy returns the question for which a message is a vote, or nil.
func (c *voteChecker) grantedBy(e *core.Envelope) *question {
	switch m := e.Msg.(type) {
	case *core.Prepared:
		if q := c.questionOf(e); m.Granted && q != nil && q.proposal == nil { // a short round also asks a read
			return q
		}
	case *core.Accepted:
		if m.Granted {
			return c.questionOf(e)
		}
	}
	return nil
}

// checkVote checks a vote when it is cast.
func (c *voteChecker) checkVote(s sent, q *question) {
	isOwnShortRound := q.isShort() && s.envelope.To == s.by.id
	if isOwnShortRound {
		q.ownVote = voteNumberIn(s.loop.out.Writes)
	}
	if q.first != 0 && !isOwnShortRound {
		c.checkPromise(s.by, q)
	} else if promised := q.of.promised[s.by.index]; q.last < promised {
		c.fail("promise", "%v accepts ballot %d for %v, although it has promised %d", s.by.id, q.last, q.of.key, promised)
	}
}

// checkPromise checks that an owner promises only higher ballots than before.
func (c *voteChecker) checkPromise(p *process, q *question) {
	if promised := q.of.promised[p.index]; q.first <= promised {
		c.fail("promise", "%v promises the ballots %d to %d for %v, although it has promised %d", p.id, q.first, q.last, q.of.key, promised)
	}
}

// voteNumberIn returns the number of the votes in a batch, or 0.
func voteNumberIn(batch []kvstore.Write) uint64 {
	i := slices.IndexFunc(batch, func(w kvstore.Write) bool { return core.IsVoteClockKey(w.Key) })
	if i < 0 {
		return 0
	}
	clock, _ := core.DecodeVoteClock(batch[i].Value)
	return clock.Number
}

// noteDeparture handles a message when it leaves its node. A vote binds its owner only then, because a crash may undo it before.
func (c *voteChecker) noteDeparture(p *process, e *core.Envelope) {
	q := c.grantedBy(e)
	if q == nil {
		return
	}
	k := q.of
	k.notePromise(p, q.last)
	if q.proposal == nil {
		return
	}
	q.acceptors |= 1 << p.index
	if !slices.Contains(k.accepted, q) {
		k.accepted = append(k.accepted[max(0, len(k.accepted)+1-recentProposals):], q)
	}
	for _, other := range k.accepted {
		c.checkAgreement(q, other)
	}
}

// checkAgreement checks that two accepted proposals cannot lead to different histories of their key.
func (c *voteChecker) checkAgreement(a, b *question) {
	if a.last < b.last {
		a, b = b, a
	}
	switch {
	case a.last == b.last && !bytes.Equal(a.proposal.State, b.proposal.State):
		c.fail("agreement", "owners accept two states of %v with ballot %d", a.of.key, a.last)
	case a.skips(b):
		c.fail("agreement", "an owner accepts ballot %d for %v with the base %d, although a majority accepts %d", a.last, a.of.key, a.proposal.Base, b.last)
	}
}

// noteDelivery handles a message after a shard's step. If the message has decided a short round with the proposer's own vote, a peer
// must be able to recognize a copy of the proposer's disk that lacks this vote.
func (c *voteChecker) noteDelivery(p *process, l *loop, e *core.Envelope) {
	from := peerIndex(e.From)
	if from != p.index {
		c.heard[from] = max(c.heard[from], e.Voted)
	}
	q := c.questions[questionID{e.Start, e.Req}]
	if !e.Reply || q == nil || !q.isShort() {
		return
	}
	if from != p.index && c.grantedBy(e) != nil {
		q.peerVotes |= 1 << from
	}
	var counters telemetry.Counters
	l.shard.Count(&counters)
	hasDecided := counters.Guarded.Short > l.shortRounds
	l.shortRounds = counters.Guarded.Short

	needsOwnVote := !q.of.excused && bits.OnesCount32(q.peerVotes) < q.majority
	if hasDecided && needsOwnVote && c.heard[p.index] < q.ownVote {
		c.fail("witness", "%v decides ballot %d for %v with its own vote, whose number no peer has heard", p.id, q.last, q.of.key)
	}
}
