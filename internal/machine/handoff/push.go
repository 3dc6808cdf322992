package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxDoublings limits how often the timeout of a small set doubles. So the set is sent again
// at least every 8 s, because the earlier messages may be lost.
const maxDoublings = 2

// pushes sends unowned keys to their owners: one partition after the other, and a window of
// keys at a time.
type pushes struct {
	partitions []ring.Partition // with unowned keys; the first one is the current one
	after      core.Key         // the last key of the current partition that was read
	done       bool             // the current partition has been read to its end
	reread     bool             // a key of the current partition has changed or come back; read it again
	window     []*push          // keys that are sent; nil when a key is complete
	list       *core.BucketAsk  // asks an owner which keys of the window it has; nil: the keys are sent at once
	lists      []target         // the owners that are asked
	generation uint32           // of the window; answers to earlier windows are ignored
	due        time.Duration    // when the next window is read
}

// HasUnowned reports whether a partition has keys that this node must still give to their owners.
func (h *Handoff) HasUnowned(p ring.Partition) bool { return slices.Contains(h.pushes.partitions, p) }

// push is one key that is sent to all of its owners.
type push struct {
	key   core.Key
	set   version.Siblings
	hash  core.TreeHash // only if the owners list their keys
	peers []target
}

// target is one node that must acknowledge a set.
type target struct {
	node  id.Node
	acked bool
	call  peercall.Call
	due   time.Duration // when the set is sent again; core.Never: when the owner has listed its keys
	tries int           // tries without an answer in time
}

// targetsOf returns a target for each node.
func targetsOf(nodes []id.Node) []target {
	targets := make([]target, len(nodes))
	for i, n := range nodes {
		targets[i].node = n
	}
	return targets
}

// findTarget returns the target for a node, or nil.
func findTarget(peers []target, n id.Node) *target {
	for i := range peers {
		if peers[i].node == n {
			return &peers[i]
		}
	}
	return nil
}

// findAwaited returns the target for a node whose acknowledgement is missing, or nil.
func findAwaited(peers []target, n id.Node) *target {
	if t := findTarget(peers, n); t != nil && !t.acked {
		return t
	}
	return nil
}

// awaited returns the target whose answer to the request with this slot is missing, or nil.
func (q *pushes) awaited(slot uint32, n id.Node) *target {
	if slot == listReqSlot {
		return findAwaited(q.lists, n)
	}
	if i := int(slot - pushReqSlot); i < len(q.window) && q.window[i] != nil {
		return findAwaited(q.window[i].peers, n)
	}
	return nil
}

// allAcked reports whether all targets have acknowledged the set.
func allAcked(peers []target) bool {
	return !slices.ContainsFunc(peers, func(t target) bool { return !t.acked })
}

// nextDue returns when the first target without an acknowledgement is due.
func nextDue(peers []target) time.Duration {
	at := core.Never
	for i := range peers {
		if !peers[i].acked {
			at = min(at, peers[i].due)
		}
	}
	return at
}

// planPushes lists the partitions of this shard that have keys here and that this node owns in
// no live layout.
func (h *Handoff) planPushes(now core.Now, out *core.Out) {
	h.pool.Release(now.Mono, &h.pushSlot)
	h.pushes = pushes{generation: h.pushes.generation + 1}
	l := h.view.ReadLayout()
	for p := ring.Partition(h.config.Shard); int(p) < l.Partitions(); p += ring.Partition(h.config.Shards) {
		if h.Owns(p) {
			continue
		}
		first, last := l.Range(p)
		if held, _ := h.local.Holds(first, last, out); held {
			h.pushes.partitions = append(h.pushes.partitions, p)
		}
	}
}

// Owns reports whether this node owns p in any live layout.
func (h *Handoff) Owns(p ring.Partition) bool { return h.view.Layouts.Owns(h.config.Self, p) }

// Stored is called when a key of p was stored here. If this node does not own p, it will push
// the key.
func (h *Handoff) Stored(p ring.Partition) {
	if h.Owns(p) {
		return
	}
	switch slices.Index(h.pushes.partitions, p) {
	case -1:
		h.pushes.partitions = append(h.pushes.partitions, p)
		h.changed = true
	case 0:
		h.pushes.reread = true // the key may not be in what was read
	}
}

// nextPush returns when tickPushes is due.
func (h *Handoff) nextPush() time.Duration {
	if len(h.pushes.partitions) == 0 {
		return core.Never
	}
	slot := h.pool.RetryAt(&h.pushSlot)
	if len(h.pushes.window) == 0 {
		return max(h.pushes.due, slot)
	}
	at := nextDue(h.pushes.lists)
	for _, p := range h.pushes.window {
		if p != nil {
			at = min(at, nextDue(p.peers))
		}
	}
	return max(at, slot)
}

// tickPushes reads the next window, or sends again what was not acknowledged. Before that,
// other work gets the background slot, because a dead owner may not answer for a long time.
func (h *Handoff) tickPushes(now core.Now, out *core.Out) {
	if len(h.pushes.partitions) == 0 {
		return
	}
	if len(h.pushes.window) == 0 {
		if h.pushes.due <= now.Mono {
			h.fillPushWindow(now, out)
		}
		return
	}
	if h.nextPush() > now.Mono || !h.pool.MayStep(now.Mono, &h.pushSlot) {
		return
	}
	for i := range h.pushes.lists {
		if t := &h.pushes.lists[i]; h.isDue(now, t, out) {
			h.askForList(now, t, out)
		}
	}
	for slot, p := range h.pushes.window {
		for i := 0; p != nil && i < len(p.peers); i++ {
			if t := &p.peers[i]; h.isDue(now, t, out) {
				h.sendPush(now, uint32(slot), p, t, out)
			}
		}
	}
	h.completePushes(now, out) // an owner that is missing may not be needed any more
}

// isDue reports whether a target must be called, perhaps again because it has not answered.
func (h *Handoff) isDue(now core.Now, t *target, out *core.Out) bool {
	if t.acked || t.due > now.Mono {
		return false
	}
	if t.call.Pending() {
		h.caller.Failed(&t.call, peercall.NoReply, out)
		t.tries++
	}
	return true
}

// pushTo sends an owner the keys of the window that it has not stored yet. Large ones are sent
// separately.
func (h *Handoff) pushTo(now core.Now, owner id.Node, out *core.Out) {
	q := &h.pushes
	for slot, p := range q.window {
		if p == nil {
			continue
		}
		switch t := findTarget(p.peers, owner); {
		case t.acked:
		case p.set.Size() > id.LargeBytes:
			h.addLarge(&largeKey{partition: q.partitions[0], key: p.key, peers: targetsOf(h.liveOwners(q.partitions[0]))})
			q.window[slot] = nil
		default:
			h.sendPush(now, uint32(slot), p, t, out)
		}
	}
}

// sendPush sends a key to one of its owners.
func (h *Handoff) sendPush(now core.Now, slot uint32, p *push, t *target, out *core.Out) {
	if h.callOwner(now, pushReqSlot+slot, t, p.set.Size(), &core.Apply{Key: p.key, Set: p.set}, out) {
		h.moved += uint64(p.key.Len() + p.set.Size())
	}
}

// callOwner sends a request about the window, and reports whether the breaker has allowed it.
func (h *Handoff) callOwner(now core.Now, slot uint32, t *target, cost int, m core.Message, out *core.Out) bool {
	invariant.Check(!t.acked, "an owner that has acknowledged a request does not get it again")
	invariant.Check(t.node != h.config.Self, "a node pushes no key to itself")
	if h.caller.Open(t.node) {
		t.due = now.Mono + retryPause
		return false
	}
	h.caller.Try(&t.call, t.node)
	t.due = now.Mono + h.answerTimeout(t.node)<<min(t.tries, maxDoublings)
	if slot == listReqSlot && h.view.Format >= core.FormatCells { // the owner keeps its own rate
		h.pool.Charge(now.Mono, &h.pushSlot, admission.MessageCost+cost)
	} else {
		h.pool.ChargeRemote(now.Mono, &h.pushSlot, admission.MessageCost+cost)
	}
	out.Sends = append(out.Sends, h.envelope(t.node, h.pushes.partitions[0], slot, h.pushes.generation, t.due, m))
	return true
}

// answerTimeout returns how long a node has for its answer to a small set. Large sets that are
// sent to the same node may delay it.
func (h *Handoff) answerTimeout(n id.Node) time.Duration { return peercall.Wait(h.largeBytesTo(n), 0) }

// liveOwners returns the owners of a partition in all live layouts.
func (h *Handoff) liveOwners(p ring.Partition) (peers []id.Node) {
	for _, l := range h.view.Layouts.Live {
		for _, owner := range l.Owners(p) {
			if !slices.Contains(peers, owner) {
				peers = append(peers, owner)
			}
		}
	}
	return peers
}

// fillPushWindow reads and sends the next keys of the current partition, or ends the
// partition.
func (h *Handoff) fillPushWindow(now core.Now, out *core.Out) {
	q := &h.pushes
	partition := q.partitions[0]
	switch {
	case q.done && h.countLargeIn(partition, "") > 0:
		q.due = core.Never // until the large keys are pushed, see endLarge
		h.pool.Release(now.Mono, &h.pushSlot)
		return
	case q.done:
		h.endPushPartition(now)
		return
	case !h.canAddLarge(""):
		q.due = now.Mono + retryPause
		h.pool.Release(now.Mono, &h.pushSlot)
		return
	}
	if !h.pool.MayStep(now.Mono, &h.pushSlot) {
		return
	}
	first, last := h.view.ReadLayout().Range(partition)
	items, done, batch := h.local.CachedChunk(first, last, q.after, core.Limit{Keys: pushWindow, Bytes: pushBytes}, out)
	if batch != 0 {
		q.due = now.Mono + retryPause // a key is pushed only when it is durable here
		h.pool.Release(now.Mono, &h.pushSlot)
		return
	}
	list, covered := h.listRequest(q.after, items)
	q.list, q.done, q.due = list, done && covered == len(items), now.Mono
	owners := h.liveOwners(partition)
	for _, item := range items[:covered] {
		q.after = item.Key
		q.window = append(q.window, &push{key: item.Key, set: item.Set, peers: targetsOf(owners)})
	}
	invariant.Check(len(q.window) <= pushWindow, "each key of a window has its own request slot")
	if q.list != nil {
		h.askForLists(now, owners, out)
		return
	}
	for _, owner := range owners {
		h.pushTo(now, owner, out)
	}
	h.completePushes(now, out) // all of them may be large
}

// endPushPartition continues with the next partition. If a key of the current one has changed,
// the partition is read again after the others.
func (h *Handoff) endPushPartition(now core.Now) {
	q := &h.pushes
	invariant.Check(q.done && len(q.window) == 0, "the push of a partition ends when all its keys were read and sent")
	partition, reread := q.partitions[0], q.reread
	*q = pushes{partitions: q.partitions[1:], generation: q.generation, due: now.Mono}
	if reread {
		q.partitions = append(q.partitions, partition)
		q.due = now.Mono + retryPause
	}
	if len(q.partitions) == 0 || reread {
		h.pool.Release(now.Mono, &h.pushSlot)
	}
	h.changed = true
}

// pushAnswered processes an owner's acknowledgement or refusal.
func (h *Handoff) pushAnswered(now core.Now, slot uint32, e *core.Envelope, out *core.Out) {
	t := h.pushes.awaited(slot, e.From)
	if t == nil {
		return
	}
	switch e.Msg.(type) {
	case *core.Applied:
		h.caller.Answered(now.Mono, &t.call, 0, out)
		t.acked = true
		h.continuePushes(now, out)
	case *core.Refused:
		h.caller.RefusedBy(&t.call, e, out)
		t.due = now.Mono + retryPause
	}
}

// continuePushes removes the keys that all owners have stored, and then reads the next window.
func (h *Handoff) continuePushes(now core.Now, out *core.Out) {
	if h.completePushes(now, out) {
		h.tickPushes(now, out)
	}
}

// completePushes removes the keys of the window that all owners have stored. It reports whether
// the window is complete.
func (h *Handoff) completePushes(now core.Now, out *core.Out) bool {
	q := &h.pushes
	left := 0
	for slot, p := range q.window {
		switch {
		case p == nil:
		case !h.isStored(q.partitions[0], p.peers):
			left++
		default:
			if !h.removePushed(q.partitions[0], p.key, p.set, p.peers, out) {
				q.reread = true
			}
			q.window[slot] = nil
		}
	}
	if left > 0 || len(q.window) == 0 {
		return false
	}
	q.window, q.list, q.lists = q.window[:0], nil, nil
	q.generation++
	q.due = max(q.due, now.Mono) // an owner may have asked for a pause
	return true
}

// removePushed removes an unowned key whose set the peers have stored. It returns false if the key has changed since.
func (h *Handoff) removePushed(p ring.Partition, key core.Key, set version.Siblings, peers []target, out *core.Out) bool {
	invariant.Require(!h.Owns(p), "a node removes only keys that it owns in no live layout")
	invariant.Require(h.hasWriteQuorums(p, peers), "a key is removed only when W owners in each live layout have stored it")
	return h.local.Remove(key, set, out)
}

// pushFailed processes the report that a push or the request for a list was never sent.
func (h *Handoff) pushFailed(now core.Now, slot uint32, peer id.Node, out *core.Out) {
	if t := h.pushes.awaited(slot, peer); t != nil {
		h.caller.Failed(&t.call, peercall.NotSent, out)
		t.due = now.Mono + retryPause
	}
}
