package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Limits of large sets.
const (
	// maxOriginKeys is the maximum number of keys of one origin in the queue. So an owner that
	// refuses its hints does not delay the others. maxLargeKeys is the maximum for the whole
	// queue. It has only the keys in memory, at most 512 KiB.
	maxOriginKeys = 32
	maxLargeKeys  = 256

	// maxLargeSends is the maximum number of large sets that are sent at once, each to another
	// node. With the largest values these are 128 MiB.
	maxLargeSends = 8
)

// largeQueue sends the hints and pushes whose sets are large. It sends one at a time to each node,
// and small ones overtake them.
type largeQueue struct {
	sender
	route *router
	slot  admission.Slot // in use until the cost of the last set is paid
	keys  inflight[*largeKey]
}

// largeKey is a key in the queue. Its set is read for each try, and gets a new request ID if it has changed.
type largeKey struct {
	peercall.Request
	origin   origin
	key      kvstore.Key
	passedOn bool          // see delivery
	waits    bool          // it stays in the queue while a target cannot be called
	size     int           // of the set that was sent last; 0 if none was sent
	clock    version.Clock // of that set; shows whether the key has changed since
}

// add adds a key, unless the queue has it.
func (q *largeQueue) add(k *largeKey) {
	if slices.ContainsFunc(q.keys.open, func(o *largeKey) bool { return o.origin == k.origin && o.key.Equal(k.key) }) {
		return
	}

	// The key may share its memory with the large set, so it is copied. A copy of only its bytes would turn a row into
	// an ordinary key of another partition, and the row would never be delivered.
	k.key = k.key.Clone()
	q.keys.open = append(q.keys.open, k)
}

// count returns the number of keys of an origin.
func (q *largeQueue) count(o origin) int {
	return countFunc(q.keys.open, func(k *largeKey) bool { return k.origin == o })
}

// countIn is count for one partition.
func (q *largeQueue) countIn(o origin, p ring.Partition) int {
	return countFunc(q.keys.open, func(k *largeKey) bool { return k.Partition == p && k.origin == o })
}

// hasRoom reports whether the limits allow another key of an origin.
func (q *largeQueue) hasRoom(o origin) bool {
	return q.count(o) < maxOriginKeys && len(q.keys.open) < maxLargeKeys
}

// smallTimeout returns how long a node has for its answer to a small set, which may wait behind a large one.
func (q *largeQueue) smallTimeout(n id.Node) time.Duration {
	bytes := 0
	for k, t := range q.keys.open.Unacked() {
		if t.Node == n && t.Call.Pending() {
			bytes += k.size
		}
	}
	return peercall.Wait(bytes, 0)
}

// busyNodes returns the nodes to which a large set is being sent.
func (q *largeQueue) busyNodes() (busy []id.Node) {
	for _, t := range q.keys.open.Unacked() {
		if t.Call.Pending() {
			busy = append(busy, t.Node)
		}
	}
	return busy
}

// review removes the keys that need other targets in a new view. It also sends again what a restarted
// node had not acknowledged.
func (q *largeQueue) review(now core.Now, before *core.View) {
	for _, k := range slices.Clone(q.keys.open) {
		k.origin.review(now, k, q.hasNewLayouts(before))
	}
	for _, t := range q.keys.open.Unacked() {
		if q.hasRestarted(before, t.Node) {
			q.caller.Refused(&t.Call) // a restart is no failed call
			t.Tries, t.Due = 0, now.Mono
		}
	}
}

func (q *largeQueue) next() time.Duration {
	if slices.ContainsFunc(q.keys.open, (*largeKey).isComplete) {
		return 0
	}
	at, busy := core.Never, q.busyNodes()
	for k, t := range q.keys.open.Unacked() {
		if t.Call.Pending() {
			at = min(at, t.Due)
		} else if k.isReady(t.Node, busy) {
			at = min(at, max(t.Due, q.pool.RetryAt(&q.slot)))
		}
	}
	return at
}

// isComplete reports whether enough targets have stored the set that was sent last.
func (k *largeKey) isComplete() bool { return k.size > 0 && k.origin.isStored(&k.Request) }

// isReady reports whether tick can send a key to a node, or must give the key up because of that node.
func (k *largeKey) isReady(n id.Node, busy []id.Node) bool {
	if !k.origin.canCall(n) {
		return !k.waits
	}
	return len(busy) < maxLargeSends && !slices.Contains(busy, n)
}

// backOff pauses a target for as long as its timeout, because the set may still arrive. Meanwhile other
// sets are sent. The next try has a longer timeout.
func (k *largeKey) backOff(now core.Now, t *peercall.Target) {
	t.Due = now.Mono + peercall.Wait(k.size, t.Tries)
	t.Tries++
}

// tick completes one key, or sends one set.
func (q *largeQueue) tick(now core.Now, out *core.Out) {
	if i := slices.IndexFunc(q.keys.open, (*largeKey).isComplete); i >= 0 {
		q.complete(now, q.keys.open[i], out)
		return
	}
	q.keys.timeOut(now, q.caller, out, func(k *largeKey, t *peercall.Target) { k.backOff(now, t) })
	busy := q.busyNodes()
	for k, t := range q.keys.open.DueBy(now.Mono) {
		switch {
		case !k.isReady(t.Node, busy):
		case !k.origin.canCall(t.Node):
			q.giveUp(now, k)
		default:
			if q.pool.MayStep(now.Mono, &q.slot) {
				q.sendSet(now, k, t, out)
				q.pool.Release(now.Mono, &q.slot)
			}
			return
		}
	}
	q.pool.Release(now.Mono, &q.slot)
}

// sendSet sends the current set of a key to one target.
func (q *largeQueue) sendSet(now core.Now, k *largeKey, t *peercall.Target, out *core.Out) {
	if invariant.Checking() {
		busy := q.busyNodes()
		invariant.Check(!slices.Contains(busy, t.Node), "a node gets one large set at a time")
		invariant.Check(len(busy) < maxLargeSends, "at most maxLargeSends large sets are sent at once")
	}
	set, ok := k.origin.read(now, k, out)
	if !ok {
		return
	}
	if k.size == 0 || !set.Clock.Equal(k.clock) {
		k.ID, k.clock, k.size = q.newID(), set.Clock, max(1, set.Size())
		for i := range k.Targets {
			k.Targets[i].Acked = false
		}
	}
	q.pool.ChargeRemote(now.Mono, &q.slot, admission.MessageCost+k.size)
	q.Send(&k.Request, t, now.Mono+peercall.Wait(k.size, t.Tries), k.origin.request(k, set), out)
}

// answered counts an acknowledgement however late it arrives, if the set is still the same.
func (q *largeQueue) answered(now core.Now, e *core.Envelope, out *core.Out) {
	q.slot.SetRemoteRate(core.RateOf(e.Msg))
	k, t := q.keys.open.Awaited(e.Req, e.From)
	_, refused := e.Msg.(*core.Refused)
	switch {
	case t == nil:
	case refused && k.passedOn:
		q.caller.RefusedBy(&t.Call, e, out)
		q.route.pause(now, e.From)
		q.giveUp(now, k)
	case refused:
		q.caller.RefusedBy(&t.Call, e, out)
		k.backOff(now, t)
	case isStoredBy(e.Msg, k.passedOn):
		q.Acknowledge(now, t, out)
		q.route.resume(e.From)
		if k.isComplete() {
			q.complete(now, k, out)
		}
	}
}

// sendFailed is called if the queue to the peer was full, or the set did not leave it in time.
func (q *largeQueue) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if _, t := q.keys.open.Awaited(e.Req, e.To); t != nil && t.Call.Pending() {
		q.caller.Failed(&t.Call, peercall.NotSent, out)
		t.Tries++
		t.Due = now.Mono + growingPause(t.Tries)
	}
}

// complete ends a key that enough targets have stored. If its set has changed since, its origin finds it again.
func (q *largeQueue) complete(now core.Now, k *largeKey, out *core.Out) {
	set, ok := k.origin.read(now, k, out)
	if out.Failed != nil {
		return
	}
	q.drop(now, k)
	if ok && set.Clock.Equal(k.clock) {
		k.origin.complete(now, k, set, out)
	} else {
		k.origin.rescan(now, k)
	}
}

// drop removes a key from the queue, and tells its origin.
func (q *largeQueue) drop(now core.Now, k *largeKey) {
	q.keys.open.Remove(k)
	k.origin.dropped(now, k)
}

// giveUp drops a hint that its targets do not take. A sweep finds it again when its owner returns.
// If it was to be passed on, the next sweep chooses other targets.
func (q *largeQueue) giveUp(now core.Now, k *largeKey) {
	q.drop(now, k)
	if k.passedOn {
		k.origin.rescan(now, k)
	}
}

// countFunc returns the number of elements for which f is true.
func countFunc[T any](all []T, f func(T) bool) (n int) {
	for _, x := range all {
		if f(x) {
			n++
		}
	}
	return n
}
