package handoff

import (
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

// Limits of large sets.
const (
	// maxLargeHints is the maximum number of large hints in the list for each owner, and of
	// large pushes. So an owner that refuses its hints does not delay the others. maxLargeKeys
	// is the maximum for the whole list. It has only the keys in memory, at most 512 KiB.
	maxLargeHints = 32
	maxLargeKeys  = 256

	// maxLargeSends is the maximum number of large sets that are sent at once, each to another
	// node. With the largest values these are 128 MiB.
	maxLargeSends = 8

	// largeReqSlot is the slot of all large sets in a core.ReqID. The slots below it are for
	// small hints, of which a window has one for each key and owner.
	largeReqSlot = core.MaxSlots - 1
)

// largeKey is a key whose set is large and must be sent to its owners. Only one large set at a
// time is sent to each node, and small ones overtake it.
type largeKey struct {
	partition  ring.Partition
	key        core.Key
	owner      id.Node // of the hint; empty for a push
	passedOn   bool    // the peers keep the hint for the owner
	peers      []target
	size       int           // of the set that was sent last; 0 if none was sent
	clock      version.Clock // of that set; shows whether the key has changed since
	generation uint32        // of that set; answers to earlier ones are ignored
}

// largeKeys has the large keys of a shard.
type largeKeys struct {
	keys       []*largeKey // in the order in which they are sent
	generation uint32
	slot       admission.Slot // background slot; in use until the cost of the last set is paid
	skipped    bool           // a sweep found large hints beyond the limits
}

// isHint reports whether the key is a hint, and not a push.
func (k *largeKey) isHint() bool { return k.owner != "" }

// countLarge returns the number of large hints for an owner, or of large pushes if the owner
// is empty.
func (h *Handoff) countLarge(owner id.Node) (n int) {
	for _, k := range h.large.keys {
		if k.owner == owner {
			n++
		}
	}
	return n
}

// canAddLarge reports whether the limits allow another large hint for an owner, or another
// large push if the owner is empty.
func (h *Handoff) canAddLarge(owner id.Node) bool {
	return h.countLarge(owner) < maxLargeHints && len(h.large.keys) < maxLargeKeys
}

// addLarge adds a large key to the list. It copies the key, which may share its memory with
// the large set.
func (h *Handoff) addLarge(k *largeKey) {
	if !slices.ContainsFunc(h.large.keys, func(o *largeKey) bool { return o.owner == k.owner && o.key.Equal(k.key) }) {
		if k.key = k.key.Clone(); bug.On(bug.LargeRowAsKey) {
			k.key = core.NewKey(k.key.Bytes())
		}
		h.large.keys = append(h.large.keys, k)
	}
}

// countLargeIn is countLarge for the keys of one partition.
func (h *Handoff) countLargeIn(p ring.Partition, owner id.Node) (n uint64) {
	for _, k := range h.large.keys {
		if k.partition == p && k.owner == owner {
			n++
		}
	}
	return n
}

// largeBytesTo returns the number of bytes in large sets that are being sent to a node. Small
// ones may have to wait for them.
func (h *Handoff) largeBytesTo(n id.Node) (total int) {
	for _, k := range h.large.keys {
		if t := findTarget(k.peers, n); t != nil && t.call.Pending() {
			total += k.size
		}
	}
	return total
}

// updateLarge removes the large keys that have other owners in the new layouts. Sweeps and
// pushes find them again. It also sends again what a restarted peer had not acknowledged.
func (h *Handoff) updateLarge(now core.Now, before *core.View) {
	if before.Stamp() != h.view.Stamp() || !before.HasSameSites(h.view) {
		h.large.keys = slices.DeleteFunc(h.large.keys, func(k *largeKey) bool {
			peers := h.liveOwners(k.partition)
			if k.isHint() {
				peers, _ = h.receivers(k.partition, k.owner)
			}
			return k.passedOn || len(peers) != len(k.peers) || !k.isHint() && h.Owns(k.partition) ||
				slices.ContainsFunc(peers, func(n id.Node) bool { return findTarget(k.peers, n) == nil })
		})
	}
	for _, k := range slices.Clone(h.large.keys) {
		if k.passedOn && h.canReceive(now, k.partition, k.owner) {
			h.passOnAgain(now, k) // the owner has returned, and gets the hint itself
			continue
		}
		for i := range k.peers {
			if t := &k.peers[i]; !t.acked && restarted(before, h.view, t.node) {
				h.caller.Refused(&t.call) // a restart is no failed call
				t.tries, t.due = 0, now.Mono
			}
		}
	}
}

// restarted reports whether a node has another start or address than in the earlier view.
func restarted(before, after *core.View, n id.Node) bool {
	old, known := before.Peer(n)
	p, _ := after.Peer(n)
	return known && (old.Start != p.Start || old.Addr != p.Addr)
}

// nextLarge returns when tickLarge is due.
func (h *Handoff) nextLarge() time.Duration {
	at := core.Never
	busy := h.busyPeers()
	for _, k := range h.large.keys {
		if h.isComplete(k) {
			return 0
		}
		for i := range k.peers {
			switch t := &k.peers[i]; {
			case t.acked:
			case t.call.Pending():
				at = min(at, t.due)
			case h.isReady(k, t, busy):
				at = min(at, max(t.due, h.pool.RetryAt(&h.large.slot)))
			}
		}
	}
	return at
}

// isComplete reports whether the peers have stored the set that was sent last. An owner that is
// missing may not be needed any more.
func (h *Handoff) isComplete(k *largeKey) bool {
	if k.isHint() {
		return k.size > 0 && allAcked(k.peers)
	}
	return k.size > 0 && h.isStored(k.partition, k.peers)
}

// canCall reports whether a node can be sent a large set, as far as its status and its breaker
// show.
func (h *Handoff) canCall(k *largeKey, n id.Node) bool {
	p, known := h.view.Peer(n)
	if k.isHint() {
		return known && isCallable(&p)
	}
	return p.Status != core.Dead && !h.caller.Open(n)
}

// busyPeers returns the nodes to which a large set is being sent.
func (h *Handoff) busyPeers() (busy []id.Node) {
	for _, k := range h.large.keys {
		for i := range k.peers {
			if k.peers[i].call.Pending() {
				busy = append(busy, k.peers[i].node)
			}
		}
	}
	return busy
}

// isReady reports whether tickLarge can do something about a large set that is not being sent
// to the peer. It can send it if no other one is being sent there. It can drop a hint that the
// peer cannot take.
func (h *Handoff) isReady(k *largeKey, t *target, busy []id.Node) bool {
	if !h.canCall(k, t.node) {
		return k.isHint()
	}
	return len(busy) < maxLargeSends && !slices.Contains(busy, t.node)
}

// tickLarge gives up the large sets that were not acknowledged in time, and sends the next
// one.
func (h *Handoff) tickLarge(now core.Now, out *core.Out) {
	if i := slices.IndexFunc(h.large.keys, h.isComplete); i >= 0 {
		h.completeLarge(now, h.large.keys[i], out)
		return
	}
	for _, k := range h.large.keys {
		for i := range k.peers {
			if t := &k.peers[i]; t.call.Pending() && t.due <= now.Mono {
				h.caller.Failed(&t.call, peercall.NoReply, out)
				h.pauseLarge(now, k, t)
			}
		}
	}
	busy := h.busyPeers()
	for n := 0; n < len(h.large.keys); n++ {
		k := h.large.keys[n]
		for i := range k.peers {
			t := &k.peers[i]
			if t.acked || t.call.Pending() || t.due > now.Mono || !h.isReady(k, t, busy) {
				continue
			}
			if !h.canCall(k, t.node) {
				if k.passedOn {
					h.passOnAgain(now, k)
				} else {
					h.dropLarge(now, k) // a sweep finds the hint again when the peer returns
				}
				n--
				break
			}
			if h.pool.MayStep(now.Mono, &h.large.slot) {
				h.sendLarge(now, k, t, out)
				h.pool.Release(now.Mono, &h.large.slot)
			}
			return
		}
	}
	h.pool.Release(now.Mono, &h.large.slot)
}

// pauseLarge pauses a large set for as long as its timeout. Its bytes may still arrive,
// and a late acknowledgement counts. The next try has a longer timeout. Meanwhile other sets
// are sent.
func (h *Handoff) pauseLarge(now core.Now, k *largeKey, t *target) {
	t.due = now.Mono + peercall.Wait(k.size, t.tries)
	t.tries++
}

// dropLarge removes a large key from the list. When the list has half of the allowed hints for
// an owner, a sweep adds further ones.
func (h *Handoff) dropLarge(now core.Now, k *largeKey) {
	h.large.keys = slices.DeleteFunc(h.large.keys, func(other *largeKey) bool { return other == k })
	if h.large.skipped && k.isHint() && h.countLarge(k.owner) <= maxLargeHints/2 {
		h.large.skipped = false
		h.rescan(now, k)
	}
}

// passOnAgain lets the next sweep choose who gets a large hint that another node was to keep.
func (h *Handoff) passOnAgain(now core.Now, k *largeKey) {
	h.dropLarge(now, k)
	h.rescan(now, k)
}

// sendLarge sends the current set of a large key to one peer.
func (h *Handoff) sendLarge(now core.Now, k *largeKey, t *target, out *core.Out) {
	if invariant.Checking() {
		busy := h.busyPeers()
		invariant.Check(!slices.Contains(busy, t.node), "a node gets one large set at a time")
		invariant.Check(len(busy) < maxLargeSends, "at most maxLargeSends large sets are sent at once")
	}
	set, ok := h.readLarge(now, k, out)
	if !ok {
		return
	}
	if k.size == 0 || !set.Clock.Equal(k.clock) {
		h.large.generation++
		k.generation, k.clock, k.size = h.large.generation, set.Clock, max(1, set.Size())
		for i := range k.peers {
			k.peers[i].acked = false
		}
	}
	h.caller.Try(&t.call, t.node)
	t.due = now.Mono + peercall.Wait(k.size, t.tries)
	h.pool.ChargeRemote(now.Mono, &h.large.slot, admission.MessageCost+k.size)
	if !k.isHint() {
		h.moved += uint64(k.size)
	}
	out.Sends = append(out.Sends, h.envelope(t.node, k.partition, largeReqSlot, k.generation, t.due, h.request(k.key, set, k.owner, k.passedOn)))
}

// readLarge returns the set that the owners of a large key must store. It removes the key from
// the list if there is nothing to send.
func (h *Handoff) readLarge(now core.Now, k *largeKey, out *core.Out) (set version.Siblings, ok bool) {
	if !k.isHint() {
		set, batch := h.local.Read(k.key, out)
		switch {
		case set.IsEmpty():
			h.endLarge(now, k)
		case batch != 0: // a key is pushed only when it is durable here
			for i := range k.peers {
				k.peers[i].due = max(k.peers[i].due, now.Mono+retryPause)
			}
		default:
			return set, true
		}
		return set, false
	}
	at := k.key.Position()
	items, _ := h.local.HintChunk(at, at, k.key, core.Limit{Keys: 1, Bytes: 1}, out)
	for _, item := range items {
		exists := slices.ContainsFunc(item.Owners, func(o core.HintOwner) bool { return o.Node == k.owner })
		if exists && item.Key.Equal(k.key) && !item.Set.IsEmpty() {
			return item.Set, true
		}
	}
	h.endLarge(now, k)
	h.rescan(now, k) // a sweep removes a marker whose replica is gone
	return set, false
}

// endLarge removes a large key that is complete, or that a sweep or a push will read again.
func (h *Handoff) endLarge(now core.Now, k *largeKey) {
	h.dropLarge(now, k)
	if !k.isHint() && len(h.pushes.partitions) > 0 && h.pushes.partitions[0] == k.partition {
		h.pushes.due = now.Mono // fillPushWindow may wait for this key
	}
}

// largeAnswered processes an owner's acknowledgement or refusal of a large set. An
// acknowledgement counts however late it arrives, if the set is still the same.
func (h *Handoff) largeAnswered(now core.Now, e *core.Envelope, out *core.Out) {
	k, t := h.findLargeRequest(e.Req, e.From)
	if t == nil || t.acked {
		return
	}
	if _, refused := e.Msg.(*core.Refused); refused {
		h.caller.RefusedBy(&t.call, e, out)
		if k.passedOn {
			h.pauseOwner(now, e.From)
			h.passOnAgain(now, k)
			return
		}
		h.pauseLarge(now, k, t)
		return
	}
	if !isStoredBy(e.Msg, k.passedOn) {
		return
	}
	h.acknowledge(now, t, out)
	if h.isComplete(k) {
		h.completeLarge(now, k, out)
	}
}

// findLargeRequest returns the large key and the peer of a request.
func (h *Handoff) findLargeRequest(req core.ReqID, peer id.Node) (*largeKey, *target) {
	for _, k := range h.large.keys {
		if k.size > 0 && req == h.reqID(largeReqSlot, k.generation) {
			return k, findTarget(k.peers, peer)
		}
	}
	return nil, nil
}

// completeLarge completes a key that all owners have acknowledged. If the key has changed
// since, it is sent again.
func (h *Handoff) completeLarge(now core.Now, k *largeKey, out *core.Out) {
	set, ok := h.readLarge(now, k, out)
	if out.Failed != nil {
		return
	}
	h.endLarge(now, k)
	if !ok || !set.Clock.Equal(k.clock) {
		h.rescan(now, k)
		return
	}
	if k.isHint() {
		_, toSelf := h.receivers(k.partition, k.owner)
		h.completeHint(now, &delivery{partition: k.partition, key: k.key, owner: k.owner, set: set, peers: k.peers, toSelf: toSelf && !k.passedOn, passedOn: k.passedOn}, out)
		h.hints.due = min(h.hints.due, h.hints.retryAt)
	} else if !h.removePushed(k.partition, k.key, set, k.peers, out) {
		h.rescan(now, k)
	}
}

// rescan makes the next sweep, or the next read of its partition, find a key.
func (h *Handoff) rescan(now core.Now, k *largeKey) {
	if !k.isHint() {
		h.Stored(k.partition)
		return
	}
	h.hints.retryAt = min(h.hints.retryAt, now.Mono+retryPause)
	h.hints.due = min(h.hints.due, h.hints.retryAt)
}

// largeFailed processes the report that a large set was never sent: the queue to the peer was
// full, or the set did not leave it in time.
func (h *Handoff) largeFailed(now core.Now, e *core.Envelope, out *core.Out) {
	_, t := h.findLargeRequest(e.Req, e.To)
	if t == nil || !t.call.Pending() {
		return
	}
	h.caller.Failed(&t.call, peercall.NotSent, out)
	t.tries++
	t.due = now.Mono + growingPause(t.tries)
}
