package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MarkerAge is how long a marker is kept. It has no data, because this node's own replica
// has the write. An owner that was away for longer has missed so much that a comparison of
// hash trees costs less than a message for each key.
const MarkerAge = 3 * time.Hour

// Hints is what this node stores for owners that missed writes. The replica machine keeps it
// on disk. The state here only determines when to read it.
type Hints interface {
	// HintChunk returns the hints of a range of positions from a key on, and the key of the
	// following one.
	HintChunk(first, last ring.Position, at kvstore.Key, limit kvstore.Limit, out *core.Out) (items []clientop.HintItem, next kvstore.Key)
	// NextHinted returns the first partition from p on that has hints, and the owners that
	// they are for.
	NextHinted(p ring.Partition) (hinted ring.Partition, pending []core.HintsPending, ok bool)
	// RemoveHint removes the hint for an owner that has exactly set as durable. It returns
	// false if the hint has changed since.
	RemoveHint(key kvstore.Key, n id.Node, set version.Siblings, out *core.Out) bool
	// PassedOn notes that a fallback durably has exactly set as a hint for an owner. It returns
	// false if the hint has changed since.
	PassedOn(key kvstore.Key, n id.Node, set version.Siblings, out *core.Out) bool
	// ExpireMarkers removes the markers of a key that are older than age.
	ExpireMarkers(now core.Now, age time.Duration, key kvstore.Key, out *core.Out)
	// HintRevision returns a number that changes with each new hint.
	HintRevision() uint64
	// HintTargets returns a number that changes when a partition gets its first hint for an owner.
	HintTargets() uint64
	Hints() core.HintReport
}

// delivery is the hint of one key for one owner. Its targets are that owner, the nodes that have replaced it,
// or nodes that keep the hint for it.
type delivery struct {
	peercall.Request
	key      kvstore.Key
	owner    id.Node
	set      version.Siblings
	toSelf   bool // this node is one of those that have replaced the owner
	passedOn bool // the targets keep the hint for the owner
}

// deliver adds a key's hint to the window, once for each owner that can take it now. If the
// key has expired markers, it removes these, and the next sweep reads the rest.
func (s *sweeper) deliver(now core.Now, item *clientop.HintItem, out *core.Out) {
	if s.hasExpired(now, item) {
		s.local.ExpireMarkers(now, MarkerAge, item.Key, out)
		s.route.retryBy(now.Mono + retryPause)
		return
	}
	known := s.route.countCopies(s.partition, item.HasMissed, s.route.accepts)
	for _, o := range item.Owners {
		hint := &delivery{Partition: s.partition, key: item.Key, owner: o.Node, set: item.Set}
		if !item.Set.IsEmpty() && !s.route.address(now, hint, o, &known) {
			continue
		}
		switch large := (largeHints{s, o.Node}); {
		case len(hint.Targets) == 0: // nothing is left to deliver, or only this node must have it
			s.completeHint(now, hint, out)
		case item.Set.Size() <= id.LargeBytes:
			s.hints.add(hint, s.newID())
		case s.large.hasRoom(large):
			s.large.add(&largeKey{Request: hint.Request, origin: large, key: hint.key, passedOn: hint.passedOn})
		default:
			s.skippedLarge = true
		}
	}
}

// hasExpired reports whether a key has markers that have expired.
func (s *sweeper) hasExpired(now core.Now, item *clientop.HintItem) bool {
	// Only markers expire. The data of a hint may be the only copy of an acknowledged write.
	old := slices.ContainsFunc(item.Owners, func(o clientop.HintOwner) bool { return o.Expired(now.Wall, MarkerAge) })
	if !old {
		return false
	}
	// Markers stay while fewer than W nodes are known to have the key, because the next node that returns needs a copy.
	nobody := func(id.Node) bool { return false }
	return s.route.countCopies(s.partition, item.HasMissed, nobody).missing <= 0
}

// sendHint sends a hint to one of its targets.
func (s *sweeper) sendHint(now core.Now, hint *delivery, t *peercall.Target, out *core.Out) {
	invariant.Check(!hint.set.IsEmpty() && hint.set.Size() <= id.LargeBytes, "a window has no empty and no large hint")
	invariant.Check(!hint.passedOn || t.Node != hint.owner, "a hint is not passed on to its own owner")
	s.pool.ChargeRemote(now.Mono, &s.slot, admission.MessageCost+hint.set.Size())

	// The hint stays stored until it is acknowledged. The message may be lost, and with it a copy of the write.
	s.Send(&hint.Request, t, now.Mono+s.large.smallTimeout(t.Node), s.route.request(hint.key, hint.set, hint.owner, hint.passedOn), out)
}

// answered processes a target's acknowledgement or refusal. Of earlier windows, only the acknowledgements
// of the late hints count.
func (s *sweeper) answered(now core.Now, e *core.Envelope, out *core.Out) {
	hints, inWindow := &s.late, s.hints.inWindow(e.Req)
	if inWindow {
		hints = &s.hints
		s.slot.SetRemoteRate(core.RateOf(e.Msg))
	}
	hint, t := hints.open.Awaited(e.Req, e.From)
	_, refused := e.Msg.(*core.Refused)
	switch {
	case t == nil:
	case refused && inWindow:
		s.caller.RefusedBy(&t.Call, e, out)
		s.route.pause(now, e.From)
		s.postpone(now, hint)
	case isStoredBy(e.Msg, hint.passedOn):
		s.Acknowledge(now, t, out)
		s.route.resume(e.From)
		if !hint.Pending() {
			hints.open.Remove(hint)
			s.completeHint(now, hint, out)
		}
	}
	s.continueSweep(now, out)
}

// isStoredBy reports whether a message acknowledges a request of router.request.
func isStoredBy(m core.Message, passedOn bool) bool {
	if passedOn {
		_, ok := m.(*core.Hinted)
		return ok
	}
	switch m.(type) {
	case *core.Applied, *core.Relayed:
		return true
	}
	return false
}

func (s *sweeper) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if hint, t := s.hints.notSent(s.caller, e, out); t != nil {
		s.route.pause(now, e.To)
		s.postpone(now, hint)
		s.continueSweep(now, out)
	}
}

// timeOut postpones the hints that were not acknowledged in time. They replace the late hints of an earlier window.
func (s *sweeper) timeOut(now core.Now, out *core.Out) {
	s.hints.timeOut(now, s.caller, out, func(_ *delivery, t *peercall.Target) { s.route.pause(now, t.Node) })
	s.late.open = slices.DeleteFunc(s.late.open, func(hint *delivery) bool { return !s.hints.inWindow(hint.ID) })
	for hint := range s.hints.open.DueBy(now.Mono) {
		s.postpone(now, hint)
		s.late.open = append(s.late.open, hint)
	}
	s.continueSweep(now, out)
}

// cancelLost ends the deliveries to nodes that have died or restarted. They will not answer
// any more, and other hints wait for the window.
func (s *sweeper) cancelLost(now core.Now, before *core.View, out *core.Out) {
	isLost := func(n id.Node) bool {
		p, _ := s.view.Peer(n)
		return p.Status == core.Dead || s.hasRestarted(before, n)
	}
	for hint, t := range s.hints.open.Unacked() {
		if isLost(t.Node) {
			s.postpone(now, hint)
		}
	}
	s.late.open = slices.DeleteFunc(s.late.open, func(hint *delivery) bool { return hint.Awaits(isLost) })
	s.continueSweep(now, out)
}

// postpone leaves a hint of the window to the next sweep.
func (s *sweeper) postpone(now core.Now, hint *delivery) {
	invariant.Check(slices.Contains(s.hints.open, hint), "only a hint of the window is postponed")
	s.hints.open.Remove(hint)
	s.route.retryBy(now.Mono + retryPause)
}

// completeHint ends the delivery of a hint that all targets have acknowledged as durable. If this
// node is a new owner, its own replica is written in the same batch.
func (s *sweeper) completeHint(now core.Now, hint *delivery, out *core.Out) {
	invariant.Require(!hint.Pending(), "a hint is removed only when all its receivers have acknowledged it")
	invariant.Require(len(hint.Targets) > 0 || hint.toSelf || hint.set.IsEmpty(), "a hint with data is removed only when a node has taken it")
	if hint.toSelf && !hint.set.IsEmpty() {
		_, why := s.local.Apply(hint.key, hint.set, out)
		if why == core.RefusedStorageFull {
			s.route.retryBy(now.Mono + spacePause)
		}
		if why != 0 {
			return
		}
		s.pusher.stored(hint.Partition) // the layouts may have changed since it was sent
	}
	done := s.local.RemoveHint
	hasSuccessors := s.isLeaving() && len(hint.Targets) >= s.route.successorCount() // the view may have changed since it was sent
	if hint.passedOn && !hasSuccessors {
		done = s.local.PassedOn
	}
	if !done(hint.key, hint.owner, hint.set, out) {
		s.route.retryBy(now.Mono + retryPause) // the hint has changed since
	}
}
