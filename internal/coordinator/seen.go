package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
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

	// searchSteps is the number of questions to every member before what a read lacks counts as forgotten:
	// for hints, for replicas, and for both once more. Data moves from hints and from nodes that no longer own it
	// to owners, and from the hints of a node that leaves to those of another one. Each question alone
	// could miss it on its way.
	searchSteps = 4
)

// searching looks for what a client has seen and the answers to its read lack. It asks every member, since
// any of them may have it in a hint, or in a replica that it no longer owns. What no member has was forgotten: a
// tombstone, or a clock entry. If a member does not answer, the read begins again after a pause.
type searching struct {
	*request
	votes    tally         // of the read before it
	tries    int           // searches of this request
	step     int           // the number of the present question, from 0; even ones are for hints
	complete bool          // every member has answered each question so far
	counted  bool          // it counts in Coordinator.searches
	again    time.Duration // Mono, when the read begins again; core.Never: it does not wait for that
}

// lacksSeen reports whether a client has seen more than the answers to its read have. This matters for gets, and
// for writes that depend on what they find (scenario change-unseen).
func (r *reading) lacksSeen() bool {
	needsContent := r.Op == core.OpGet || (r.Op == core.OpUpdate || r.Options.Previous) && !bug.On(bug.ChangeUnseen)
	return needsContent && !r.merged.Clock.Dominates(r.Context) && !bug.On(bug.IgnoreSeen)
}

// findSeen asks the owners that a read has left out, and then all members.
func (r *reading) findSeen(now core.Now, t tally, out *core.Out) {
	r.askAll(now, out)
	if !r.awaitsVotes() {
		r.search.start(now, t, out)
	}
}

func (s *searching) start(now core.Now, t tally, out *core.Out) {
	s.task, s.repeats, s.votes, s.again = s, false, t, core.Never
	s.tries++
	if s.c.searches >= maxSearches {
		s.pause(now, out)
		return
	}
	s.c.searches++
	s.counted, s.complete, s.step = true, true, 0
	s.askMembers(now, out)
}

// askMembers asks the present question. Each has request IDs of its own, so that a copy of an answer does not
// count for a later question.
func (s *searching) askMembers(now core.Now, out *core.Out) {
	s.traceEnd(now, out)
	s.renew()
	s.release(out)
	s.read.readHere(now, s.asksForHints(), out)
	for i := range s.c.view.Peers {
		n := s.c.view.Peers[i].ID
		if s.c.status(n) == core.Dead {
			s.complete = false
			continue
		}
		s.ask(now, s.add(peer{node: n}), out)
	}
	s.advance(now, out)
}

func (s *searching) asksForHints() bool { return s.step%2 == 0 }

func (s *searching) message(core.Now, *peer) (core.Message, int) {
	return &core.Read{Key: s.Key, Hints: s.asksForHints()}, s.read.merged.Size()
}

func (s *searching) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	s.read.answered(now, p, m, out)
}

// settle ends the search when all is found, or asks the next question when the present one is over.
func (s *searching) settle(now core.Now, out *core.Out) {
	switch {
	case s.again != core.Never:
	case !s.read.lacksSeen():
		s.end(now, out)
	case !s.awaitsAnswer():
		s.next(now, out)
	}
}

func (s *searching) next(now core.Now, out *core.Out) {
	s.complete = s.complete && s.local == done && !slices.ContainsFunc(s.peers, func(p peer) bool { return p.state != done })
	last := lastStep()
	switch {
	case s.complete && s.step >= last && !bug.On(bug.SeekForgotten):
		s.end(now, out)
	case s.complete && s.step < last, s.step == 0:
		s.step++
		s.askMembers(now, out)
	default:
		s.pause(now, out)
	}
}

// lastStep returns the question after which what is still missing was forgotten.
func lastStep() int {
	switch {
	case bug.On(bug.HintsLast):
		return 0
	case bug.On(bug.SearchOnce):
		return 1
	}
	return searchSteps - 1
}

// end ends the read with what was found.
func (s *searching) end(now core.Now, out *core.Out) {
	s.stop(now, out)
	s.renew()
	s.read.listOwners(now, out)
	s.read.conclude(now, s.votes, out)
}

// pause has the read begin again some time later.
func (s *searching) pause(now core.Now, out *core.Out) {
	s.stop(now, out)
	s.again = now.Mono + min(searchPause<<min(s.tries-1, 8), maxSearchPause)
}

func (s *searching) due() time.Duration { return s.again }

// tick begins the read again if it is time to.
func (s *searching) tick(now core.Now, out *core.Out) {
	if s.again <= now.Mono {
		s.read.startOver(now, out)
	}
}

// stop ends the questions to the members, who may be many more than a request usually asks.
func (s *searching) stop(now core.Now, out *core.Out) {
	s.traceEnd(now, out)
	s.release(out)
	s.peers = nil
	s.again = core.Never
	if s.counted {
		s.counted = false
		s.c.searches--
	}
}

func (s *searching) expire(now core.Now, out *core.Out) {
	s.stop(now, out)
	s.finish(now, s.votes.result(core.CodeStale, core.NotWritten), out)
}

// relayout begins the read again, since there may be other members.
func (s *searching) relayout(now core.Now, out *core.Out) {
	s.stop(now, out)
	s.read.startOver(now, out)
}
