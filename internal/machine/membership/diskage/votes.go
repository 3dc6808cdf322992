package diskage

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// votedInterval is how often the numbers of the peers' votes are written at most. A crash loses those of this time.
const votedInterval = time.Second

// votes detects a copy of any age that has forgotten votes on guarded keys. See core.VoteClock.
type votes struct {
	// Clock is the clock at Mono 0. Its number is above all that peers are known to remember.
	Clock core.VoteClock
	// MayVote says that each member has answered or is dead. It stays set.
	MayVote bool

	guarded    bool   // the cluster has guarded keys, so that the answers are needed
	lastNumber uint64 // of the latest vote of earlier processes that this disk has
	// answered has the members that have told this process which number they remember. Only they get higher ones, which
	// overwrite their proof.
	answered map[id.Node]bool
	// deadAt is from when dead members are not waited for; 0: the disk is not confirmed yet. A node that was cut off takes
	// all for dead, until they have answered.
	deadAt time.Duration

	voted          numbers
	votedChanged   bool          // since it was written
	votedNotBefore time.Duration // when it may be written again
}

func newVotes(s *stored.State) votes {
	v := votes{Clock: s.Clock, lastNumber: s.Clock.Number, answered: map[id.Node]bool{}, voted: numbers{}}
	maps.Copy(v.voted, s.Voted)
	return v
}

// NoteVoted remembers the number of a peer's vote.
func (d *Disk) NoteVoted(n id.Node, number uint64) {
	if number > d.voted[n] && number <= core.MaxVoteNumber {
		d.voted[n], d.votedChanged = number, true
	}
}

// VotedBy returns the highest known number of a peer's votes, or 0.
func (d *Disk) VotedBy(n id.Node) uint64 { return d.voted[n] }

// HasAnswered reports whether a member may get the numbers of this node's votes.
func (d *Disk) HasAnswered(n id.Node) bool { return d.answered[n] }

// HandleVoted handles a member's answer to a request of this process. number is that of this node's latest vote that the
// member knows.
func (d *Disk) HandleVoted(p *roster.Peer, number uint64) {
	if d.answered[p.Record.ID] || d.roster.Duplicate != nil || number > core.MaxVoteNumber {
		return
	}
	d.answered[p.Record.ID] = true
	if d.guarded || !d.Trusts(p.Record.ID) { // the shards need Peer.Answered only for guarded keys and for Peer.Avoided
		d.Revision++
	}
	d.Clock.Number = max(d.Clock.Number, number) // otherwise the next start would seem to use an old copy
	lacksVote := number > d.lastNumber && !d.startedEmpty
	if lacksVote && !d.cfg.ForceServe {
		// The member remembers a vote that the disk lacks, so the disk is a copy, however recent. If it went on voting, a
		// majority could miss a decided value of a guarded key and decide another one.
		d.Reverted = true
	}
}

// advanceVotes lets the disk vote when no member is awaited.
func (d *Disk) advanceVotes(now core.Now) {
	if d.MayVote || !d.Confirmed || !d.guarded {
		return
	}
	if d.deadAt == 0 {
		d.deadAt = now.Mono + confirmTimeout
		d.askAt = now.Mono
	}
	awaited := func(p *roster.Peer) bool { return d.awaitsAnswer(now.Mono, p) }
	needsAnswers := !d.startedEmpty && !d.cfg.ForceServe
	if needsAnswers && slices.ContainsFunc(d.roster.Peers, awaited) {
		// Half of the members are not enough, because only one may remember a vote that this disk lacks. With a disk that
		// has lost a vote, a majority could decide a second value of a guarded key.
		return
	}
	d.MayVote = true
	d.Revision++
}

// awaitsAnswer reports whether a member must still say which vote it remembers.
func (d *Disk) awaitsAnswer(now time.Duration, p *roster.Peer) bool {
	return d.guarded && !d.answered[p.Record.ID] && (p.Health.Status != core.Dead || !d.MayVote && now < d.deadAt)
}

// nextVoted returns when WriteVoted is due.
func (d *Disk) nextVoted() time.Duration {
	if !d.votedChanged || d.roster.Cluster == 0 {
		return core.Never
	}
	return d.votedNotBefore
}

// WriteVoted writes the numbers of the peers' votes, if that is due.
func (d *Disk) WriteVoted(now core.Now, out *core.Out) {
	if now.Mono < d.nextVoted() {
		return
	}
	d.voted.trim(d.roster)
	d.votedChanged, d.votedNotBefore = false, now.Mono+votedInterval
	stored.Write(out, stored.VotedRecord, stored.EncodeStamps(stored.Stamps{Peers: d.voted}))
}

// WriteVotedSoon makes WriteVoted due, because the process stops or the disk has lost records.
func (d *Disk) WriteVotedSoon() { d.votedChanged, d.votedNotBefore = len(d.voted) > 0, 0 }
