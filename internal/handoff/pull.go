package handoff

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/admission"
	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/peercall"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// pull copies one partition to this node, which owns it in the next layout.
type pull struct {
	partition ring.Partition
	sources   []oldOwner // not yet pulled to the end; the first one is asked
	needed    int        // number of sources that must still be pulled to the end, if so many are left
	state     pullState
	call      peercall.Call   // for the requested chunk
	timeouts  int             // chunks without an answer in time, minus later answers
	batch     uint64          // after which the latest chunk is durable
	due       time.Duration   // when to request the next chunk, or to give up the requested one
	slot      *admission.Slot // background slot; nil: none is held or requested
}

// oldOwner is a source of a pull.
type oldOwner struct {
	node  id.Node
	after core.Key // all keys that it has up to this one are durable here
	done  bool     // it has no keys after that one
	equal int      // how often its latest answers had few keys in a row, at most maxEqual
}

type pullState uint8

const (
	waiting   pullState = iota // the next chunk is requested at due
	requested                  // a chunk is requested, and given up at due
	syncing                    // the chunk becomes durable
)

// planPulls lists the partitions that this shard copies in a layout change. After PhaseCopy
// there is nothing to pull, because every member has reported that it is synced.
func (h *Handoff) planPulls(now core.Now, before core.Stamp) {
	live := h.view.Layouts.Live
	newest := live[len(live)-1]
	if before.Layout == newest.Name() && h.view.Layouts.Phase == core.PhaseCopy {
		return // already planned
	}
	for _, p := range h.pulls {
		h.releaseSlot(now, p)
	}
	h.pulls, h.plannedPulls, h.pullLimit = nil, 0, maxPulls
	if h.view.Layouts.Phase == core.PhaseCopy && !bug.On(bug.GrowWithoutCopy) {
		old := live[0]
		all := h.mustCatchUp(old, newest)
		for p := ring.Partition(h.config.Shard); int(p) < newest.Partitions(); p += ring.Partition(h.config.Shards) {
			if newest.Owns(h.config.Self, p) && (all || !old.Owns(h.config.Self, p)) {
				h.pulls = append(h.pulls, h.newPull(old, p))
			}
		}
		h.plannedPulls = len(h.pulls)
	}
	h.endPulls(now)
}

// mustCatchUp reports whether owners that stay must copy their partitions too. Otherwise a read
// by the next layout could ask only owners that have missed a write by the old one (scenario
// read-gap-stay). If N and R stay the same, reads could already miss such a write.
func (h *Handoff) mustCatchUp(old, next *ring.Layout) bool {
	n, r := old.OwnerCount(), next.ReadQuorum(h.config.R)
	changed := n != next.OwnerCount() || r != old.ReadQuorum(h.config.R)
	return changed && r+old.WriteQuorum(h.config.W) <= n && !bug.On(bug.StayWithoutCopy)
}

// newPull returns the pull of a partition from its owners in the old layout.
func (h *Handoff) newPull(old *ring.Layout, partition ring.Partition) *pull {
	p := &pull{partition: partition, needed: old.OwnerCount() - old.WriteQuorum(h.config.W) + 1}
	if bug.On(bug.PullFromOne) {
		p.needed = 1
	}
	for _, n := range old.Owners(partition) {
		if n == h.config.Self {
			p.needed-- // this node counts as one of the old owners
		} else {
			p.sources = append(p.sources, oldOwner{node: n})
		}
	}
	h.rng.Shuffle(len(p.sources), func(i, j int) { p.sources[i], p.sources[j] = p.sources[j], p.sources[i] })
	return p
}

// isRemoved reports whether an old owner was removed from the cluster.
func (h *Handoff) isRemoved(n id.Node) bool { return slices.Contains(h.view.Gone, n) }

// isCopied reports whether enough sources were pulled to the end, or no more are left.
func (h *Handoff) isCopied(p *pull) bool {
	return p.needed <= 0 || !slices.ContainsFunc(p.sources, func(s oldOwner) bool { return !h.isRemoved(s.node) })
}

// skipRemoved stops waiting for old owners that were removed during the layout change.
func (h *Handoff) skipRemoved(now core.Now, out *core.Out) {
	if len(h.pulls) == 0 {
		return
	}
	for _, p := range h.pulls {
		if p.state == requested && h.isRemoved(p.sources[0].node) {
			h.caller.Dropped(&p.call, out)
			p.state, p.due = waiting, now.Mono
		}
	}
	h.endPulls(now)
}

// endPulls removes the pulls that are complete. When none is left, this node has copied the
// newest layout.
func (h *Handoff) endPulls(now core.Now) {
	before := len(h.pulls)
	h.pulls = slices.DeleteFunc(h.pulls, func(p *pull) bool {
		done := p.state != syncing && h.isCopied(p)
		if done {
			h.releaseSlot(now, p)
		}
		return done
	})
	h.changed = h.changed || len(h.pulls) < before
	if len(h.pulls) == 0 {
		h.synced = h.view.Layouts.Newest().Name()
	}
}

// allowedPulls returns the pulls that may run now. Those beyond pullLimit wait.
func (h *Handoff) allowedPulls() []*pull { return h.pulls[:min(len(h.pulls), h.pullLimit)] }

// startedPulls returns the pulls that may have a chunk or a slot: the allowed ones, and those
// that were allowed before pullLimit fell.
func (h *Handoff) startedPulls() []*pull { return h.pulls[:min(len(h.pulls), maxPulls)] }

// nextPull returns when a pull is due.
func (h *Handoff) nextPull() time.Duration {
	at := core.Never
	for i, p := range h.startedPulls() {
		switch {
		case p.state == waiting && i < h.pullLimit:
			at = min(at, max(p.due, h.slotRetryAt(p)))
		case p.state == requested:
			at = min(at, p.due)
		}
	}
	return at
}

// tickPulls requests the chunks that are due, and gives up those that did not arrive in time.
func (h *Handoff) tickPulls(now core.Now, out *core.Out) {
	limit := h.pullLimit
	for i, p := range slices.Clone(h.startedPulls()) {
		switch {
		case p.due > now.Mono:
		case p.state == waiting && i < limit:
			h.requestChunk(now, p, out)
		case p.state == requested:
			h.caller.Failed(&p.call, peercall.NoReply, out)
			h.pullTimedOut(now, p)
			h.pullLimit = max(1, limit/2)
		}
	}
	for _, p := range h.startedPulls()[len(h.allowedPulls()):] {
		if p.state == waiting {
			h.releaseSlot(now, p) // an allowed pull may wait for the slot
		}
	}
}

// chunkTime returns how long a source has for a chunk. Only the source knows how large the
// chunk is, which may be a single large set. So the time doubles with each timeout. After a
// pause of the same length no answer can still arrive.
func chunkTime(timeouts int) time.Duration {
	return min(chunkTimeout<<min(timeouts, 10), id.MaxMessageAge/2)
}

// pullTimedOut pauses a pull whose chunk did not arrive in time, for as long as that time. The
// chunk may be large and still arrive, and then it is used. The pull goes to the end of the
// list, so that others continue.
func (h *Handoff) pullTimedOut(now core.Now, p *pull) {
	pause := chunkTime(p.timeouts)
	p.timeouts++
	h.tryNextSource(now, p)
	p.due = now.Mono + pause
	i := slices.Index(h.pulls, p)
	h.pulls = append(slices.Delete(h.pulls, i, i+1), p)
}

// requestChunk requests the next chunk if there is disk space and a background slot. The slot
// is held until the chunk is durable here.
func (h *Handoff) requestChunk(now core.Now, p *pull, out *core.Out) {
	if !h.local.HasSpace() {
		h.releaseSlot(now, p)
		p.state, p.due = waiting, now.Mono+spacePause
		return
	}
	if i := slices.IndexFunc(p.sources, func(s oldOwner) bool { return !h.isRemoved(s.node) }); i > 0 {
		p.sources[0], p.sources[i] = p.sources[i], p.sources[0]
	}
	if h.caller.Open(p.sources[0].node) {
		h.tryNextSource(now, p)
		return
	}
	p.state, p.due = waiting, now.Mono
	if p.slot == nil {
		p.slot = h.freeSlot()
	}
	if !h.pool.MayStep(now.Mono, p.slot) {
		return
	}
	from := &p.sources[0]
	m := &core.Pull{Layout: h.view.Stamp().Layout, After: from.after}
	batch := h.addKnown(p.partition, from.equal, m, out)
	if out.Failed != nil {
		return
	}
	h.pool.Charge(now.Mono, p.slot, admission.ItemCost*len(m.Known))
	h.caller.Try(&p.call, from.node)
	p.state, p.due = requested, now.Mono+chunkTime(p.timeouts)
	request := h.envelope(from.node, p.partition, uint32(p.partition), h.pullGeneration, p.due, m)
	out.SendAfter(batch, &request)
	if p.timeouts > 0 { // the chunk may take long; it is charged when it arrives
		h.releaseSlot(now, p)
	}
}

// maxEqual limits how far one request looks ahead: to 1<<maxEqual chunks of this node's own
// keys, which are core.MaxKnownKeys. This node and the source read so many in one step.
const maxEqual = 3

// addKnown adds to a request what this node has of the next keys, so that the source does not
// send it again. After an answer with few keys, the next request covers twice as many. The
// request must wait for the batch, because these keys count as copied.
func (h *Handoff) addKnown(p ring.Partition, equal int, m *core.Pull, out *core.Out) (batch uint64) {
	first, last := h.view.ReadLayout().Range(p)
	m.Until = m.After
	for range 1 << equal {
		items, done, f := h.local.Chunk(first, last, m.Until, core.Limit{Keys: chunkKeys, Bytes: chunkBytes}, out)
		batch = max(batch, f)
		for _, item := range items {
			m.Known = append(m.Known, h.local.Hash(item.Key, item.Set)[0])
			m.Until = item.Key
		}
		if done {
			m.Until = core.Key{}
			break
		}
	}
	return batch
}

// freeSlot returns a slot that no pull uses. There are as many as pulls at once. It may still
// have the unpaid cost of an earlier pull.
func (h *Handoff) freeSlot() *admission.Slot {
	for i := range h.pullSlots {
		slot := &h.pullSlots[i]
		if !slices.ContainsFunc(h.pulls, func(p *pull) bool { return p.slot == slot }) {
			return slot
		}
	}
	panic("handoff: more than maxPulls pulls use a slot")
}

// slotRetryAt returns when a waiting pull can get its slot.
func (h *Handoff) slotRetryAt(p *pull) time.Duration {
	if p.slot == nil {
		return 0
	}
	return h.pool.RetryAt(p.slot)
}

// releaseSlot gives back the background slot of a pull, if it has one.
func (h *Handoff) releaseSlot(now core.Now, p *pull) {
	if p.slot != nil {
		h.pool.Release(now.Mono, p.slot)
		p.slot = nil
	}
}

// tryNextSource makes the pull continue with its next source. Each source continues after its
// own last key, because one source's whole partition is needed.
func (h *Handoff) tryNextSource(now core.Now, p *pull) {
	h.releaseSlot(now, p)
	p.sources = append(p.sources[1:], p.sources[0])
	p.state, p.due = waiting, now.Mono+retryPause
}

// findPull returns the pull of a partition, or nil.
func (h *Handoff) findPull(p ring.Partition) *pull {
	for _, pull := range h.pulls {
		if pull.partition == p {
			return pull
		}
	}
	return nil
}

// pullAnswered processes a chunk, or the refusal of one. A chunk counts however late it
// arrives, and from each source. It was requested only after all earlier ones of its source
// were durable here, so all keys up to its end have been pulled.
func (h *Handoff) pullAnswered(now core.Now, partition ring.Partition, e *core.Envelope, out *core.Out) {
	p := h.findPull(partition)
	if p == nil {
		return
	}
	i := slices.IndexFunc(p.sources, func(s oldOwner) bool { return s.node == e.From })
	if i < 0 {
		return
	}
	current := p.state == requested && i == 0
	switch m := e.Msg.(type) {
	case *core.PullReply:
		if !m.Done && p.sources[i].after.Compare(lastCovered(m)) >= 0 {
			return // a duplicate of an earlier chunk
		}
		if current {
			h.caller.Answered(now.Mono, &p.call, 0, out)
			p.timeouts = max(0, p.timeouts-1)
			h.pullLimit = min(maxPulls, h.pullLimit+1)
		} else {
			h.caller.Dropped(&p.call, out) // the requested chunk may arrive as late as this one
		}
		h.storeChunk(now, p, i, m, out)
	case *core.Refused:
		if current {
			h.caller.RefusedBy(&p.call, e, out)
			h.tryNextSource(now, p)
		}
	}
}

// lastCovered returns the last key up to which an answer has everything that this node lacked.
// Sources of older releases send all their keys, and do not name it.
func lastCovered(m *core.PullReply) core.Key {
	if m.Through.IsZero() && len(m.Items) > 0 {
		return m.Items[len(m.Items)-1].Key
	}
	return m.Through
}

// storeChunk merges a chunk into the local replicas. Its source becomes the current one.
func (h *Handoff) storeChunk(now core.Now, p *pull, from int, m *core.PullReply, out *core.Out) {
	batch := uint64(0)
	cost := admission.MessageCost
	for _, item := range m.Items {
		cost += admission.ItemCost + item.Key.Len() + item.Set.Size()
		if h.view.ReadLayout().At(item.Key.Position()) != p.partition {
			h.tryNextSource(now, p) // only the shard of a key may write it
			return
		}
		f, why := h.local.Apply(item.Key, item.Set, out)
		if why != 0 {
			h.tryNextSource(now, p)
			return
		}
		batch = max(batch, f)
		h.moved += uint64(item.Key.Len() + item.Set.Size())
	}
	// A late chunk has no slot any more. The next pull with the first slot pauses for it.
	h.pool.Charge(now.Mono, cmp.Or(p.slot, &h.pullSlots[0]), cost)
	s := &p.sources[from]
	s.done = m.Done
	if end := lastCovered(m); s.after.Compare(end) < 0 {
		s.after = end
	}
	if cost < chunkBytes/4 {
		s.equal = min(s.equal+1, maxEqual)
	} else {
		s.equal = 0
	}
	p.sources[0], p.sources[from] = p.sources[from], p.sources[0]
	p.state, p.batch = syncing, max(p.batch, batch)
	if p.batch == 0 {
		h.chunkDurable(now, p, out)
	}
}

// Durable is called when batch n of this shard and all earlier ones are durable. It continues the
// pulls that waited for them.
func (h *Handoff) Durable(now core.Now, n uint64, out *core.Out) {
	durable := func(p *pull) bool { return p.state == syncing && p.batch <= n }
	for i := slices.IndexFunc(h.pulls, durable); i >= 0; i = slices.IndexFunc(h.pulls, durable) {
		h.chunkDurable(now, h.pulls[i], out)
	}
	h.sendReport(now, out)
}

// chunkDurable continues a pull whose chunk is durable: with the next chunk, with the next
// source, or not at all, if it is complete.
func (h *Handoff) chunkDurable(now core.Now, p *pull, out *core.Out) {
	p.state, p.due, p.batch = waiting, now.Mono, 0
	left := slices.DeleteFunc(p.sources, func(s oldOwner) bool { return s.done })
	p.needed -= len(p.sources) - len(left)
	p.sources = left
	switch {
	case h.isCopied(p):
		h.endPulls(now)
		h.tickPulls(now, out) // the next pull may begin
	case slices.Contains(h.allowedPulls(), p):
		h.requestChunk(now, p, out)
	default: // the chunk was late, and other pulls are running now
		h.releaseSlot(now, p)
	}
}

// pullFailed processes the report that the request for a chunk was never sent.
func (h *Handoff) pullFailed(now core.Now, partition ring.Partition, peer id.Node, out *core.Out) {
	if p := h.findPull(partition); p != nil && p.state == requested && p.sources[0].node == peer {
		h.caller.Failed(&p.call, peercall.NotSent, out)
		h.tryNextSource(now, p)
	}
}
