package node

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The reads of all interfaces meet in the shard, which limits their bytes. A read without a reservation has a small allowance. If its
// value is larger, the owners send only the size, and the read waits here until it can reserve that. Then it runs again.
//
// Only the node that the client has called waits. An owner answers each question at once, and its answers are limited by the
// reservations of the nodes that ask.

const (
	// maxReadBytes limits Options.ReadBytes, and is its default.
	maxReadBytes = 128 << 20

	// expectFor is for how long reads expect further values like the latest large one.
	expectFor = 10 * time.Second
)

// readLimiter implements clientop.ReadLimiter.
type readLimiter struct {
	small    int // the allowance of a read without a reservation
	memory   *admission.ByteLimiter[*clientop.Request]
	reserved map[*clientop.Request]*admission.Reservation
	// ended has the reservations of the reads whose replies are among the effects of the present drain.
	ended []*admission.Reservation

	// While there is memory to spare, each read reserves expected bytes in advance, so that a large value needs only one try.
	expected      int
	expectedUntil time.Duration // Mono
	now           time.Duration // Mono at which the latest read has begun
}

func newReadLimiter(o *Options) *readLimiter {
	return &readLimiter{
		small:  cmp.Or(o.SmallReadBytes, clientop.SmallReadBytes),
		memory: admission.NewByteLimiter[*clientop.Request](o.shardReadBytes()), reserved: map[*clientop.Request]*admission.Reservation{},
	}
}

// shardReadBytes returns a shard's part of ReadBytes.
func (o *Options) shardReadBytes() int {
	return int(min(cmp.Or(o.ReadBytes, maxReadBytes), maxReadBytes)) / o.Shards
}

// admit gives a request its allowance, and reports whether it may begin. Otherwise the request waits.
func (l *readLimiter) admit(now core.Now, q *clientop.Request) bool {
	readsValue := q.Op == clientop.OpGet || q.Op == clientop.OpGuardedGet || q.Op == clientop.OpDelete
	if !readsValue {
		q.Allowance = 0
		return true
	}
	l.now = now.Mono
	q.Allowance = l.small
	switch {
	case q.ExpectedBytes > 0 && q.Guarded.BlocksOthers(q.Op):
		// The running reads may wait for this transaction. It reads only a few megabytes.
		q.Allowance = clientop.AnyBytes
	case q.ExpectedBytes > 0:
		q.Allowance = clientop.AnyBytes
		if !l.tryReserve(q, q.ExpectedBytes) {
			l.wait(q, q.ExpectedBytes)
			return false
		}
	case now.Mono < l.expectedUntil && mayReadLargeValue(q) && l.tryReserve(q, l.expected):
		q.Allowance = l.expected
	}
	return true
}

// mayReadLargeValue reports whether a request is worth a reservation before the size of its value is known.
func mayReadLargeValue(q *clientop.Request) bool {
	if q.Op == clientop.OpGuardedGet {
		return q.Options.Fetch != clientop.FetchHead && !q.Options.ForWrite
	}
	return q.Op == clientop.OpDelete || q.Options.Fetch != clientop.FetchHead
}

func (l *readLimiter) tryReserve(q *clientop.Request, bytes int) bool {
	r := l.memory.TryReserve(l.now, bytes)
	if r != nil {
		l.reserved[q] = r
	}
	return r != nil
}

// wait lets a request wait for three quarters of its time.
func (l *readLimiter) wait(q *clientop.Request, bytes int) {
	l.memory.Wait(q, bytes, q.Deadline-(q.Deadline-q.Arrived)/4)
}

// Repeat implements clientop.ReadLimiter.
func (l *readLimiter) Repeat(q *clientop.Request, bytes int) {
	l.End(q, bytes)
	q.Client = nil // it is asked only once
	l.wait(q, bytes)
}

// End implements clientop.ReadLimiter.
func (l *readLimiter) End(q *clientop.Request, bytes int) {
	if r := l.reserved[q]; r != nil {
		l.ended = append(l.ended, r)
		delete(l.reserved, q)
	}
	if bytes <= l.small {
		return
	}
	if l.now >= l.expectedUntil {
		l.expected = 0
	}
	if bytes > l.expected/2 { // much smaller values must not keep the memory of a rare one reserved
		l.expected = max(l.expected, bytes+bytes/8)
		l.expectedUntil = l.now + expectFor
	}
}

// endDrain releases the memory of the replies, which the servers count from here on.
func (l *readLimiter) endDrain() {
	for _, r := range l.ended {
		l.memory.Release(r)
	}
	l.ended = l.ended[:0]
}

// admitReads begins the waiting reads for which there is memory, and refuses those that are late.
func (s *Shard) admitReads(now core.Now, out *core.Out) {
	l := s.reads
	for q, r, ok := l.memory.Next(now.Mono); ok; q, r, ok = l.memory.Next(now.Mono) {
		q.Timing.Charge(now.Mono, clientop.CauseQueue)
		if r == nil {
			s.refuseRead(q, contract.CodeOverloaded, out)
			continue
		}
		l.now = now.Mono
		l.reserved[q] = r
		q.Allowance = clientop.AnyBytes // a value that has grown meanwhile must not make the read wait again and again
		s.begin(now, q, out)
	}
}

// abandonReads answers the waiting reads, because the node stops.
func (s *Shard) abandonReads(out *core.Out) {
	for q, _, ok := s.reads.memory.Next(core.Never); ok; q, _, ok = s.reads.memory.Next(core.Never) {
		s.refuseRead(q, contract.CodeStopped, out)
	}
}

// refuseRead answers a read that has waited. Its machine counts the refusal.
func (s *Shard) refuseRead(q *clientop.Request, code contract.Code, out *core.Out) {
	if q.Guarded != nil {
		s.guarded.Refuse(q, code, out)
	} else {
		s.coordinator.Refuse(q, code, out)
	}
}
