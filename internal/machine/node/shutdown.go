package node

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The limits of the phases of an orderly stop. A phase ends as soon as it has nothing to wait for.
const (
	// finishTimeout limits the time for the running requests of peers. They get as long as those of the node's own clients.
	finishTimeout = time.Second
	// announceTimeout limits the wait for peers that do not answer. It covers a round trip to any datacentre.
	announceTimeout = 500 * time.Millisecond
	// lingerTimeout limits the wait for a peer that goes on forwarding, because it has not heard of the stop.
	lingerTimeout = 500 * time.Millisecond
	// quietTime is how long no forward must have arrived, in addition to a round trip. The shards of a busy peer hear of the
	// stop a little later than its Control, which has answered.
	quietTime = 100 * time.Millisecond

	// ShutdownTimeout is the longest time from BeginShutdown to core.ShutdownDone.
	ShutdownTimeout = finishTimeout + announceTimeout + lingerTimeout
)

// shutdown is the state of an orderly stop.
type shutdown struct {
	phase core.Shutdown
	// since is the Mono at which the phase has begun.
	since time.Duration
	// changed is set if the shards have not got the phase yet.
	changed bool
	// shards has the latest report of each shard.
	shards []core.ForwardReport
}

func (s *shutdown) enter(now core.Now, phase core.Shutdown) {
	s.phase, s.since, s.changed = phase, now.Mono, true
}

// latestForward returns the Mono of the latest forward that any shard has got, or 0.
func (s *shutdown) latestForward() (at time.Duration) {
	for _, r := range s.shards {
		at = max(at, r.Latest)
	}
	return at
}

// BeginShutdown begins an orderly stop. The node's own clients must have their answers by now. The process may end when
// Shutdown returns core.ShutdownDone.
func (c *Control) BeginShutdown(now core.Now, _ *core.Out) {
	if c.shutdown.phase == core.ShutdownNone {
		c.shutdown.enter(now, core.ShutdownFinishing)
	}
}

// Shutdown returns the phase of the orderly stop.
func (c *Control) Shutdown() core.Shutdown { return c.shutdown.phase }

// shutdownDue returns the Mono at which the present phase ends, or core.Never.
func (c *Control) shutdownDue() time.Duration {
	s := &c.shutdown

	// The node answers each forward before it ends. A peer must not repeat an increment that gets no answer, so its
	// client would get an unknown outcome.
	switch s.phase {
	case core.ShutdownFinishing:
		isBusy := func(r core.ForwardReport) bool { return !r.Finished }
		if c.view != nil && slices.ContainsFunc(s.shards, isBusy) {
			// The announcement waits, because a peer that hears it soon gives up on the writes that still run here.
			return s.since + finishTimeout
		}
	case core.ShutdownAnnouncing:
		if !c.Machine.Status().StopKnown {
			return s.since + announceTimeout
		}
	case core.ShutdownLingering:
		// A peer first asks for this node's clock, by a forward without a write. If none has asked, no write is under way.
		if latest := s.latestForward(); latest != 0 {
			// Some shards of a peer may not know of the announcement yet. Their forwards need a refusal, so that they can
			// go to another owner.
			return min(max(s.since, latest)+quietTime+c.view.LongestTrip(), s.since+lingerTimeout)
		}
	case core.ShutdownNone, core.ShutdownDone:
		return core.Never
	}
	return s.since
}

// advanceShutdown ends the phases that are over. The announcement follows the running requests, because peers hardly wait
// for the answers of a node that has announced its stop.
func (c *Control) advanceShutdown(now core.Now, out *core.Out) {
	for s := &c.shutdown; c.shutdownDue() <= now.Mono; {
		s.enter(now, s.phase+1)
		if s.phase == core.ShutdownAnnouncing {
			c.AnnounceStop(now, out)
		}
	}
}

// forwards returns the report of a shard for an orderly stop. It is empty until the shard knows of one.
func (s *Shard) forwards() core.ForwardReport {
	if s.view.Shutdown == core.ShutdownNone {
		return core.ForwardReport{}
	}
	r := s.coordinator.Forwards()
	r.Finished = r.Finished && !s.guarded.ProposesForPeers()
	return r
}
