package handoff

import (
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
)

// After a layout change the owners usually have all keys that this node does not own any more.
// So each owner first lists the hashes of its keys, and gets only the sets that it lacks.

const (
	// minListed is the size of a window from which on the owners list their keys. Their lists of
	// fewer bytes would not be much smaller than the sets.
	minListed = 8 << 10

	// listReqSlot is the slot of these requests in a core.ReqID. The slots below it are for the
	// keys of a window.
	listReqSlot = pushReqSlot + pushWindow
)

// listRequest returns the request for the list of an owner's keys, and how many of the items it
// covers. It is nil if the items must be sent at once. Nodes of older releases may list keys that
// are not durable.
func (h *Handoff) listRequest(after core.Key, items []core.Item) (ask *core.BucketAsk, covered int) {
	size := 0
	for i := range items {
		size += items[i].Set.Size()
	}
	if size < minListed || h.view.Format < core.FormatDecisions {
		return nil, len(items)
	}
	ask = &core.BucketAsk{After: after}
	partitionBits := uint8(bits.TrailingZeros(uint(h.view.ReadLayout().Partitions())))
	if h.view.Format >= core.FormatCells { // one scan, instead of one for each leaf
		offset := func(i int) uint32 { return merkle.Offset(uint64(items[i].Key.Position()), partitionBits) }
		ask.Spans = []core.TreeSpan{{First: offset(0), Last: offset(len(items) - 1)}}
		return ask, len(items)
	}
	for i := range items {
		leaf := uint32(merkle.LeafAt(uint64(items[i].Key.Position()), partitionBits))
		if n := len(ask.Leaves); n > 0 && ask.Leaves[n-1] == leaf {
			continue
		}
		if len(ask.Leaves) == core.MaxBucketLeaves {
			return ask, i
		}
		ask.Leaves = append(ask.Leaves, leaf)
	}
	return ask, len(items)
}

// askForLists asks the owners which keys of the window they have.
func (h *Handoff) askForLists(now core.Now, owners []id.Node, out *core.Out) {
	q := &h.pushes
	invariant.Check(len(q.window) > 0 && len(q.list.Leaves) <= core.MaxBucketLeaves, "a list covers some keys, and no more leaves than an owner accepts")
	for _, p := range q.window {
		p.hash = h.local.Hash(p.key, p.set)
		for i := range p.peers {
			p.peers[i].due = core.Never
		}
	}
	q.lists = targetsOf(owners)
	for i := range q.lists {
		h.askForList(now, &q.lists[i], out)
	}
}

// askForList asks one owner.
func (h *Handoff) askForList(now core.Now, t *target, out *core.Out) {
	h.callOwner(now, listReqSlot, t, admission.ItemCost*len(h.pushes.window), h.pushes.list, out)
}

// listAnswered processes the list of an owner, and sends it what it lacks. An owner that refuses
// to list its keys gets all of them.
func (h *Handoff) listAnswered(now core.Now, e *core.Envelope, out *core.Out) {
	t := findAwaited(h.pushes.lists, e.From)
	if t == nil {
		return
	}
	switch m := e.Msg.(type) {
	case *core.BucketReply:
		h.caller.Answered(now.Mono, &t.call, 0, out)
		h.pushes.due = max(h.pushes.due, now.Mono+min(m.Pause, admission.MaxPause))
		for _, p := range h.pushes.window {
			if p != nil && slices.ContainsFunc(m.Keys, func(k core.KeyHash) bool { return k.Hash == p.hash && k.Key.Equal(p.key) }) {
				findTarget(p.peers, e.From).acked = true
			}
		}
	case *core.Refused:
		h.caller.RefusedBy(&t.call, e, out)
	default:
		return
	}
	t.acked = true
	h.pushTo(now, e.From, out)
	h.continuePushes(now, out)
}
