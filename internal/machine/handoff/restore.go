package handoff

import (
	"github.com/dynamo-kv/dynamo/internal/model/bug"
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

// storeNext implements sliceHolder. The slice may have waited, so it checks its deadline and its stamp again.
func (s *restored) storeNext(now core.Now, out *core.Out) {
	switch {
	case now.Mono >= s.request.Deadline && !bug.On(bug.OldSlice):
		s.refusal = core.RefusedExpired
		return
	case s.request.Stamp.Older(s.view.Stamp()) && !bug.On(bug.SliceOldLayout):
		s.refusal = core.RefusedStale
		return
	}
	stored, batch, refused := s.local.StoreCopies(s.copies, s.config.ingestBytes(), out)
	s.copies, s.batch = s.copies[stored:], max(s.batch, batch)
	s.pusher.stored(s.request.Partition)
	if refused {
		s.refusal = core.RefusedStorageFull // or a conflict, which the writes of the single keys then report
	}
	if bug.On(bug.SliceAckEarly) && !s.hasMore() {
		s.endTurn(now, out)
	}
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
