package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// slice has consecutive chunks of one source, which a pull stores together. Until then nothing else sees them.
type slice struct {
	source  core.ReqID  // see source.req
	copies  []core.Copy // sorted; those that are not stored yet
	bytes   int         // of memory
	through kvstore.Key // the slice has all that this node lacked of the source up to this key
	done    bool        // the source has no keys after that one
	// expires is the earliest deadline of its chunks. Later their tombstones may be gone (contributing/design.md, "Message age").
	expires time.Duration
}

const (
	// copyBytes is about the memory of a copy beside its key and record.
	copyBytes = 512
	// sliceMargin is how long before it expires a slice stops growing.
	sliceMargin = id.MaxMessageAge / 2
)

// hasSliceOf reports whether a pull has a slice with the chunks of this source.
func (p *pull) hasSliceOf(s *source) bool { return p.slice != nil && p.slice.source == s.req }

// received returns the key up to which a pull has all that a source had.
func (p *pull) received(s *source) kvstore.Key {
	if p.hasSliceOf(s) {
		return p.slice.through
	}
	return s.after
}

// addToSlice adds a chunk of the current source. A chunk that was requested twice may overlap the slice.
func (p *pull) addToSlice(m *core.PullReply, deadline time.Duration) {
	if p.slice == nil {
		p.slice = &slice{source: p.sources[0].req, through: p.sources[0].after, expires: deadline}
	}
	s := p.slice
	for _, item := range m.Items {
		if s.through.Compare(item.Key) < 0 {
			c := p.local.Prepare(item)
			s.copies, s.through = append(s.copies, c), c.Key
			s.bytes += c.Key.Len() + len(c.Record) + copyBytes
		}
	}
	if s.through.Compare(m.Through) < 0 {
		s.through = m.Through
	}
	s.done, s.expires = m.Done, min(s.expires, deadline)
}

// mayGrow reports whether the slice of a pull should get another chunk.
func (p *pull) mayGrow(now core.Now) bool {
	s := p.slice
	unfinished := p.stage == replicas && !s.done && len(s.copies) > 0
	return unfinished && s.bytes < p.config.pullShare(p.config.SliceBytes) && now.Mono < s.expires-sliceMargin
}

// storeSlice stores the slice of a pull at once, or leaves it to Ingest if it is large enough.
func (p *pull) storeSlice(now core.Now, out *core.Out) {
	p.state = storing
	if len(p.slice.copies) > 0 && p.slice.bytes >= p.config.ingestBytes() {
		p.releaseSlot(now)
		p.puller.toStore.add(p)
		return
	}
	for len(p.slice.copies) > 0 {
		p.storeSome(now, out)
	}
	p.sliceStored(now, out)
}

// storeNext implements sliceHolder.
func (p *pull) storeNext(now core.Now, out *core.Out) {
	isWanted := slices.Contains(p.puller.pulls, p) // otherwise the layouts have changed
	if isWanted {
		// The cursor moves later, when the ingest is durable. A crash can lose an ingest and keep a later batch, and the
		// pull would then go on after keys that this node does not have.
		p.storeSome(now, out)
	}
}

// hasMore implements sliceHolder.
func (p *pull) hasMore() bool {
	return slices.Contains(p.puller.pulls, p) && len(p.slice.copies) > 0
}

// endTurn implements sliceHolder.
func (p *pull) endTurn(now core.Now, out *core.Out) {
	invariant.Check(p.state == storing, "a pull waits until its slice is stored")
	if slices.Contains(p.puller.pulls, p) {
		p.sliceStored(now, out)
	}
}

// storeSome stores the first copies of a slice. It drops all if the slice has expired, or the replica refuses one.
func (p *pull) storeSome(now core.Now, out *core.Out) {
	s := p.slice
	if now.Mono >= s.expires {
		// The first chunk is older than a message may be, for example after a pause of this node. Its keys may have been
		// deleted since, and their tombstones removed. The slice would bring them back.
		p.dropSlice(now)
		return
	}
	stored, batch, refused := p.local.StoreCopies(s.copies, p.config.ingestBytes(), p.refill, out)
	invariant.Check(stored > 0 || refused, "each step stores a copy")
	for i := range stored {
		size := uint64(s.copies[i].Key.Len() + s.copies[i].Set.Size())
		p.moved += size
		if p.refill {
			p.puller.fill.bytes += size
		}
	}
	s.copies = s.copies[stored:]
	p.batch = max(p.batch, batch)
	if refused {
		if !p.local.HasSpace() {
			p.due = max(p.due, now.Mono+spacePause)
		}
		p.dropSlice(now)
	}
}

// dropSlice gives up the rest of a slice. Its source gets a new request ID, because the answer to a request for the keys behind
// the slice must not count.
func (p *pull) dropSlice(now core.Now) {
	if s := p.sourceOfSlice(); s != nil {
		s.req = p.puller.newID()
	}
	p.slice.copies, p.due = nil, max(p.due, now.Mono+retryPause)
	p.tryNextSource(now)
}

// sourceOfSlice returns the source of a pull's slice, or nil if the slice was dropped or the stage is over.
func (p *pull) sourceOfSlice() *source {
	if i := slices.IndexFunc(p.sources, func(s source) bool { return s.req == p.slice.source }); i >= 0 {
		return &p.sources[i]
	}
	return nil
}

// sliceStored ends a slice whose copies are in batches or durable. The pull goes on when all are durable.
func (p *pull) sliceStored(now core.Now, out *core.Out) {
	p.moveCursor(out)
	p.state, p.slice = syncing, nil
	if p.batch <= p.puller.durable {
		p.puller.continuePull(now, p, out)
	}
}

// moveCursor moves the cursor of a source to the end of its slice, and stores it.
func (p *pull) moveCursor(out *core.Out) {
	s := p.sourceOfSlice()
	if s == nil {
		return
	}
	invariant.Require(p.slice.through.Compare(s.after) >= 0, "the cursor of a source never moves back")
	s.after, s.done = p.slice.through, p.slice.done
	p.noteShare(s)
	p.saveCursors(out)
}
