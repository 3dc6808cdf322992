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
)

// pull copies one partition to this node, chunk by chunk. sources.go says from whom.
type pull struct {
	partition ring.Partition
	from      *ring.Layout // whose owners have the partition
	gain      ring.Name    // the next layout, if its change waits for this pull; otherwise zero
	refill    bool         // this node answers reads for the partition, and is not filled
	held      bool         // it has read all its sources once, and waits for kept records (kept.go)
	stage     stage
	sources   []source // of the stage; the first one is asked
	share     float64  // of the partition that was copied at least once, from 0 to 1
	state     pullState
	slice     *slice          // the chunks that are not stored yet; nil: there are none
	call      peercall.Call   // for the requested chunk
	timeouts  int             // chunks without an answer in time, minus later answers
	batch     uint64          // after which the latest slice is durable
	askedAt   time.Duration   // when the latest chunk was requested
	due       time.Duration   // when to request the next chunk, or to give up the requested one
	slot      *admission.Slot // background slot; nil: none is held or requested
}

type pullState uint8

const (
	waiting   pullState = iota // the next chunk is requested at due
	requested                  // a chunk is requested, and given up at due
	storing                    // the slice is in Handoff.toStore, or is being ingested
	syncing                    // the slice becomes durable
)

// mostPulls returns how many partitions this shard pulls at once while nothing times out.
func (h *Handoff) mostPulls() int { return min(max(2, nodePulls/h.config.Shards), maxPulls) }

// allowedPulls returns the pulls that may run now. Those beyond pullLimit wait.
func (h *Handoff) allowedPulls() []*pull { return h.pulls[:min(len(h.pulls), h.pullLimit)] }

// startedPulls returns the pulls that may have a chunk or a slot: the allowed ones, and those
// that were allowed before pullLimit fell.
func (h *Handoff) startedPulls() []*pull { return h.pulls[:min(len(h.pulls), maxPulls)] }

// nextPull returns when a pull is due.
func (h *Handoff) nextPull() time.Duration {
	at := h.nextKeptQuestion()
	if h.oldVotesEnd != 0 && len(h.blocked) > 0 {
		at = min(at, h.oldVotesEnd)
	}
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
	if h.oldVotesEnd != 0 && h.oldVotesEnd <= now.Mono {
		h.oldVotesEnd = 0
		h.reviewPulls(now, h.view, out)
	}
	if h.nextKeptQuestion() <= now.Mono {
		h.askAboutKept(now, out)
	}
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
			if p.slice != nil { // other pulls need the memory
				h.storeSlice(now, p, out)
			}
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
// is held until the chunk is in a slice that may grow, or is stored.
func (h *Handoff) requestChunk(now core.Now, p *pull, out *core.Out) {
	invariant.Check(p.state == waiting && !p.call.Pending(), "a pull requests one chunk at a time")
	invariant.Check(p.batch == 0, "a pull goes on only when its chunks are durable")
	if !h.local.HasSpace() {
		h.releaseSlot(now, p)
		p.state, p.due = waiting, now.Mono+spacePause
		return
	}
	p.state, p.due = waiting, now.Mono
	if h.advance(p) { // the view has changed while it waited for a chunk
		h.endPulls(now, out)
		return
	}
	i := h.nextSource(p)
	if p.slice != nil && (i < 0 || p.sources[i].generation != p.slice.source || !h.mayGrow(now, p)) {
		h.storeSlice(now, p, out)
		return
	}
	if i < 0 {
		h.block(now, p)
		return
	}
	p.sources[0], p.sources[i] = p.sources[i], p.sources[0]
	if p.slot == nil {
		p.slot = h.freeSlot()
	}
	if !h.pool.MayStep(now.Mono, p.slot) {
		return
	}
	from := &p.sources[0]
	invariant.Check(!from.done && from.node != h.config.Self, "a pull asks only peers that it has not read to their end")
	invariant.Check(from.kind != hintsOfMember || p.stage != replicas, "hints are copied before the replicas that count")
	m := &core.Pull{Layout: h.view.Stamp().Layout, After: p.received(from), Hints: from.kind == hintsOfMember}
	batch := uint64(0)
	if !m.Hints {
		batch = h.addKnown(p.partition, from.equal, m, out)
	}
	if out.Failed != nil {
		return
	}
	h.pool.Charge(now.Mono, p.slot, admission.ItemCost*len(m.Known))
	h.caller.Try(&p.call, from.node)
	p.state, p.askedAt, p.due = requested, now.Mono, now.Mono+chunkTime(p.timeouts)
	request := h.envelope(from.node, p.partition, uint32(p.partition), from.generation, p.due, m)
	out.SendAfter(batch, &request)
	if bug.On(bug.CursorAhead) && !m.Hints {
		ahead := *p
		ahead.sources = append([]source{{node: from.node, kind: from.kind, done: true}}, p.sources[1:]...)
		h.saveCursors(&ahead, out)
	}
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
	if m.Until = m.After; m.After.IsZero() { // a further source usually has the same keys
		if m.Root, _ = h.local.Content(p); m.Root != (core.TreeHash{}) {
			batch = h.local.NextBatch()
		}
	}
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
	invariant.Check(len(m.Known) <= core.MaxKnownKeys, "a request names no more hashes than a source accepts")
	return batch
}

// freeSlot returns a slot that no pull uses. There are as many as pulls at once. It may still
// have the unpaid cost of an earlier pull.
func (h *Handoff) freeSlot() *admission.Slot {
	i := 0
	usesSlot := func(p *pull) bool { return p.slot == &h.pullSlots[i] }
	for i < maxPulls-1 && slices.ContainsFunc(h.pulls, usesSlot) {
		i++
	}
	invariant.Check(!slices.ContainsFunc(h.pulls, usesSlot), "no two pulls share a slot")
	return &h.pullSlots[i]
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
// own last key, because one source's whole partition is needed. A chunk that was stored must become durable first.
func (h *Handoff) tryNextSource(now core.Now, p *pull) {
	h.releaseSlot(now, p)
	p.sources = append(p.sources[1:], p.sources[0])
	if p.state != storing && p.state != syncing {
		p.state, p.due = waiting, now.Mono+retryPause
	}
}

// findSource returns the pull and the index of the source that a request to a node was for. The pull is nil if
// it is over, or has other sources.
func (h *Handoff) findSource(req core.ReqID, n id.Node) (*pull, int) {
	for _, p := range h.pulls {
		if uint32(p.partition) != req.Slot() {
			continue
		}
		if i := slices.IndexFunc(p.sources, func(s source) bool { return s.node == n && h.reqID(req.Slot(), s.generation) == req }); i >= 0 {
			return p, i
		}
	}
	return nil, 0
}

// pullAnswered processes a chunk, or the refusal of one. A chunk counts however late it
// arrives, and from each source. It was requested only after all earlier ones of its source
// were durable here or in the slice, so all keys up to its end have been pulled.
func (h *Handoff) pullAnswered(now core.Now, e *core.Envelope, out *core.Out) {
	p, i := h.findSource(e.Req, e.From)
	if p == nil || p.sources[i].done {
		return
	}
	current := p.state == requested && i == 0
	switch m := e.Msg.(type) {
	case *core.PullReply:
		if p.slice != nil && (p.state == storing || p.slice.source != p.sources[i].generation) {
			return // a slice has one source; this one is asked again if it is needed
		}
		if !m.Done && p.received(&p.sources[i]).Compare(lastCovered(m)) >= 0 {
			return // a duplicate of an earlier chunk
		}
		if current {
			h.caller.Answered(now.Mono, &p.call, 0, out)
			p.timeouts = max(0, p.timeouts-1)
			h.pullLimit = min(h.mostPulls(), h.pullLimit+1)
		} else {
			h.caller.Dropped(&p.call, out) // the requested chunk may arrive as late as this one
		}
		h.takeChunk(now, p, i, e, current, out)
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

// chunkCost returns what a chunk costs each of the two nodes.
func chunkCost(m *core.PullReply) int {
	cost := admission.MessageCost
	for i := range m.Items {
		cost += admission.ItemCost + m.Items[i].Key.Len() + m.Items[i].Set.Size()
	}
	return cost
}

// isChunkOf reports whether items are sorted, and belong to a partition. Only the shard of a key may write it.
func (h *Handoff) isChunkOf(p ring.Partition, items []core.Item) bool {
	for i := range items {
		if h.view.ReadLayout().At(items[i].Key.Position()) != p || i > 0 && items[i-1].Key.Compare(items[i].Key) >= 0 {
			return false
		}
	}
	return true
}

// takeChunk adds a chunk to the slice of a pull. Its source becomes the current one. Unless the chunk has arrived in time, the
// slice is stored at once.
func (h *Handoff) takeChunk(now core.Now, p *pull, from int, e *core.Envelope, inTime bool, out *core.Out) {
	m := e.Msg.(*core.PullReply)
	if !h.isChunkOf(p.partition, m.Items) {
		h.tryNextSource(now, p)
		return
	}
	cost := chunkCost(m)
	if p.slot != nil {
		h.pool.Charge(p.askedAt, p.slot, cost) // the slot has been paying since the request
	} else {
		h.pool.Charge(now.Mono, &h.pullSlots[0], cost) // a late chunk; the next pull with this slot pauses for it
	}
	p.sources[0], p.sources[from] = p.sources[from], p.sources[0]
	s := &p.sources[0]
	invariant.Check(!s.done, "a source that was read to its end adds no chunk")
	s.unfilled = s.unfilled || m.Unfilled
	s.kept, s.keeps = s.kept || m.Kept, m.Kept
	if cost < chunkBytes/4 {
		s.equal = min(s.equal+1, maxEqual)
	} else {
		s.equal = 0
	}
	h.addToSlice(p, m, e.Deadline)
	p.state, p.due = waiting, now.Mono+min(m.Pause, admission.MaxPause)
	if inTime && h.mayGrow(now, p) {
		h.continuePull(now, p, out)
	} else {
		h.storeSlice(now, p, out)
	}
}

// Durable is called when batch n of this shard and all earlier ones are durable. It continues the
// pulls that waited for them.
func (h *Handoff) Durable(now core.Now, n uint64, out *core.Out) {
	h.durable = n
	durable := func(p *pull) bool { return p.state == syncing && p.batch <= n }
	for i := slices.IndexFunc(h.pulls, durable); i >= 0; i = slices.IndexFunc(h.pulls, durable) {
		h.continuePull(now, h.pulls[i], out)
	}
	h.sendReport(now, out)
}

// continuePull continues a pull whose chunks are durable or in its slice: with the next chunk, with the next
// source, or not at all, if it is complete. A pause of the source also delays the end, and so the next pull.
func (h *Handoff) continuePull(now core.Now, p *pull, out *core.Out) {
	invariant.Check(p.batch <= h.durable && (!h.ingesting || h.toStore[0] != p), "a pull goes on only when what it has stored is durable")
	p.state, p.due, p.batch = waiting, max(p.due, now.Mono), 0
	switch {
	case p.due > now.Mono: // the source has asked for a pause
		h.releaseSlot(now, p)
	case h.advance(p):
		h.endPulls(now, out)
		h.tickPulls(now, out) // the next pull may begin
	case slices.Contains(h.allowedPulls(), p):
		h.requestChunk(now, p, out)
	default: // the chunk was late, and other pulls are running now
		h.releaseSlot(now, p)
	}
}

// pullFailed processes the report that the request for a chunk was never sent.
func (h *Handoff) pullFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if p, i := h.findSource(e.Req, e.To); p != nil && p.state == requested && i == 0 {
		h.caller.Failed(&p.call, peercall.NotSent, out)
		h.tryNextSource(now, p)
	}
}
