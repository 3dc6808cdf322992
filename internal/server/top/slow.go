package top

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

const (
	// SlowTime is the duration from which a request is slow. It is the default of Redis.
	SlowTime = 10 * time.Millisecond
	// MaxSlow limits the slow requests that a node keeps, also as in Redis.
	MaxSlow = 128
)

// slowLog has the slow requests of a node.
type slowLog struct {
	mu       sync.Mutex     // guards the fields below
	requests []*SlowRequest // the oldest first; at most MaxSlow
	fastest  *SlowRequest   // among requests
	nextID   uint64
}

// KeepIfSlow adds a request to the slow ones if it took at least SlowTime.
func (r *Recorder) KeepIfSlow(q *Request) {
	if r == nil || q.Took < SlowTime {
		return
	}
	r.slowCount.Add(1)
	log := &r.slow
	log.mu.Lock()
	defer log.mu.Unlock()
	if !log.makeRoom(milliseconds(q.Took)) {
		return
	}
	log.requests = append(log.requests, r.describeSlow(log.nextID, q))
	log.nextID++
	log.fastest = slices.MinFunc(log.requests, func(a, b *SlowRequest) int { return cmp.Compare(a.Took, b.Took) })
}

// makeRoom reports whether the log keeps a request that took so many milliseconds. If it is full, it drops another one for that.
func (l *slowLog) makeRoom(took float64) bool {
	switch {
	case len(l.requests) < MaxSlow:
	case time.Since(l.requests[0].Time) > Window:
		l.requests = slices.Delete(l.requests, 0, 1)
	case took > l.fastest.Took:
		// On a busy node, thousands of requests a second may be just above SlowTime. If the oldest one had to go, the log would
		// cover a few milliseconds, and nobody would see the requests that took seconds.
		l.requests = slices.DeleteFunc(l.requests, func(q *SlowRequest) bool { return q == l.fastest })
	default:
		return false
	}
	return true
}

func (r *Recorder) describeSlow(id uint64, q *Request) *SlowRequest {
	s := &SlowRequest{
		ID: id, Node: string(r.node), Time: time.Now(), Took: milliseconds(q.Took), Operation: q.Operation, Key: keyOf(q.Target),
		Size: q.size(), Client: q.Sender.Client, Cause: q.Cause.String(),
	}
	if q.Code != contract.CodeOK && q.Code != contract.CodeNotFound {
		s.Error = q.Code.String()
	}
	switch q.Cause {
	case clientop.CauseQueue:
		s.WaitedFor = "the queue of " + s.Node
	case clientop.CauseCPU:
		s.WaitedFor = "the CPU of " + s.Node
	case clientop.CauseDisk:
		s.WaitedFor = "the disk of " + s.Node
	case clientop.CausePeer:
		s.Peer = string(q.Peer)
		s.WaitedFor = "the peer " + s.Peer
	case clientop.CauseHeldKey:
		s.WaitedFor = "a held key"
	case clientop.CauseUnknown:
		s.WaitedFor = "an unknown cause"
	}
	return s
}

// Slow returns the slow requests of this node with all names, the latest first.
func (r *Recorder) Slow() []SlowRequest {
	if r == nil {
		return nil
	}
	r.slow.mu.Lock()
	defer r.slow.mu.Unlock()
	out := make([]SlowRequest, 0, len(r.slow.requests))
	for _, kept := range slices.Backward(r.slow.requests) {
		q := *kept
		q.Age = seconds(time.Since(q.Time))
		q.Time = q.Time.UTC()
		out = append(out, q)
	}
	return out
}

// ResetSlow drops the slow requests of this node. Their IDs are not used again.
func (r *Recorder) ResetSlow() {
	if r == nil {
		return
	}
	r.slow.mu.Lock()
	defer r.slow.mu.Unlock()
	r.slow.requests = nil
	r.slow.fastest = nil
}

// IsRecent reports whether the request has ended in the last minute.
func (q *SlowRequest) IsRecent() bool { return q.Age <= Window.Seconds() }

// compareSlow is the order of Report.Slow. It uses ages, because the clocks of the nodes may differ.
func compareSlow(a, b SlowRequest) int {
	if a.IsRecent() && b.IsRecent() {
		return cmp.Compare(b.Took, a.Took)
	}
	return cmp.Compare(a.Age, b.Age)
}
