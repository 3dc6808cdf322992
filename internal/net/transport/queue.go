package transport

import (
	"cmp"
	"math"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

const (
	// MaxEnvelopes limits the envelopes in a queue. It is the number that the shards of a
	// busy node send to one peer in about a tenth of a second. A peer that is slower would
	// answer too late.
	MaxEnvelopes = 8192

	// maxQueueBytes limits the bytes in a queue, as returned by wire.Size. A node has enough
	// memory even if a hundred peers are dead.
	maxQueueBytes = 64 << 20

	// maxLargeBytes limits the bytes of large envelopes that wait or are being sent. It is
	// enough for two sibling sets to which three separated owners have each added as much
	// as possible. A larger envelope is accepted if the queue has no other one.
	maxLargeBytes = 2*3*id.MaxSetBytes + 16<<20

	// enoughToSend is the number of envelopes for which Transport.Flush does not wait for more,
	// even if all can wait. More would hardly reduce the cost of each one.
	enoughToSend = 16

	// keepEnvelopes limits the memory, in envelopes, that an empty queue keeps.
	keepEnvelopes = 1024
)

// queue is the queue for one peer. Any goroutine may call Put, but only one may take. Use
// newQueue.
type queue struct {
	wake       chan struct{} // capacity 1; signals that there may be something to take
	smallLimit int           // of bytes
	largeLimit int           // of largeBytes

	mu         sync.Mutex
	items      []item // the elements from head on are waiting
	head       int
	bytes      int
	urgent     bool   // an envelope cannot wait
	large      []item // envelopes above wire.MaxUnsplitBytes; smaller ones overtake them
	largeBytes int    // of large, and of those between TakeLarge and Release
	closed     bool
}

// item is an envelope with its size.
type item struct {
	envelope core.Envelope
	size     int
}

// newQueue returns an empty queue. limit is Options.QueueBytes.
func newQueue(limit int64) *queue {
	limit = cmp.Or(limit, math.MaxInt64)
	return &queue{wake: make(chan struct{}, 1), smallLimit: int(min(limit, maxQueueBytes)), largeLimit: int(min(limit, maxLargeBytes))}
}

// Put adds a copy of e and reports whether it was accepted. It is refused if the queue is
// full or closed, or if e is larger than any message may be. The caller must then call
// Wake.
func (q *queue) Put(e *core.Envelope) bool {
	size := wire.Size(e)
	return size <= wire.MaxEnvelopeBytes && q.put(e, size)
}

// Wake makes Ready receive.
func (q *queue) Wake() {
	select {
	case q.wake <- struct{}{}:
	default: // Ready has not received the previous signal yet
	}
}

// put adds a small envelope.
func (q *queue) put(e *core.Envelope, size int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if size > wire.MaxUnsplitBytes {
		return q.putLarge(e, size)
	}
	mostEnvelopes, mostBytes := MaxEnvelopes, q.smallLimit
	if _, published := e.Msg.(*core.Published); published { // a slow link does not slow publishers down, so they would fill the queue
		mostEnvelopes, mostBytes = MaxEnvelopes/2, q.smallLimit/4
	}
	if q.closed || len(q.items)-q.head >= mostEnvelopes || q.bytes+size > mostBytes {
		return false
	}
	if q.head > 0 && len(q.items) == cap(q.items) {
		q.compact()
	}
	q.items = append(q.items, item{envelope: *e, size: size})
	q.bytes += size
	q.urgent = q.urgent || !e.CanWait
	return true
}

// putLarge adds a large envelope.
func (q *queue) putLarge(e *core.Envelope, size int) bool {
	if q.closed || q.largeBytes > 0 && q.largeBytes+size > q.largeLimit {
		return false
	}
	q.large = append(q.large, item{envelope: *e, size: size})
	q.largeBytes += size
	q.urgent = true
	return true
}

// canWait reports whether more envelopes may come before the queue is sent.
func (q *queue) canWait() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.urgent && len(q.items)-q.head < enoughToSend
}

// compact moves the waiting envelopes to the start of the array. It runs only when the
// array is full, so that the cost for each envelope is small.
func (q *queue) compact() {
	n := copy(q.items, q.items[q.head:])
	clear(q.items[n:])
	q.items, q.head = q.items[:n], 0
}

// Ready returns a channel that receives when there may be something to take.
func (q *queue) Ready() <-chan struct{} { return q.wake }

// batch is the result of Take. Its memory is reused.
type batch struct {
	// Envelopes are for one message. They have the same From, To and Cluster, and are
	// within the limits of package wire.
	Envelopes []core.Envelope
	// Expired has the envelopes whose deadline has passed.
	Expired []core.Envelope
	// Large reports whether large envelopes are waiting, for TakeLarge.
	Large bool
}

// Reset empties b and releases what it pointed to.
func (b *batch) Reset() {
	clear(b.Envelopes)
	clear(b.Expired)
	b.Envelopes, b.Expired = b.Envelopes[:0], b.Expired[:0]
}

// Take moves the envelopes of the next message, in order, from the queue to b. It resets b
// first. now is Mono. It reports whether any small envelopes are left. Both lists of b are
// empty only if there were no small envelopes.
func (q *queue) Take(now time.Duration, b *batch) (more bool) {
	b.Reset()
	q.mu.Lock()
	defer q.mu.Unlock()
	b.Large = len(q.large) > 0
	for bytes := 0; q.head < len(q.items); q.head++ {
		it := &q.items[q.head]
		if it.envelope.Deadline <= now {
			b.Expired = append(b.Expired, it.envelope)
		} else {
			if !b.fits(&it.envelope, bytes+it.size) {
				break
			}
			bytes += it.size
			b.Envelopes = append(b.Envelopes, it.envelope)
		}
		q.bytes -= it.size
		*it = item{}
	}
	if q.head < len(q.items) {
		return true
	}
	q.empty()
	return false
}

// fits reports whether e can be part of the message. bytes is the size of the message with
// e.
func (b *batch) fits(e *core.Envelope, bytes int) bool {
	if len(b.Envelopes) == 0 {
		return true
	}
	first := &b.Envelopes[0]
	return len(b.Envelopes) < wire.MaxBatchEnvelopes && bytes <= wire.MaxBatchBytes &&
		e.From == first.From && e.To == first.To && e.Cluster == first.Cluster
}

// TakeLarge takes the first large envelope and reports whether there was one. Its size
// counts for largeLimit until Release is called with it.
func (q *queue) TakeLarge() (e core.Envelope, size int, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.large) == 0 {
		return core.Envelope{}, 0, false
	}
	first := q.large[0]
	q.large[0] = item{}
	if q.large = q.large[1:]; len(q.large) == 0 {
		q.large = nil
	}
	return first.envelope, first.size, true
}

// Release removes the size of a large envelope from the count for largeLimit.
func (q *queue) Release(size int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.largeBytes -= size
}

// empty resets the list of small envelopes.
func (q *queue) empty() {
	q.items, q.head, q.bytes, q.urgent = q.items[:0], 0, 0, false
	if cap(q.items) > keepEnvelopes {
		q.items = nil
	}
}

// Drain removes all waiting envelopes from the queue and returns them.
func (q *queue) Drain() []core.Envelope {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.drain()
}

// Close removes all waiting envelopes from the queue and returns them. Every later Put
// fails.
func (q *queue) Close() []core.Envelope {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	return q.drain()
}

// CloseIfEmpty closes the queue if it is empty, and reports whether it was.
func (q *queue) CloseIfEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.head < len(q.items) || q.largeBytes > 0 {
		return false
	}
	q.closed = true
	return true
}

// drain removes and returns all envelopes. The caller holds q.mu.
func (q *queue) drain() []core.Envelope {
	var out []core.Envelope
	for _, it := range q.items[q.head:] {
		out = append(out, it.envelope)
	}
	clear(q.items[q.head:])
	q.empty()
	for _, it := range q.large {
		out = append(out, it.envelope)
		q.largeBytes -= it.size
	}
	q.large = nil
	return out
}
