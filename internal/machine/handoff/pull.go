package handoff

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// puller plans the pulls of a shard, and requests their chunks.
type puller struct {
	sender
	rng     *rand.Rand
	toStore *sliceQueue
	pulls   []*pull // the first ones run, and the others wait for their turn
	blocked []*pull // wait for nodes that cannot be reached, or are held
	limit   int     // maximum number of pulls at once, from 1 to mostPulls
	slots   [maxPulls]admission.Slot
	durable uint64    // the latest batch that is durable
	planned int       // number of partitions that this layout change must copy
	synced  ring.Name // the layout for which all pulls are complete
	fill    refills

	progress    map[ring.Partition]progress // as stored; never iterated
	askedKeptAt time.Duration               // when the held pulls last asked their sources again
	oldVotesEnd time.Duration               // until then a member may count a vote of this node's earlier disk; 0: that is over
}

// pull copies one partition to this node, chunk by chunk. sources.go says from whom.
type pull struct {
	*shard
	puller    *puller
	partition ring.Partition
	from      *ring.Layout // whose owners have the partition
	gain      ring.Name    // the next layout, if its change waits for this pull; otherwise zero
	refill    bool         // this node answers reads for the partition, and is not filled
	held      bool         // it has read all its sources once, and waits for kept records (kept.go) or for the disk's admission
	stage     stage
	sources   []source // of the stage; the first one is asked
	share     float64  // of the partition that was copied at least once, from 0 to 1
	state     pullState
	slice     *slice            // the chunks that are not stored yet; nil: there are none
	call      peercall.Call     // for the requested chunk
	timeouts  int               // chunks without an answer in time, minus later answers
	batch     uint64            // after which the latest slice is durable
	askedAt   time.Duration     // when the latest chunk was requested
	due       time.Duration     // when to request the next chunk, or to give up the requested one
	slot      *admission.Slot   // background slot; nil: none is held or requested
	gate      core.PrefetchGate // for the keys that the next request names
}

type pullState uint8

const (
	waiting   pullState = iota // the next chunk is requested at due
	requested                  // a chunk is requested, and given up at due
	storing                    // the slice is in the sliceQueue, or is being ingested
	syncing                    // the slice becomes durable
)

// mostPulls returns how many partitions this shard pulls at once while nothing times out.
func (q *puller) mostPulls() int { return min(max(1, nodePulls/q.config.Shards), maxPulls) }

// allowed returns the pulls that may run now. The others wait.
func (q *puller) allowed() []*pull { return q.pulls[:min(len(q.pulls), q.limit)] }

// started returns the pulls that may have a chunk or a slot: the allowed ones, and those
// that were allowed before the limit fell.
func (q *puller) started() []*pull { return q.pulls[:min(len(q.pulls), maxPulls)] }

func (q *puller) next() time.Duration {
	at := q.nextKeptQuestion()
	if q.oldVotesEnd != 0 && len(q.blocked) > 0 {
		at = min(at, q.oldVotesEnd)
	}
	for i, p := range q.started() {
		switch allowed := p.state == waiting && i < q.limit; {
		case allowed && p.gate.RetryAt() == core.Never:
		case allowed && p.slot != nil:
			at = min(at, max(p.due, q.pool.RetryAt(p.slot)))
		case allowed || p.state == requested:
			at = min(at, p.due)
		}
	}
	return at
}

// tick requests the chunks that are due, and gives up those that did not arrive in time.
func (q *puller) tick(now core.Now, out *core.Out) {
	if q.oldVotesEnd != 0 && q.oldVotesEnd <= now.Mono {
		q.oldVotesEnd = 0
		q.review(now, q.view, out)
	}
	if q.nextKeptQuestion() <= now.Mono {
		q.askAboutKept(now, out)
	}
	limit := q.limit
	for i, p := range slices.Clone(q.started()) {
		switch {
		case p.due > now.Mono:
		case p.state == waiting && i < limit:
			q.requestChunk(now, p, out)
		case p.state == requested:
			q.caller.Failed(&p.call, peercall.NoReply, out)
			q.timedOut(now, p)
			q.limit = max(1, limit/2)
			if p.slice != nil { // other pulls need the memory
				p.storeSlice(now, out)
			}
		}
	}
	for _, p := range q.started()[len(q.allowed()):] {
		if p.state == waiting {
			p.releaseSlot(now) // an allowed pull may wait for the slot
		}
	}
}

// chunkTime returns how long a source has for a chunk. Only the source knows how large the
// chunk is, which may be a single large set. So the time doubles with each timeout. After a
// pause of the same length no answer can still arrive.
func chunkTime(timeouts int) time.Duration {
	return min(chunkTimeout<<min(timeouts, 10), id.MaxMessageAge/2)
}

// timedOut pauses a pull for as long as its timeout, because the chunk may be large and still
// arrive. The pull goes to the end of the list, so that others continue.
func (q *puller) timedOut(now core.Now, p *pull) {
	pause := chunkTime(p.timeouts)
	p.timeouts++
	p.tryNextSource(now)
	p.due = now.Mono + pause
	i := slices.Index(q.pulls, p)
	q.pulls = append(slices.Delete(q.pulls, i, i+1), p)
}

// requestChunk requests the next chunk if there is disk space and a background slot. The slot
// is held until the chunk is in a slice that may grow, or is stored.
func (q *puller) requestChunk(now core.Now, p *pull, out *core.Out) {
	invariant.Check(p.state == waiting && !p.call.Pending(), "a pull requests one chunk at a time")
	invariant.Check(p.batch == 0, "a pull goes on only when its chunks are durable")
	// A refill goes on at a full node. It may use the reserve, and the rest of its sources often have nothing new.
	if !q.local.HasSpace() && !p.refill {
		p.releaseSlot(now)
		p.state = waiting
		p.due = now.Mono + spacePause
		return
	}
	p.state = waiting
	p.due = now.Mono
	if p.advance() { // the view has changed while it waited for a chunk
		q.endPulls(now, out)
		return
	}
	i := p.nextSource()
	sameSource := i >= 0 && p.hasSliceOf(&p.sources[i])
	if p.slice != nil && (!sameSource || !p.mayGrow(now)) {
		p.storeSlice(now, out)
		return
	}
	if i < 0 {
		q.block(now, p)
		return
	}
	p.sources[0], p.sources[i] = p.sources[i], p.sources[0]
	if !p.gate.Ready(out, p.prefetchKnown) {
		return
	}
	if p.slot == nil {
		p.slot = q.freeSlot()
	}
	if !q.pool.MayStep(now.Mono, p.slot) {
		return
	}
	p.gate.Reset()
	q.askFirstSource(now, p, out)
}

// askFirstSource sends the request for the next chunk to the first source of a pull, which has a slot.
func (q *puller) askFirstSource(now core.Now, p *pull, out *core.Out) {
	from := &p.sources[0]
	invariant.Check(!from.done && from.node != q.config.Self, "a pull asks only peers that it has not read to their end")
	invariant.Check(from.kind != hintsOfMember || p.stage != replicas, "hints are copied before the replicas that count")
	m := &core.Pull{Layout: q.view.Stamp().Layout, After: p.received(from), Hints: from.kind == hintsOfMember}
	batch := uint64(0)
	if !m.Hints {
		batch = q.addKnown(p.partition, from.equal, m, out)
	}
	if out.Failed != nil {
		return
	}
	q.pool.Charge(now.Mono, p.slot, admission.ItemCost*len(m.Known))
	q.caller.Try(&p.call, from.node)
	p.state = requested
	p.askedAt = now.Mono
	p.due = now.Mono + chunkTime(p.timeouts)

	// The stored cursor stays where it is until the chunk is stored too. Otherwise this node would go on after keys that
	// it does not have when it restarts, and count as filled without them.
	request := q.Envelope(from.node, p.partition, from.req, p.due, m)
	out.SendAfter(batch, &request)
	if p.timeouts > 0 { // the chunk may take long; it is charged when it arrives
		p.releaseSlot(now)
	}
}

// maxEqual limits how far one request looks ahead: to 1<<maxEqual chunks of this node's own
// keys, which are core.MaxKnownKeys. This node and the source read so many in one step.
const maxEqual = 3

// addKnown adds to a request what this node has of the next keys, so that the source does not
// send it again. After an answer with few keys, the next request covers twice as many. The
// request must wait for the batch, because these keys count as copied.
func (q *puller) addKnown(p ring.Partition, equal int, m *core.Pull, out *core.Out) (batch uint64) {
	first, last := q.view.ReadLayout().Range(p)
	m.Until = m.After
	if m.After.IsZero() { // a further source usually has the same keys
		m.Root, _ = q.local.Content(p)
	}
	if m.Root != (core.TreeHash{}) {
		batch = q.local.NextBatch()
	}
	for range 1 << equal {
		items, done, f := q.local.Chunk(first, last, m.Until, kvstore.Limit{Keys: chunkKeys, Bytes: chunkBytes}, out)
		batch = max(batch, f)
		for _, item := range items {
			m.Known = append(m.Known, q.local.Hash(item.Key, item.Set)[0])
			m.Until = item.Key
		}
		if done {
			m.Until = kvstore.Key{}
			break
		}
	}
	invariant.Check(len(m.Known) <= core.MaxKnownKeys, "a request names no more hashes than a source accepts")
	return batch
}

// freeSlot returns a slot that no pull uses. There are as many as pulls at once. It may still
// have the unpaid cost of an earlier pull.
func (q *puller) freeSlot() *admission.Slot {
	i := 0
	usesSlot := func(p *pull) bool { return p.slot == &q.slots[i] }
	for i < maxPulls-1 && slices.ContainsFunc(q.pulls, usesSlot) {
		i++
	}
	invariant.Check(!slices.ContainsFunc(q.pulls, usesSlot), "no two pulls share a slot")
	return &q.slots[i]
}

// releaseSlot gives back the background slot of a pull, if it has one.
func (p *pull) releaseSlot(now core.Now) {
	if p.slot != nil {
		p.pool.Release(now.Mono, p.slot)
		p.slot = nil
	}
}

// tryNextSource makes the pull continue with its next source. Each source continues after its
// own last key, because one source's whole partition is needed. A chunk that was stored must become durable first.
func (p *pull) tryNextSource(now core.Now) {
	p.releaseSlot(now)
	p.sources = append(p.sources[1:], p.sources[0])
	if p.state != storing && p.state != syncing {
		p.state, p.due = waiting, now.Mono+retryPause
	}
}

// findSource returns the pull and the index of the source that a request to a node was for. The pull is nil if
// it is over, or has other sources.
func (q *puller) findSource(req core.ReqID, n id.Node) (*pull, int) {
	for _, p := range q.pulls {
		if i := slices.IndexFunc(p.sources, func(s source) bool { return s.req == req && s.node == n }); i >= 0 {
			return p, i
		}
	}
	return nil, 0
}

// answered processes a chunk, or the refusal of one. A chunk counts however late it
// arrives, and from each source. It was requested only after all earlier ones of its source
// were durable here or in the slice, so all keys up to its end have been pulled.
func (q *puller) answered(now core.Now, e *core.Envelope, out *core.Out) {
	p, i := q.findSource(e.Req, e.From)
	if p == nil || p.sources[i].done {
		return
	}
	current := p.state == requested && i == 0
	switch m := e.Msg.(type) {
	case *core.PullReply:
		if p.slice != nil && (p.state == storing || !p.hasSliceOf(&p.sources[i])) {
			return // a slice has one source; this one is asked again if it is needed
		}
		if !m.Done && p.received(&p.sources[i]).Compare(m.Through) >= 0 {
			return // a duplicate of an earlier chunk
		}
		if current {
			q.caller.Answered(now.Mono, &p.call, 0, out)
			p.timeouts = max(0, p.timeouts-1)
			q.limit = min(q.mostPulls(), q.limit+1)
		} else {
			q.caller.Dropped(&p.call, out) // the requested chunk may arrive as late as this one
		}
		p.takeChunk(now, i, e, current, out)
	case *core.Refused:
		if current {
			q.caller.RefusedBy(&p.call, e, out)
			p.tryNextSource(now)
		}
	}
}

// chunkCost returns what a chunk costs each of the two nodes.
func chunkCost(m *core.PullReply) int {
	cost := admission.MessageCost
	for i := range m.Items {
		cost += admission.ItemCost + m.Items[i].Key.Len() + m.Items[i].Set.Size()
	}
	return cost
}

// takeChunk adds a chunk to the slice of a pull. Its source becomes the current one. Unless the chunk has arrived in time, the
// slice is stored at once.
func (p *pull) takeChunk(now core.Now, from int, e *core.Envelope, inTime bool, out *core.Out) {
	m := e.Msg.(*core.PullReply)
	if !p.isChunkOf(p.partition, m.Items) {
		p.tryNextSource(now)
		return
	}
	cost := chunkCost(m)
	if p.slot != nil {
		p.pool.Charge(p.askedAt, p.slot, cost) // the slot has been paying since the request
	} else {
		p.pool.Charge(now.Mono, &p.puller.slots[0], cost) // a late chunk; the next pull with this slot pauses for it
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
	p.addToSlice(m, e.Deadline)
	p.state, p.due = waiting, now.Mono+min(m.Pause, admission.MaxPause)
	if inTime && p.mayGrow(now) {
		p.puller.continuePull(now, p, out)
	} else {
		p.storeSlice(now, out)
	}
}

// batchDurable continues the pulls that have waited for batch n or an earlier one.
func (q *puller) batchDurable(now core.Now, n uint64, out *core.Out) {
	q.durable = n
	durable := func(p *pull) bool { return p.state == syncing && p.batch <= n }
	for i := slices.IndexFunc(q.pulls, durable); i >= 0; i = slices.IndexFunc(q.pulls, durable) {
		q.continuePull(now, q.pulls[i], out)
	}
}

// continuePull continues a pull whose chunks are durable or in its slice: with the next chunk, with the next
// source, or not at all, if it is complete. A pause of the source also delays the end, and so the next pull.
func (q *puller) continuePull(now core.Now, p *pull, out *core.Out) {
	invariant.Check(p.batch <= q.durable && !q.toStore.isIngesting(p), "a pull goes on only when what it has stored is durable")
	p.state, p.due, p.batch = waiting, max(p.due, now.Mono), 0
	switch {
	case p.due > now.Mono: // the source has asked for a pause
		p.releaseSlot(now)
	case p.advance():
		q.endPulls(now, out)
		q.tick(now, out) // the next pull may begin
	case slices.Contains(q.allowed(), p):
		q.requestChunk(now, p, out)
	default: // the chunk was late, and other pulls are running now
		p.releaseSlot(now)
	}
}

func (q *puller) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if p, i := q.findSource(e.Req, e.To); p != nil && p.state == requested && i == 0 {
		q.caller.Failed(&p.call, peercall.NotSent, out)
		p.tryNextSource(now)
	}
}
