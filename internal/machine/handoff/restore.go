package handoff

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxWaitingSlices is the number of slices in the sliceQueue at which those of restores are refused. Each has a few MiB.
const maxWaitingSlices = 16

// restored is a core.Slice that is not stored yet.
type restored struct {
	*shard
	pusher  *pusher
	request core.Envelope // without its message
	copies  []core.Copy   // those that are left
	batch   uint64        // makes the stored ones durable, unless they were ingested
	refusal core.Refusal  // why the rest is not stored
}

// Receive takes the slice of a restore, and answers when it is durable. The caller has checked its cluster and deadline.
func (h *Handoff) Receive(now core.Now, e *core.Envelope, out *core.Out) {
	items, s := e.Msg.(*core.Slice).Items, &restored{shard: h.shard, pusher: h.pusher, request: *e}
	s.request.Msg = nil
	switch {
	case len(items) == 0 || !h.isChunkOf(e.Partition, items):
		s.refusal = core.RefusedInvalid
	case !h.Owns(e.Partition):
		s.refusal = core.RefusedNotOwner
	case len(h.toStore.waiting) >= maxWaitingSlices:
		s.refusal = core.RefusedOverloaded
	}
	if s.refusal != 0 {
		s.endTurn(now, out)
		return
	}
	s.copies = make([]core.Copy, len(items))
	for i, item := range items {
		s.copies[i] = h.local.Prepare(item)
	}
	h.toStore.add(s)
}

// storeNext implements sliceHolder.
func (s *restored) storeNext(now core.Now, out *core.Out) {
	if why := s.checkAfterWait(now); why != 0 {
		s.refusal = why
		return
	}
	stored, batch, refused := s.local.StoreCopies(s.copies, s.config.ingestBytes(), false, out)
	s.copies = s.copies[stored:]

	// The slice is acknowledged later, when its batch and its ingest are durable. Otherwise all owners could acknowledge
	// restored keys, and lose them in a power failure.
	s.batch = max(s.batch, batch)
	s.pusher.stored(s.request.Partition)
	if refused {
		s.refusal = core.RefusedStorageFull // or a conflict, which the writes of the single keys then report
	}
}

// checkAfterWait returns why a slice that has waited for its turn may no longer be stored, or 0.
func (s *restored) checkAfterWait(now core.Now) core.Refusal {
	if now.Mono >= s.request.Deadline {
		// Its keys may have been deleted meanwhile, and their tombstones removed. The slice would bring them back.
		return core.RefusedExpired
	}
	if s.request.Stamp.Older(s.view.Stamp()) {
		// The layouts have changed, and a new owner may have copied the partition from this node already. Reads from
		// that owner would miss the acknowledged keys.
		return core.RefusedStale
	}
	return 0
}

// hasMore implements sliceHolder.
func (s *restored) hasMore() bool { return s.refusal == 0 && len(s.copies) > 0 }

// endTurn implements sliceHolder. It answers the request.
func (s *restored) endTurn(now core.Now, out *core.Out) {
	answer := s.view.Answer(&s.request, now.Mono+id.MaxMessageAge, &core.Applied{})
	if s.refusal != 0 {
		answer.Msg = &core.Refused{Why: s.refusal}
	}
	out.SendAfter(s.batch, &answer)
}
