package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// slice has consecutive chunks of one source, which a pull stores together. Until then nothing else sees them.
type slice struct {
	source  uint32      // its generation
	copies  []core.Copy // sorted; those that are not stored yet
	bytes   int         // of memory
	through core.Key    // the source has no other keys up to this one that this node lacks
	done    bool        // nor after it
	// expires is the earliest deadline of its chunks. Later their tombstones may be gone (docs/design.md, "Message age").
	expires time.Duration
}

const (
	// copyBytes is about the memory of a copy beside its key and record.
	copyBytes = 512
	// sliceMargin is how long before it expires a slice stops growing.
	sliceMargin = id.MaxMessageAge / 2
)

// received returns the key up to which a pull has all that a source had.
func (p *pull) received(s *source) core.Key {
	if p.slice != nil && p.slice.source == s.generation {
		return p.slice.through
	}
	return s.after
}

// addToSlice adds a chunk of the current source. A chunk that was requested twice may overlap the slice.
func (h *Handoff) addToSlice(p *pull, m *core.PullReply, deadline time.Duration) {
	if p.slice == nil {
		p.slice = &slice{source: p.sources[0].generation, through: p.sources[0].after, expires: deadline}
	}
	s := p.slice
	for _, item := range m.Items {
		if s.through.Compare(item.Key) < 0 {
			c := h.local.Prepare(item)
			s.copies, s.through = append(s.copies, c), c.Key
			s.bytes += c.Key.Len() + len(c.Record) + copyBytes
		}
	}
	if end := lastCovered(m); s.through.Compare(end) < 0 {
		s.through = end
	}
	s.done, s.expires = m.Done, min(s.expires, deadline)
}

// mayGrow reports whether the slice of a pull should get another chunk.
func (h *Handoff) mayGrow(now core.Now, p *pull) bool {
	s := p.slice
	return p.stage == replicas && !s.done && len(s.copies) > 0 && s.bytes < h.config.SliceBytes && now.Mono < s.expires-sliceMargin
}

// storeSlice stores the slice of a pull at once, or leaves it to Ingest if it is large enough.
func (h *Handoff) storeSlice(now core.Now, p *pull, out *core.Out) {
	p.state = storing
	if len(p.slice.copies) > 0 && p.slice.bytes >= h.ingestBytes() {
		h.releaseSlot(now, p)
		h.toStore = append(h.toStore, p)
		return
	}
	for len(p.slice.copies) > 0 {
		h.storeSome(now, p, out)
	}
	h.sliceStored(now, p, out)
}

// storeNext implements sliceHolder.
func (p *pull) storeNext(h *Handoff, now core.Now, out *core.Out) {
	if slices.Contains(h.pulls, p) { // otherwise the layouts have changed
		h.storeSome(now, p, out)
	}
	if bug.On(bug.CursorBeforeIngest) && len(out.Ingest) > 0 && len(p.slice.copies) == 0 {
		h.moveCursor(p, out)
	}
}

// hasMore implements sliceHolder.
func (p *pull) hasMore(h *Handoff) bool {
	return slices.Contains(h.pulls, p) && len(p.slice.copies) > 0
}

// endTurn implements sliceHolder.
func (p *pull) endTurn(h *Handoff, now core.Now, out *core.Out) {
	invariant.Check(p.state == storing, "a pull waits until its slice is stored")
	if slices.Contains(h.pulls, p) {
		h.sliceStored(now, p, out)
	}
}

// storeSome stores the first copies of a slice. It drops all if the slice has expired, or the replica refuses one.
func (h *Handoff) storeSome(now core.Now, p *pull, out *core.Out) {
	s := p.slice
	if now.Mono >= s.expires && !bug.On(bug.OldSlice) {
		h.dropSlice(now, p)
		return
	}
	stored, batch, refused := h.local.StoreCopies(s.copies, h.ingestBytes(), out)
	invariant.Check(stored > 0 || refused, "each step stores a copy")
	for i := range stored {
		size := uint64(s.copies[i].Key.Len() + s.copies[i].Set.Size())
		h.moved += size
		if p.refill {
			h.fill.bytes += size
		}
	}
	s.copies, p.batch = s.copies[stored:], max(p.batch, batch)
	if refused {
		h.dropSlice(now, p)
	}
}

// dropSlice gives up the rest of a slice. Its source gets a new generation, because the answer to a request for the keys behind
// the slice must not count.
func (h *Handoff) dropSlice(now core.Now, p *pull) {
	if s := p.sourceOfSlice(); s != nil {
		h.pullGeneration++
		s.generation = h.pullGeneration
	}
	p.slice.copies, p.due = nil, max(p.due, now.Mono+retryPause)
	h.tryNextSource(now, p)
}

// sourceOfSlice returns the source of a pull's slice, or nil if the slice was dropped or the stage is over.
func (p *pull) sourceOfSlice() *source {
	if i := slices.IndexFunc(p.sources, func(s source) bool { return s.generation == p.slice.source }); i >= 0 {
		return &p.sources[i]
	}
	return nil
}

// sliceStored ends a slice whose copies are in batches or durable. The pull goes on when all are durable.
func (h *Handoff) sliceStored(now core.Now, p *pull, out *core.Out) {
	h.moveCursor(p, out)
	p.state, p.slice = syncing, nil
	if p.batch <= h.durable {
		h.continuePull(now, p, out)
	}
}

// moveCursor moves the cursor of a source to the end of its slice, and stores it.
func (h *Handoff) moveCursor(p *pull, out *core.Out) {
	s := p.sourceOfSlice()
	if s == nil {
		return
	}
	invariant.Require(p.slice.through.Compare(s.after) >= 0, "the cursor of a source never moves back")
	s.after, s.done = p.slice.through, p.slice.done
	h.noteShare(p, s)
	h.saveCursors(p, out)
}
