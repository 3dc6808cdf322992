package handoff

import (
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
)

// After a layout change the owners usually have all keys that this node does not own any more.
// So each owner first lists the hashes of its keys, and gets only the sets that it lacks.

// minListed is the smallest size of a window for which the owners list their keys. The lists for a
// smaller window would not be much smaller than its sets.
const minListed = 8 << 10

// listing asks the owners which keys of a window they have.
type listing struct {
	peercall.Request
	ask  *core.BucketAsk
	keys int // in the window at its beginning
}

// listRequest returns the request for the list of an owner's keys among the items. It is nil if the items must be sent at once.
func listRequest(v *core.View, after kvstore.Key, items []clientop.Item) *core.BucketAsk {
	size := 0
	for i := range items {
		size += items[i].Set.Size()
	}
	if size < minListed {
		return nil
	}
	partitionBits := uint8(bits.TrailingZeros(uint(v.ReadLayout().Partitions())))
	offset := func(i int) uint32 { return merkle.Offset(uint64(items[i].Key.Position()), partitionBits) }
	return &core.BucketAsk{After: after, Spans: []core.TreeSpan{{First: offset(0), Last: offset(len(items) - 1)}}}
}

// askForLists asks the owners for their lists. No key is sent to an owner before it has answered.
func (q *pusher) askForLists(now core.Now, l *listing, out *core.Out) {
	invariant.Check(l.keys > 0, "a list covers some keys")
	for _, p := range q.keys.open {
		p.hash = q.local.Hash(p.key, p.set)
		for i := range p.Targets {
			p.Targets[i].Due = core.Never
		}
	}
	q.lists.add(l, q.newID())
	for i := range l.Targets {
		q.askForList(now, l, &l.Targets[i], out)
	}
}

// askForList asks one owner.
func (q *pusher) askForList(now core.Now, l *listing, t *peercall.Target, out *core.Out) {
	if !q.callOwner(now, &l.Request, t, l.ask, out) {
		return
	}
	cost := admission.MessageCost + admission.ItemCost*l.keys
	q.pool.Charge(now.Mono, &q.slot, cost) // the owner keeps its own rate
}

// listAnswered processes the list of an owner, and sends it what it lacks. An owner that refuses
// to list its keys gets all of them.
func (q *pusher) listAnswered(now core.Now, t *peercall.Target, e *core.Envelope, out *core.Out) {
	switch m := e.Msg.(type) {
	case *core.BucketReply:
		q.Acknowledge(now, t, out)
		q.due = max(q.due, now.Mono+min(m.Pause, admission.MaxPause))
		for _, p := range q.keys.open {
			if slices.ContainsFunc(m.Keys, func(k core.KeyHash) bool { return k.Hash == p.hash && k.Key.Equal(p.key) }) {
				p.Target(e.From).Acked = true
			}
		}
	case *core.Refused:
		q.caller.RefusedBy(&t.Call, e, out)
		t.Acked = true
	default:
		return
	}
	q.pushTo(now, e.From, out)
	if q.removeStored(now, out) {
		q.tick(now, out)
	}
}
