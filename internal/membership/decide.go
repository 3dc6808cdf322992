package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

const (
	decisionsRecord = "decisions"
	votesRecord     = "votes"
	leftRecord      = "left"

	// maxChanges limits the changes of operators that wait at the same time.
	maxChanges = 16

	// proposalTimeout is how long a proposal waits for answers before it asks again.
	proposalTimeout = time.Second

	// proposalPause is the mean pause after a proposal that a later one has defeated. It doubles
	// with each defeat, up to maxDefeats times, so that proposers do not defeat each other for
	// ever.
	proposalPause = 100 * time.Millisecond
	maxDefeats    = 6

	// unfinishedAfter is how long an accepted value may stay undecided. Then its proposer has
	// probably stopped, and a voter completes the decision.
	unfinishedAfter = 3 * time.Second
)

// decisions is what this node knows as decided, and its part in the next decision. Package
// decision has the protocol.
type decisions struct {
	state decision.State
	votes decision.Votes
	// acceptedAt is when this node has accepted votes.Value, or the time of its start.
	acceptedAt time.Duration

	changes []change // of operators, the oldest first
	wanted  ownChange

	proposal *decision.Proposal // nil: this node proposes nothing
	current  change             // what the proposal is for
	found    bool               // the proposal completes an earlier value instead
	due      time.Duration      // when to ask again, or to begin the next proposal
	defeats  int                // proposals in a row that later ones have defeated
	round    uint64             // the highest one of a ballot that this node knows
	own      ownVote
}

// change is a change of the decisions.
type change struct {
	request *core.Request // nil: this node wants it without an operator
	notes   []string      // for the operator
	lost    []decision.Disk
	// apply returns the changed decisions. If it refuses, it says why.
	apply func(decision.State) (next decision.State, notes []string, refusal string)
}

// ownVote is this node's own answer to its proposal. It counts when it is durable.
type ownVote struct {
	answer decision.Answer
	flush  uint64 // 0: there is none
}

// ownDisk returns this node's data directory.
func (m *Machine) ownDisk() decision.Disk {
	return decision.Disk{Node: m.self.ID, Instance: m.self.Instance}
}

// loadDecisions reads the decisions and votes from the store.
func (m *Machine) loadDecisions() (err error) {
	if m.decisions.state, _, err = readRecord(m.store, decisionsRecord, decision.DecodeState); err != nil {
		return err
	}
	if err := checkFormat(&m.decisions.state); err != nil {
		return err
	}
	if m.decisions.votes, _, err = readRecord(m.store, votesRecord, decision.DecodeVotes); err != nil {
		return err
	}
	_, m.hasLeft, err = readRecord(m.store, leftRecord, func([]byte) (struct{}, error) { return struct{}{}, nil })
	return err
}

// learn takes newer decisions from another member. It returns an error if they have removed
// this node's disk, or if this program is too old for them.
func (m *Machine) learn(now core.Now, from id.Node, s *decision.State) error {
	d := &m.decisions
	if s.Number <= d.state.Number {
		return nil
	}
	if err := checkFormat(s); err != nil {
		return err
	}
	if expelled, err := m.obeyRemoval(from, s); expelled || err != nil {
		return err
	}
	d.state, d.proposal, d.own, d.defeats = *s, nil, ownVote{}, 0
	d.due = now.Mono
	m.dirty.decisions = true
	m.forgetRemoved(s)
	m.viewDirty, m.wantedStale, m.phaseCheckDue, m.upkeepDue, m.statusesStale, m.changed = true, true, true, true, true, true
	m.statusDue = now.Mono // a peer's program may be too old by now
	return nil
}

// obeyRemoval returns an error if decisions have removed this node's disk, alone or with its site. If they did so by
// force, this node goes on with those that were removed with it.
func (m *Machine) obeyRemoval(from id.Node, s *decision.State) (expelled bool, err error) {
	r, _ := s.FindRemoved(m.ownDisk())
	site, whole := s.FindRemovedSite(m.self.Site)
	switch {
	case !removes(s, &m.self) || bug.On(bug.KeepRemovedDisk):
		return false, nil
	case r.Forced:
		m.expelledBy = from
		return true, nil
	case whole:
		return false, fmt.Errorf("%w: it belongs to a layout that no longer exists, because datacentre %s was removed; its data is an old copy", core.ErrRemoved, site.Datacentre)
	}
	return false, core.ErrRemoved
}

// forgetRemoved forgets the peers and the sites that decisions have removed.
func (m *Machine) forgetRemoved(s *decision.State) {
	m.removePeers(func(p *peer) bool { return removes(s, &p.rec) })
	m.dropRemovedSites()
}

// removePeers forgets some peers.
func (m *Machine) removePeers(remove func(p *peer) bool) {
	before := len(m.peers)
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		if !remove(p) {
			return false
		}
		m.noteStatusChange(p.rec.ID, p.health.status, core.NoStatus)
		return true
	})
	if len(m.peers) < before {
		m.updates = slices.DeleteFunc(m.updates, remove)
		m.sortByHash()
		m.dirty.members = true
	}
}

// isGone reports whether a member of a layout was removed from the cluster.
func (m *Machine) isGone(n id.Node, l *ring.Layout) bool {
	return !m.isKnown(n) && l.Has(n) && m.anyDecisions(func(s *decision.State) bool { return s.IsGone(n, l.Name()) })
}

// addChange adds an operator's change to those that wait.
func (m *Machine) addChange(now core.Now, c change, out *core.Out) {
	d := &m.decisions
	if len(d.changes) >= maxChanges {
		m.answerChange(&c, core.CodeOverloaded, fmt.Sprintf("%d other changes are waiting; try again later", len(d.changes)), out)
		return
	}
	d.changes = append(d.changes, c)
	if d.proposal == nil || d.current.request == nil {
		d.proposal, d.due = nil, now.Mono
	}
}

// answerChange answers the operator who has requested a change.
func (m *Machine) answerChange(c *change, code core.Code, detail string, out *core.Out) {
	if c.request == nil {
		return
	}
	m.decisions.changes = slices.DeleteFunc(m.decisions.changes, func(o change) bool { return o.request == c.request })
	out.Replies = append(out.Replies, core.Reply{Request: c.request, Result: core.Result{Code: code}, Detail: detail, Notes: c.notes})
}

// advanceDecisions gives up changes that are late, and begins or repeats a proposal.
func (m *Machine) advanceDecisions(now core.Now, out *core.Out) {
	d := &m.decisions
	if !m.canSend() {
		return
	}
	for _, c := range slices.Clone(d.changes) {
		if c.request.Deadline <= now.Mono {
			m.answerChange(&c, core.CodeQuorum, m.describeSilent(), out)
			if d.current.request == c.request {
				d.proposal = nil
			}
		}
	}
	m.updateOwnChange(now)
	if now.Mono < m.nextProposal() {
		return
	}
	switch {
	case len(d.changes) == 0 && d.wanted.kind == nothing:
		d.proposal, d.due = nil, 0 // it is no longer needed
		return
	case d.proposal != nil:
		m.askVoters(now, d.proposal.Silent(), out)
		return
	case len(d.changes) > 0:
		d.current = d.changes[0]
	default:
		d.current = d.wanted.change
	}
	m.propose(now, out)
}

// nextProposal returns when to begin or repeat a proposal.
func (m *Machine) nextProposal() time.Duration {
	d := &m.decisions
	switch {
	case m.cluster == 0 || !m.layoutsDurable() && d.state.Number == 0:
		return core.Never
	case d.proposal != nil || len(d.changes) > 0:
		return d.due
	case d.wanted.kind == nothing:
		return core.Never
	}
	return max(d.due, d.wanted.at)
}

// nextDecision returns when advanceDecisions is due.
func (m *Machine) nextDecision() time.Duration {
	at := min(m.nextProposal(), m.unfinishedAt())
	for _, c := range m.decisions.changes {
		at = min(at, c.request.Deadline)
	}
	return at
}

// propose begins the first round of a new proposal.
func (m *Machine) propose(now core.Now, out *core.Out) {
	d := &m.decisions
	base := d.state
	if base.Number == 0 { // the cluster comes from an older release
		base = base.WithVoters(m.disksOf(m.newestLayout()))
	}
	if replaced := m.replacedDisks(base.Voters); len(replaced) > 0 && len(replaced) == len(base.Voters) {
		for i := range replaced { // nobody could ever vote again, so the new disks of these nodes do
			rec, _ := m.record(replaced[i].Node)
			replaced[i] = rec.Disk()
		}
		base = base.WithVoters(replaced)
	}
	d.round++
	d.proposal = decision.NewProposal(base, decision.Ballot{Round: d.round, Start: m.cfg.Start})
	d.proposal.Lost = slices.Concat(d.current.lost, m.replacedDisks(base.Voters))
	d.found = false
	m.askVoters(now, base.Voters, out)
}

// replacedDisks returns the voters whose nodes have returned with empty disks. Their votes are
// lost. Otherwise a cluster of two nodes could never decide again after the loss of a disk.
func (m *Machine) replacedDisks(voters []decision.Disk) (lost []decision.Disk) {
	for _, v := range voters {
		if rec, ok := m.record(v.Node); ok && rec.Instance != v.Instance {
			lost = append(lost, v)
		}
	}
	return lost
}

// disksOf returns the disks of a layout's members, except of those that were removed.
func (m *Machine) disksOf(l *ring.Layout) []decision.Disk {
	var disks []decision.Disk
	for _, member := range l.Members() {
		if rec, ok := m.record(member.ID); ok {
			disks = append(disks, rec.Disk())
		}
	}
	return disks
}

// areLost reports whether all these voters are lost, and an operator has removed lost nodes by force.
func (d *decisions) areLost(voters []decision.Disk) bool {
	return len(d.current.lost) > 0 && !slices.ContainsFunc(voters, func(v decision.Disk) bool { return !slices.Contains(d.proposal.Lost, v) })
}

// disksLeft returns the disks of the newest layout's members that decisions have not removed.
func (m *Machine) disksLeft(s *decision.State) []decision.Disk {
	return slices.DeleteFunc(m.disksOf(m.newestLayout()), func(d decision.Disk) bool {
		_, removed := s.FindRemoved(d)
		return removed
	})
}

// askVoters asks some voters the question of the present round. If this node is a voter, its
// own vote counts when it is durable. If an operator has said that all voters are lost, nobody
// needs to agree.
func (m *Machine) askVoters(now core.Now, voters []decision.Disk, out *core.Out) {
	d := &m.decisions
	d.due = now.Mono + proposalTimeout
	q := d.proposal.Question()
	if d.areLost(q.Base.Voters) {
		m.endRound(now, out)
		return
	}
	for _, voter := range voters {
		if voter == m.ownDisk() {
			d.own = ownVote{m.vote(now, &q), m.lastFlush + 1}
			continue
		}
		i, ok := m.findPeer(voter.Node)
		if !ok || m.peers[i].rec.Disk() != voter {
			continue
		}
		m.send(now, core.Envelope{
			To: voter.Node, Addr: m.peers[i].rec.Addr, Req: m.reqID(memberSlot(voter.Node)), Msg: &core.Vote{Question: q},
		}, m.cluster, out)
	}
}

// vote answers a question and marks the votes as changed.
func (m *Machine) vote(now core.Now, q *decision.Question) decision.Answer {
	d := &m.decisions
	a := d.votes.Answer(&d.state, q)
	if a.Yes {
		d.acceptedAt = now.Mono
		m.dirty.votes = true
	}
	d.round = max(d.round, q.Ballot.Round)
	return a
}

// handleVote answers a member's question when the vote is durable.
func (m *Machine) handleVote(now core.Now, e *core.Envelope, q *decision.Question, out *core.Out) {
	i, ok := m.findPeer(e.From)
	if !ok || m.peers[i].rec.Instance != e.Instance {
		m.counters.Invalid++ // it was removed, or its record has not arrived yet
		return
	}
	if !m.isOfOwnSite(&q.Base) {
		return
	}
	addr := m.peers[i].rec.Addr
	if out.Failed = m.learn(now, e.From, &q.Base); out.Failed != nil {
		return
	}
	a := m.vote(now, q)
	var reply core.Out
	m.send(now, core.Envelope{To: e.From, Addr: addr, Req: e.Req, Reply: true, Msg: &core.Voted{Answer: a}}, m.cluster, &reply)
	out.SendsHeld = append(out.SendsHeld, reply.Sends...)
}

// handleVoted handles a voter's answer.
func (m *Machine) handleVoted(now core.Now, e *core.Envelope, a *decision.Answer, out *core.Out) {
	if i, ok := m.findPeer(e.From); !ok || m.peers[i].rec.Instance != e.Instance || a.Decided.Number > 0 && !m.isOfOwnSite(&a.Decided) {
		return
	}
	if out.Failed = m.learn(now, e.From, &a.Decided); out.Failed == nil {
		m.takeVote(now, decision.Disk{Node: e.From, Instance: e.Instance}, a, out)
	}
}

// takeVote counts a vote.
func (m *Machine) takeVote(now core.Now, from decision.Disk, a *decision.Answer, out *core.Out) {
	d := &m.decisions
	d.round = max(d.round, a.Promised.Round)
	if d.proposal == nil || a.Ballot != d.proposal.Question().Ballot {
		return
	}
	if !a.Yes { // a later proposal is under way
		pause := proposalPause << min(d.defeats, maxDefeats)
		d.proposal, d.due = nil, now.Mono+time.Duration(m.rng.Int64N(int64(2*pause)))
		d.defeats++
		return
	}
	d.proposal.Take(from, a)
	m.endRound(now, out)
}

// endRound begins the next round, or makes the decision, if enough voters have agreed.
func (m *Machine) endRound(now core.Now, out *core.Out) {
	d := &m.decisions
	if !d.proposal.Agreed() {
		return
	}
	value, second := d.proposal.Value()
	if second {
		m.decided(now, value, out)
		return
	}
	if value, d.found = d.proposal.Found(); !d.found {
		base := d.proposal.Question().Base
		next, notes, refusal := d.current.apply(base)
		d.current.notes = notes
		switch {
		case refusal != "":
			d.proposal = nil
			m.answerChange(&d.current, core.CodeRefused, refusal, out)
			return
		case next.Equal(&base) && base.Equal(&d.state): // it was decided before
			d.proposal = nil
			m.answerChange(&d.current, core.CodeOK, "", out)
			return
		}
		if d.areLost(next.Voters) {
			next = next.WithVoters(m.disksLeft(&next))
		}
		value = markForced(next, &base, len(d.current.lost) > 0 && !d.proposal.ByMajority())
	}
	d.proposal.Propose(value)
	m.askVoters(now, d.proposal.Question().Base.Voters, out)
}

// markForced marks the new removals if they have no majority.
func markForced(next decision.State, base *decision.State, forced bool) decision.State {
	if !forced {
		return next
	}
	next.Removed = slices.Clone(next.Removed)
	for i := range next.Removed {
		if _, before := base.FindRemoved(next.Removed[i].Disk); !before {
			next.Removed[i].Forced = true
		}
	}
	return next
}

// decided handles the end of a proposal.
func (m *Machine) decided(now core.Now, value decision.State, out *core.Out) {
	current, found := m.decisions.current, m.decisions.found
	if out.Failed = m.learn(now, m.self.ID, &value); out.Failed != nil || found {
		return // the change of the operator follows in the next proposal
	}
	m.answerChange(&current, core.CodeOK, "", out)
}

// ownVoteDurable counts this node's own vote.
func (m *Machine) ownVoteDurable(now core.Now, flush uint64, out *core.Out) {
	if own := m.decisions.own; own.flush != 0 && own.flush <= flush {
		m.decisions.own = ownVote{}
		m.takeVote(now, m.ownDisk(), &own.answer, out)
	}
}

// describeSilent says which voters a proposal waits for.
func (m *Machine) describeSilent() string {
	d := &m.decisions
	if d.proposal == nil {
		return "more than half of the nodes must agree, and they have not answered in time"
	}
	var silent []string
	for _, v := range d.proposal.Silent() {
		silent = append(silent, string(v.Node))
	}
	return fmt.Sprintf("more than half of the %d nodes must agree, and these have not: %s; start them, or name all nodes that are lost and use --force",
		len(d.proposal.Question().Base.Voters), strings.Join(silent, ", "))
}
