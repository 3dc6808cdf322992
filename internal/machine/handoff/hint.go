package handoff

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Limits of the delivery of hints.
const (
	// hintWindow is the maximum number of keys that are sent at once.
	hintWindow = 64

	// MarkerAge is how long a marker is kept. It has no data, because this node's own replica
	// has the write. An owner that was away for longer has missed so much that a comparison of
	// hash trees costs less than a message for each key.
	MarkerAge = 3 * time.Hour

	// maxHintPause is the maximum pause after an owner has not answered. The pauses begin with
	// retryPause and double. Usually the view shows at once that an owner has returned. The
	// pauses are for failures that no view shows, for example between two nodes that all
	// others can reach.
	maxHintPause = 10 * time.Second

	// hintReqSlot is the first slot of small hints in a core.ReqID. The slots below it are for
	// pushes.
	hintReqSlot = listReqSlot + 1
)

// Hints is what this node stores for owners that missed writes. The replica machine keeps it
// on disk. The state here only determines when to read it.
type Hints interface {
	// HintChunk returns the hints of a range of positions from a key on, and the key of the
	// following one.
	HintChunk(first, last ring.Position, at core.Key, limit core.Limit, out *core.Out) (items []core.HintItem, next core.Key)
	// NextHinted returns the first partition from p on that has hints, and the owners that
	// they are for.
	NextHinted(p ring.Partition) (hinted ring.Partition, pending []core.HintsPending, ok bool)
	// RemoveHint removes the hint for an owner that has exactly set as durable. It returns
	// false if the hint has changed since.
	RemoveHint(key core.Key, n id.Node, set version.Siblings, out *core.Out) bool
	// PassedOn notes that a fallback durably has exactly set as a hint for an owner. It returns
	// false if the hint has changed since.
	PassedOn(key core.Key, n id.Node, set version.Siblings, out *core.Out) bool
	// ExpireMarkers removes the markers of a key that are older than age.
	ExpireMarkers(now core.Now, age time.Duration, key core.Key, out *core.Out)
	// HintRevision returns a number that changes with each new hint.
	HintRevision() uint64
	Hints() core.HintReport
}

// lateWindow has the hints of the last window in which some were not acknowledged in time.
// Late acknowledgements count until a later window has such hints.
type lateWindow struct {
	generation uint32
	deliveries map[uint32]*delivery // by slot; never iterated in an order that matters
}

// delivery is one key that is sent to one owner, or to the nodes that have replaced it as
// owners.
type delivery struct {
	partition ring.Partition
	key       core.Key
	owner     id.Node
	set       version.Siblings
	peers     []target
	toSelf    bool // this node is one of these new owners
	passedOn  bool // the peers keep the hint for the owner
}

// pause is the time in which no hints are sent to an owner.
type pause struct {
	until time.Duration
	tries int
}

// cancelLost ends the deliveries to owners that have died or restarted. They will not answer
// any more, and other hints wait for the window.
func (h *Handoff) cancelLost(now core.Now, before *core.View, out *core.Out) {
	lost := func(t target) bool {
		p, _ := h.view.Peer(t.node)
		return !t.acked && (p.Status == core.Dead || restarted(before, h.view, t.node))
	}
	for slot, hint := range h.hints.window {
		if hint == nil || !slices.ContainsFunc(hint.peers, lost) {
			continue
		}
		for i := range hint.peers {
			h.caller.Dropped(&hint.peers[i].call, out)
		}
		h.postponeHint(now, uint32(slot))
	}
	maps.DeleteFunc(h.hints.late.deliveries, func(_ uint32, hint *delivery) bool { return slices.ContainsFunc(hint.peers, lost) })
	h.continueSweep(now, out)
}

// isCallable reports whether a peer is alive and its breaker is closed.
func isCallable(p *core.Peer) bool {
	return p.Status == core.Alive && p.Circuit.State == core.CircuitClosed
}

// timeOutHints gives up the deliveries that were not acknowledged in time. A peer that has
// missed several of them counts as failed once.
func (h *Handoff) timeOutHints(now core.Now, out *core.Out) {
	var failed []id.Node
	for slot, hint := range h.hints.window {
		if hint == nil || nextDue(hint.peers) > now.Mono {
			continue
		}
		for i := range hint.peers {
			t := &hint.peers[i]
			switch {
			case t.acked || t.due > now.Mono:
			case slices.Contains(failed, t.node):
				h.caller.Dropped(&t.call, out)
			default:
				failed = append(failed, t.node)
				h.caller.Failed(&t.call, peercall.NoReply, out)
				h.pauseOwner(now, t.node)
			}
		}
		h.keepLate(uint32(slot), hint)
		h.postponeHint(now, uint32(slot))
	}
	h.continueSweep(now, out)
}

// keepLate remembers a delivery that has timed out, because a late acknowledgement still
// counts.
func (h *Handoff) keepLate(slot uint32, hint *delivery) {
	late := &h.hints.late
	if late.deliveries == nil || late.generation != h.hints.generation {
		*late = lateWindow{h.hints.generation, make(map[uint32]*delivery)}
	}
	late.deliveries[slot] = hint
}

// hintAnsweredLate processes the acknowledgement of a delivery that had timed out.
func (h *Handoff) hintAnsweredLate(now core.Now, e *core.Envelope, out *core.Out) {
	slot := e.Req.Slot() - hintReqSlot
	hint := h.hints.late.deliveries[slot]
	if hint == nil || !isStoredBy(e.Msg, hint.passedOn) || e.Req != h.reqID(e.Req.Slot(), h.hints.late.generation) {
		return
	}
	t := findAwaited(hint.peers, e.From)
	if t == nil {
		return
	}
	h.acknowledge(now, t, out)
	if allAcked(hint.peers) {
		delete(h.hints.late.deliveries, slot)
		h.completeHint(now, hint, out)
	}
}

// acknowledge notes that a target has stored its set, and ends its pause.
func (h *Handoff) acknowledge(now core.Now, t *target, out *core.Out) {
	invariant.Check(!t.acked, "an acknowledgement counts once")
	t.acked = true
	h.caller.Answered(now.Mono, &t.call, 0, out)
	delete(h.hints.pauses, t.node)
}

// growingPause returns the pause after a failure, which doubles with each earlier one.
func growingPause(earlier int) time.Duration {
	return min(retryPause<<min(earlier, 10), maxHintPause)
}

// pauseOwner stops hints to an owner for a pause that doubles each time. Failures during a
// pause do not extend it.
func (h *Handoff) pauseOwner(now core.Now, n id.Node) {
	d := &h.hints
	p := d.pauses[n]
	if p.until <= now.Mono {
		p.until = now.Mono + growingPause(p.tries)
		p.tries++
		d.pauses[n] = p
	}
	d.retryAt = min(d.retryAt, p.until)
}

// postponeHint leaves a hint to the next sweep.
func (h *Handoff) postponeHint(now core.Now, slot uint32) {
	invariant.Check(h.hints.window[slot] != nil, "only a hint of the window is postponed")
	h.hints.window[slot] = nil
	h.hints.retryAt = min(h.hints.retryAt, now.Mono+retryPause)
}

// receivers returns the nodes that must acknowledge the hints for an owner: the owner, or the
// current owners if it has lost the partition. toSelf reports whether this node is one of
// them; peers are the others.
func (h *Handoff) receivers(p ring.Partition, owner id.Node) (peers []id.Node, toSelf bool) {
	if owner == h.config.Self {
		return nil, true // this node stored it before it became an owner, so nothing must be sent
	}
	if h.view.Layouts.Owns(owner, p) {
		return []id.Node{owner}, false
	}
	if site := h.view.FindSiteOwner(owner); site != nil {
		return []id.Node{h.receiverIn(site, p)}, false
	}
	all := h.liveOwners(p)
	if bug.On(bug.HintToFormerOwner) {
		all = []id.Node{owner}
	}
	toSelf = slices.Contains(all, h.config.Self)
	return slices.DeleteFunc(all, func(n id.Node) bool { return n == h.config.Self }), toSelf
}

// receiverIn returns the owner in another site that gets its hints: the first one that can be reached.
func (h *Handoff) receiverIn(site *core.Site, p ring.Partition) id.Node {
	owners := site.Layouts.Newest().Owners(p)
	for _, n := range owners {
		if h.isReachable(n) {
			return n
		}
	}
	return owners[0]
}

// canReceive reports whether all receivers of an owner's hints are alive and not paused. If
// only a pause prevents the delivery, a sweep begins at its end.
func (h *Handoff) canReceive(now core.Now, p ring.Partition, owner id.Node) bool {
	peers, _ := h.receivers(p, owner)
	return !slices.ContainsFunc(peers, func(n id.Node) bool { return !h.canCallNow(now, n) })
}

// canCallNow reports whether a node can be reached and is not paused.
func (h *Handoff) canCallNow(now core.Now, n id.Node) bool {
	return h.isReachable(n) && !h.isPaused(now, n)
}

// isReachable reports whether a node is alive and its breaker is closed.
func (h *Handoff) isReachable(n id.Node) bool {
	p, ok := h.view.Peer(n)
	return ok && p.Status == core.Alive && !h.caller.Open(n)
}

// isPaused reports whether a node gets no hints now. A sweep begins at the end of the pause.
func (h *Handoff) isPaused(now core.Now, n id.Node) bool {
	until := h.hints.pauses[n].until
	if until <= now.Mono {
		return false
	}
	h.hints.retryAt = min(h.hints.retryAt, until)
	return true
}

// deliver adds a key's hint to the window, once for each owner that can take it now. If the
// key has expired markers, it removes these, and the next sweep reads the rest.
func (h *Handoff) deliver(now core.Now, item *core.HintItem, out *core.Out) {
	if h.hasExpired(now, item) {
		h.local.ExpireMarkers(now, MarkerAge, item.Key, out)
		h.hints.retryAt = min(h.hints.retryAt, now.Mono+retryPause)
		return
	}
	known := h.countCopies(h.hints.partition, item.HasMissed, h.accepts)
	for _, o := range item.Owners {
		hint := &delivery{partition: h.hints.partition, key: item.Key, owner: o.Node, set: item.Set}
		if !item.Set.IsEmpty() && !h.address(now, hint, o, &known) {
			continue
		}
		switch {
		case len(hint.peers) == 0: // nothing is left to deliver, or only this node must have it
			h.completeHint(now, hint, out)
		case item.Set.Size() <= id.LargeBytes:
			h.hints.window = append(h.hints.window, hint)
		case h.canAddLarge(hint.owner):
			h.addLarge(&largeKey{partition: hint.partition, key: hint.key, owner: hint.owner, peers: hint.peers, passedOn: hint.passedOn})
		default:
			h.large.skipped = true
		}
	}
}

// hasExpired reports whether a key has markers that have expired. None does while fewer than W
// nodes are known to have the key, because the next node that returns needs a copy.
func (h *Handoff) hasExpired(now core.Now, item *core.HintItem) bool {
	if bug.On(bug.HintsExpire) {
		return true
	}
	nobody := func(id.Node) bool { return false }
	return slices.ContainsFunc(item.Owners, func(o core.HintOwner) bool { return o.Expired(now, MarkerAge) }) &&
		h.countCopies(h.hints.partition, item.HasMissed, nobody).missing <= 0
}

// address sets who must acknowledge a hint: its receivers, or other nodes that keep it if some of
// the receivers cannot be reached. It returns false if the hint must wait.
func (h *Handoff) address(now core.Now, hint *delivery, o core.HintOwner, known *copies) bool {
	if h.canReceive(now, hint.partition, hint.owner) {
		peers, toSelf := h.receivers(hint.partition, hint.owner)
		hint.peers, hint.toSelf = targetsOf(peers), toSelf
		return true
	}
	var keepers []id.Node
	switch {
	case !h.isLeaving():
		if o.Since != 0 {
			keepers = h.moreKeepers(now, hint.partition, hint.owner, known)
		}
	case o.Data && h.mustPassOn(hint.partition, hint.owner):
		keepers = h.successors(now, hint.partition, hint.owner)
	}
	hint.peers, hint.passedOn = targetsOf(keepers), true
	return len(keepers) > 0
}

// request returns the message that gives a set to an owner, or to another node that keeps it for
// the owner.
func (h *Handoff) request(key core.Key, set version.Siblings, owner id.Node, passedOn bool) core.Message {
	switch {
	case passedOn:
		return &core.Hint{Key: key, Set: set, Owner: owner}
	case owner != "" && h.view.FindSiteOwner(owner) != nil && !h.view.Layouts.Owns(owner, h.view.ReadLayout().At(key.Position())):
		return &core.Relay{Key: key, Set: set}
	}
	return &core.Apply{Key: key, Set: set}
}

// isStoredBy reports whether a message acknowledges such a request.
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

// completeHint ends the delivery of a hint that all peers have acknowledged as durable. If this
// node is a new owner, its own replica is written in the same batch.
func (h *Handoff) completeHint(now core.Now, hint *delivery, out *core.Out) {
	invariant.Require(allAcked(hint.peers), "a hint is removed only when all its receivers have acknowledged it")
	invariant.Require(len(hint.peers) > 0 || hint.toSelf || hint.set.IsEmpty(), "a hint with data is removed only when a node has taken it")
	if hint.toSelf && !hint.set.IsEmpty() {
		switch _, why := h.local.Apply(hint.key, hint.set, out); why {
		case 0:
			h.Stored(hint.partition) // the layouts may have changed since it was sent
		case core.RefusedStorageFull:
			h.hints.retryAt = min(h.hints.retryAt, now.Mono+spacePause)
			return
		default:
			return
		}
	}
	done := h.local.RemoveHint
	if hint.passedOn && (!h.isLeaving() || len(hint.peers) < h.successorCount()) { // the view may have changed since it was sent
		done = h.local.PassedOn
	}
	if !done(hint.key, hint.owner, hint.set, out) {
		h.hints.retryAt = min(h.hints.retryAt, now.Mono+retryPause) // the hint has changed since
	}
}

// sendHint sends a hint to one of its receivers.
func (h *Handoff) sendHint(now core.Now, slot uint32, hint *delivery, t *target, out *core.Out) {
	invariant.Check(!hint.set.IsEmpty() && hint.set.Size() <= id.LargeBytes, "a window has no empty and no large hint")
	invariant.Check(!hint.passedOn || t.node != hint.owner, "a hint is not passed on to its own owner")
	h.caller.Try(&t.call, t.node)
	t.due = now.Mono + h.answerTimeout(t.node)
	h.pool.ChargeRemote(now.Mono, &h.hintSlot, admission.MessageCost+hint.set.Size())
	invariant.Check(hintReqSlot+slot < largeReqSlot, "no small hint has the request ID of a large set")
	out.Sends = append(out.Sends, h.envelope(t.node, hint.partition, hintReqSlot+slot, h.hints.generation, t.due, h.request(hint.key, hint.set, hint.owner, hint.passedOn)))
	if bug.On(bug.HintWithoutAck) {
		h.local.RemoveHint(hint.key, hint.owner, hint.set, out)
	}
}

// awaited returns a hint of the window and the target whose answer is missing. The target is nil if none is.
func (d *deliveries) awaited(slot uint32, n id.Node) (*delivery, *target) {
	if int(slot) >= len(d.window) || d.window[slot] == nil {
		return nil, nil
	}
	return d.window[slot], findAwaited(d.window[slot].peers, n)
}

// hintAnswered processes an owner's acknowledgement or refusal.
func (h *Handoff) hintAnswered(now core.Now, slot uint32, e *core.Envelope, out *core.Out) {
	hint, t := h.hints.awaited(slot, e.From)
	if t == nil {
		return
	}
	_, refused := e.Msg.(*core.Refused)
	switch {
	case refused:
		h.caller.RefusedBy(&t.call, e, out)
		h.pauseOwner(now, e.From)
		h.postponeHint(now, slot)
	case isStoredBy(e.Msg, hint.passedOn):
		h.acknowledge(now, t, out)
		if !allAcked(hint.peers) {
			return
		}
		h.completeHint(now, hint, out)
		h.hints.window[slot] = nil
	default:
		return
	}
	h.continueSweep(now, out)
}

// hintFailed processes the report that a hint was never sent.
func (h *Handoff) hintFailed(now core.Now, slot uint32, peer id.Node, out *core.Out) {
	_, t := h.hints.awaited(slot, peer)
	if t == nil {
		return
	}
	h.caller.Failed(&t.call, peercall.NotSent, out)
	h.pauseOwner(now, peer)
	h.postponeHint(now, slot)
	h.continueSweep(now, out)
}
