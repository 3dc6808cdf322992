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

// maxDoublings limits how often the timeout of a small set doubles. So the set is sent again
// at least every 8 s, because the earlier messages may be lost.
const maxDoublings = 2

// pusher sends unowned keys to their owners: one partition after the other, and a window of
// keys at a time.
type pusher struct {
	sender
	large      *largeQueue
	slot       admission.Slot
	gate       core.PrefetchGate
	partitions []ring.Partition // with unowned keys; the first one is the current one
	scan       scan             // of the current partition
	keys       inflight[*push]
	lists      inflight[*listing] // at most one, for the keys of the window
	due        time.Duration      // when the next window is read
}

// scan says how far a partition has been read.
type scan struct {
	after kvstore.Key // the last key that was read
	done  bool        // there are no keys after it
	again bool        // a key has changed or come back, so the partition must be read again
}

// push is one key that is sent to all of its owners.
type push struct {
	peercall.Request
	key  kvstore.Key
	set  version.Siblings
	hash core.TreeHash // only if the owners list their keys
}

// plan lists the partitions of this shard that have keys here and that this node owns in no live layout.
func (q *pusher) plan(now core.Now, out *core.Out) {
	q.pool.Release(now.Mono, &q.slot)
	*q = pusher{sender: q.sender, large: q.large, slot: q.slot}
	for _, p := range slices.DeleteFunc(q.shardPartitions(), q.Owns) {
		first, last := q.view.ReadLayout().Range(p)
		if held, _ := q.local.Holds(first, last, out); held {
			q.partitions = append(q.partitions, p)
		}
	}
}

// stored notes that a key of p was stored here.
func (q *pusher) stored(p ring.Partition) {
	if q.Owns(p) {
		return
	}
	switch slices.Index(q.partitions, p) {
	case -1:
		q.partitions = append(q.partitions, p)
		q.changed = true
	case 0:
		q.scan.again = true // the scan may have passed the key
	}
}

func (q *pusher) next() time.Duration {
	switch {
	case len(q.partitions) == 0:
		return core.Never
	case len(q.keys.open) == 0:
		return max(q.due, q.pool.RetryAt(&q.slot), q.gate.RetryAt())
	}
	return max(min(q.lists.open.NextDue(), q.keys.open.NextDue()), q.pool.RetryAt(&q.slot))
}

// tick reads the next window, or sends again what was not acknowledged. Before that,
// other work gets the background slot, because a dead owner may not answer for a long time.
func (q *pusher) tick(now core.Now, out *core.Out) {
	switch {
	case len(q.partitions) == 0:
	case len(q.keys.open) == 0:
		if q.due <= now.Mono {
			q.fillWindow(now, out)
		}
	case q.next() <= now.Mono && q.pool.MayStep(now.Mono, &q.slot):
		q.lists.timeOut(now, q.caller, out, func(_ *listing, t *peercall.Target) { t.Tries++ })
		q.keys.timeOut(now, q.caller, out, func(_ *push, t *peercall.Target) { t.Tries++ })
		q.sendDue(now, out)
	}
}

// fillWindow reads and sends the next keys of the current partition, or ends the partition.
func (q *pusher) fillWindow(now core.Now, out *core.Out) {
	partition := q.partitions[0]
	switch {
	case q.scan.done && q.large.countIn(largePushes{q}, partition) > 0:
		q.waitUntil(now, core.Never) // largePushes.dropped ends the wait
		return
	case q.scan.done:
		q.endPartition(now)
		return
	case !q.large.hasRoom(largePushes{q}):
		q.waitUntil(now, now.Mono+retryPause)
		return
	case !q.gate.Ready(out, q.prefetch), !q.pool.MayStep(now.Mono, &q.slot):
		return
	}
	q.gate.Reset()
	q.pool.NoteStep(admission.Patient) // the owners usually have these keys
	first, last := q.view.ReadLayout().Range(partition)
	items, done, batch := q.local.CachedChunk(first, last, q.scan.after, kvstore.Limit{Keys: pushWindow, Bytes: pushBytes}, out)
	if batch != 0 { // a key is pushed only when it is durable here
		q.waitUntil(now, now.Mono+retryPause)
		return
	}
	ask := listRequest(q.view, q.scan.after, items)
	q.scan.done, q.due = done, now.Mono
	owners := q.liveOwners(partition)
	for _, item := range items {
		q.scan.after = item.Key
		q.keys.add(&push{Request: peercall.NewRequest(partition, owners), key: item.Key, set: item.Set}, q.newID())
	}
	invariant.Check(len(q.keys.open) <= pushWindow, "a window has at most pushWindow keys")
	if ask != nil {
		q.askForLists(now, &listing{peercall.NewRequest(partition, owners), ask, len(items)}, out)
		return
	}
	for _, owner := range owners {
		q.pushTo(now, owner, out)
	}
	q.removeStored(now, out) // all of them may be large
}

// waitUntil delays the next window, and gives back the background slot meanwhile.
func (q *pusher) waitUntil(now core.Now, due time.Duration) {
	q.due = due
	q.pool.Release(now.Mono, &q.slot)
}

// endPartition continues with the next partition. If a key of the current one has changed,
// the partition is read again after the others.
func (q *pusher) endPartition(now core.Now) {
	invariant.Check(q.scan.done && len(q.keys.open) == 0, "the push of a partition ends when all its keys were read and sent")
	partition, again := q.partitions[0], q.scan.again
	q.partitions, q.scan = q.partitions[1:], scan{}
	q.due, q.changed = now.Mono, true
	if again {
		q.partitions = append(q.partitions, partition)
		q.waitUntil(now, now.Mono+retryPause)
	} else if len(q.partitions) == 0 {
		q.pool.Release(now.Mono, &q.slot)
	}
}

// pushTo sends an owner the keys of the window that it has not stored yet. Large ones move to their own queue.
func (q *pusher) pushTo(now core.Now, owner id.Node, out *core.Out) {
	for _, p := range slices.Clone(q.keys.open) {
		switch t := p.Target(owner); {
		case t.Acked:
		case p.set.Size() > id.LargeBytes:
			q.large.add(&largeKey{Request: peercall.NewRequest(p.Partition, q.liveOwners(p.Partition)), origin: largePushes{q}, key: p.key, waits: true})
			q.keys.open.Remove(p)
		default:
			q.sendKey(now, p, t, out)
		}
	}
}

// sendDue sends the requests of the window whose next try is due.
func (q *pusher) sendDue(now core.Now, out *core.Out) {
	for l, t := range q.lists.open.DueBy(now.Mono) {
		q.askForList(now, l, t, out)
	}
	for p, t := range q.keys.open.DueBy(now.Mono) {
		q.sendKey(now, p, t, out)
	}
	q.removeStored(now, out) // an owner that is missing may not be needed any more
}

// sendKey sends a key to one of its owners.
func (q *pusher) sendKey(now core.Now, p *push, t *peercall.Target, out *core.Out) {
	if q.callOwner(now, &p.Request, t, &core.Apply{Key: p.key, Set: p.set}, out) {
		q.pool.ChargeRemote(now.Mono, &q.slot, admission.MessageCost+p.set.Size())
		q.moved += uint64(p.key.Len() + p.set.Size())
	}
}

// callOwner sends a request about the window, and reports whether the breaker has allowed it.
func (q *pusher) callOwner(now core.Now, x *peercall.Request, t *peercall.Target, m core.Message, out *core.Out) bool {
	invariant.Check(!t.Acked, "an owner that has acknowledged a request does not get it again")
	invariant.Check(t.Node != q.config.Self, "a node pushes no key to itself")
	if q.caller.Open(t.Node) {
		t.Due = now.Mono + retryPause
		return false
	}
	q.Send(x, t, now.Mono+q.large.smallTimeout(t.Node)<<min(t.Tries, maxDoublings), m, out)
	return true
}

func (q *pusher) answered(now core.Now, e *core.Envelope, out *core.Out) {
	if _, t := q.lists.open.Awaited(e.Req, e.From); t != nil {
		q.listAnswered(now, t, e, out)
		return
	}
	if q.keys.inWindow(e.Req) {
		q.slot.SetRemoteRate(core.RateOf(e.Msg))
	}
	_, t := q.keys.open.Awaited(e.Req, e.From)
	if t == nil {
		return
	}
	switch e.Msg.(type) {
	case *core.Applied:
		q.Acknowledge(now, t, out)
		if q.removeStored(now, out) {
			q.tick(now, out)
		}
	case *core.Refused:
		q.caller.RefusedBy(&t.Call, e, out)
		t.Due = now.Mono + retryPause
	}
}

func (q *pusher) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	var t *peercall.Target
	if q.lists.inWindow(e.Req) {
		_, t = q.lists.notSent(q.caller, e, out)
	} else {
		_, t = q.keys.notSent(q.caller, e, out)
	}
	if t != nil {
		t.Due = now.Mono + retryPause
	}
}

// removeStored removes the keys of the window that their owners have stored. It reports whether
// that has ended the window.
func (q *pusher) removeStored(now core.Now, out *core.Out) bool {
	q.keys.open = slices.DeleteFunc(q.keys.open, func(p *push) bool {
		stored := q.isStored(&p.Request)
		if stored {
			q.removeKey(&p.Request, p.key, p.set, out)
		}
		return stored
	})
	if !q.keys.endWindow() {
		return false
	}
	q.lists = inflight[*listing]{}
	q.due = max(q.due, now.Mono) // an owner may have asked for a pause
	return true
}

// removeKey removes an unowned key whose set the owners have stored. If the key has changed since, it is pushed again.
func (q *pusher) removeKey(x *peercall.Request, key kvstore.Key, set version.Siblings, out *core.Out) {
	invariant.Require(!q.Owns(x.Partition), "a node removes only keys that it owns in no live layout")

	// This node may have taken the key as an owner in a layout that was given up, so that no present owner had it.
	invariant.Require(q.hasWriteQuorums(x), "a key is removed only when W owners in each live layout have stored it")
	if !q.local.Remove(key, set, out) {
		q.stored(x.Partition)
	}
}

// isStored reports whether this node may remove an unowned key: all owners have stored it. A
// node that leaves does not wait for owners that cannot be reached, if W others have stored the
// key in each live layout, as after a write. Anti-entropy repairs the rest.
func (q *pusher) isStored(x *peercall.Request) bool {
	if !x.Pending() {
		return true
	}
	return q.isLeaving() && !x.Awaits(q.caller.IsReachable) && q.hasWriteQuorums(x)
}

// hasWriteQuorums reports whether W owners in each live layout have acknowledged a request.
func (q *pusher) hasWriteQuorums(x *peercall.Request) bool {
	return !slices.ContainsFunc(q.view.Layouts.Live, func(l *ring.Layout) bool {
		hasStored := func(t peercall.Target) bool { return t.Acked && l.Owns(t.Node, x.Partition) }
		return countFunc(x.Targets, hasStored) < l.WriteQuorum(q.config.W)
	})
}
