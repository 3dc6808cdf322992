package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

const (
	// maxSearches bounds the searches under way in a shard, because each asks every member up to four times.
	// Above it a read waits for its next try.
	maxSearches = 16

	// The first pause of a read that has not found what its client has seen is searchPause. Each later one is
	// twice as long, up to maxSearchPause. So a node that returns is soon noticed, and one that is down for
	// long costs little.
	searchPause    = 100 * time.Millisecond
	maxSearchPause = time.Second

	// searchSteps is the number of questions to every member before what a read lacks counts as removed:
	// for hints, for replicas, and for both once more. Data moves from hints and from nodes that no longer own it
	// to owners, and from the hints of a node that leaves to those of another one. Each question alone
	// could miss it on its way.
	searchSteps = 4

	// answerShare is the part of its remaining time that a forwarded write does not use for searches, so that the answer `stale`
	// reaches the forwarding node before the deadline.
	answerShare = 10
)

// searching looks for what a client has seen and the answers to its read lack. It asks every member, since
// any of them may have it in a hint, or in a replica that it no longer owns. What no member has was removed: a
// tombstone, or a clock entry. If a member does not answer, the read begins again after a pause.
type searching struct {
	defaults
	r *request
	// votes are the votes of the read before the search.
	votes quorum.Tally
	// question is the number of the present question, from 0. Even ones ask for hints, and odd ones for replicas.
	question int
	// complete is set as long as every member has answered every question.
	complete bool
	// kept is set if a member may have a version in a record that it has discarded. A salvage would bring it back.
	kept bool
	// counted is set while the search counts in Coordinator.searches.
	counted bool
	// readAgainAt is the Mono at which the pause ends. It is core.Never while members are asked.
	readAgainAt time.Duration
}

func newSearching(r *request, votes quorum.Tally) *searching {
	return &searching{r: r, votes: votes, readAgainAt: core.Never}
}

func (s *searching) stop() {
	invariant.Check(!s.counted, "a search ends its questions before it stops")
}

func (s *searching) begin(now core.Now, out *core.Out) outcome {
	r := s.r
	r.calls.policy = policy{}
	if r.from != nil && r.found.searches == 0 {
		r.Deadline -= (r.Deadline - now.Mono) / answerShare
	}
	r.found.searches++
	if r.c.searches >= maxSearches {
		return s.pause(now, out)
	}
	r.c.searches++
	s.counted, s.complete = true, true
	s.kept = r.c.view.Kept.MayHaveMoreOf(r.partition, r.Key)
	return s.askMembers(now, out)
}

// askMembers asks the present question. Each has request IDs of its own, so that a copy of an answer does not
// count for a later question.
func (s *searching) askMembers(now core.Now, out *core.Out) outcome {
	r := s.r
	r.trace.giveUp(now, r.calls.peers, out)
	r.renew()
	r.calls.release(out)
	r.readOwn(now, s.asksForHints(), out)
	for i := range r.c.view.Peers {
		n := r.c.view.Peers[i].ID
		if r.c.status(n) == core.Dead {
			s.complete = false
			continue
		}
		r.ask(now, r.calls.add(newOwner(n)), out)
	}
	return then(settle)
}

func (s *searching) asksForHints() bool { return s.question%2 == 0 }

func (s *searching) message(core.Now, *peer) (core.Message, int) {
	return &core.Read{Key: s.r.Key, Hints: s.asksForHints()}, s.r.found.merged.Size()
}

func (s *searching) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	if reply, ok := m.(*core.ReadReply); ok && reply.Kept {
		s.kept = true
	}
	return s.r.mergeAnswer(now, p, m, out)
}

func (s *searching) durable() { s.r.mergeOwn() }

// settle ends the search when all is found, or goes on when the present question is over.
func (s *searching) settle(now core.Now, out *core.Out) outcome {
	switch {
	case s.readAgainAt != core.Never:
	case !s.r.lacksSeen():
		return s.end(now, out)
	case !s.r.awaitsAnswer():
		return s.afterQuestion(now, out)
	}
	return then(wait)
}

// afterQuestion asks the next question. After the last one, what is still missing was removed if every member has answered.
func (s *searching) afterQuestion(now core.Now, out *core.Out) outcome {
	r := s.r
	isMissing := func(p *peer) bool { return p.State != quorum.Done }
	allAnswered := r.own.State == quorum.Done && r.calls.first(isMissing) == nil
	s.complete = s.complete && allAnswered
	if s.kept {
		// A member keeps damaged records, which may have the version. Its client must not be told that the value is gone.
		s.complete = false
	}
	if !r.c.view.MayRelyOnMembers() {
		// This node may know only the members of an outdated layout, and the version may be at the others.
		s.complete = false
	}
	last := lastQuestion()
	switch {
	case s.complete && s.question >= last:
		// No member has the version, so it was deleted and its tombstone removed. If the search went on, each read with
		// this context would fail as stale.
		return s.end(now, out)
	case s.complete && s.question < last, s.question == 0:
		s.question++
		return s.askMembers(now, out)
	}
	return s.pause(now, out)
}

// lastQuestion returns the question after which what is still missing was removed.
func lastQuestion() int {
	// The search asks for hints, then for replicas, and then for both again. Between two answers a fallback may deliver
	// its hint to an owner, or a node that leaves may pass it to another one. A shorter search could miss the version on
	// its way, and the client would no longer see what it has seen before.
	return searchSteps - 1
}

// end ends the search with what was found, and makes the owners the peers of the request again.
func (s *searching) end(now core.Now, out *core.Out) outcome {
	s.endQuestions(now, out)
	s.r.renew()
	s.r.listOwners(out)
	if s.r.ownsRead() {
		s.r.readOwn(now, false, out)
	}
	return s.r.conclude(now, s.votes, out)
}

// pause has the read begin again some time later.
func (s *searching) pause(now core.Now, out *core.Out) outcome {
	s.endQuestions(now, out)
	s.readAgainAt = now.Mono + min(searchPause<<min(s.r.found.searches-1, 8), maxSearchPause)
	return then(wait)
}

func (s *searching) due() time.Duration { return s.readAgainAt }

// tick begins the read again if it is time to.
func (s *searching) tick(now core.Now, _ *core.Out) outcome {
	if s.readAgainAt <= now.Mono {
		return s.r.readAgain()
	}
	return then(settle)
}

// endQuestions ends the calls to the members. It frees their list, which may be much longer than requests usually need.
func (s *searching) endQuestions(now core.Now, out *core.Out) {
	r := s.r
	r.trace.giveUp(now, r.calls.peers, out)
	r.calls.release(out)
	r.calls.peers = nil
	if s.counted {
		s.counted = false
		r.c.searches--
	}
}

func (s *searching) expire(now core.Now, out *core.Out) outcome {
	s.endQuestions(now, out)
	return finishWith(s.votes.Result(contract.CodeStale, clientop.NotWritten))
}

// relayout begins the read again, since there may be other members.
func (s *searching) relayout(now core.Now, out *core.Out) outcome {
	s.endQuestions(now, out)
	return s.r.readAgain()
}

// lateResult returns the result of a write that may no longer begin.
func (r *request) lateResult(now core.Now) clientop.Result {
	if r.IsStalled(now.Mono, now.Resumed, now.Paused) {
		return clientop.StalledResult()
	}
	if r.from == nil && r.found.searches > 0 {
		// The search has used up the time. A forwarded write reports that in its refusal, so that its sender can try again.
		return clientop.NotExecuted(contract.CodeStale)
	}
	return clientop.NotExecuted(contract.CodeTimeout)
}
