package coordinator

import (
	"container/heap"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// timers has the requests that are to be woken. One that is over is removed: each wake-up is a turn
// of the shard's loop, and nearly all requests end before theirs.
type timers struct {
	heap requestHeap
	seq  uint64
}

// timer is when a request is woken.
type timer struct {
	// at is the Mono at which the request is woken.
	at time.Duration
	// seq orders timers with the same time.
	seq uint64
	// index is the position in the heap plus 1, or 0 if the timer is not armed.
	index int
}

// arm has r woken at a time, and at no other.
func (t *timers) arm(r *request, at time.Duration) {
	t.seq++
	r.timer.at, r.timer.seq = at, t.seq
	if r.timer.index == 0 {
		heap.Push(&t.heap, r)
		return
	}
	heap.Fix(&t.heap, r.timer.index-1)
}

// disarm has r not woken any more.
func (t *timers) disarm(r *request) {
	if r.timer.index != 0 {
		heap.Remove(&t.heap, r.timer.index-1)
	}
}

// due returns when the earliest is to be woken.
func (t *timers) due() time.Duration {
	if len(t.heap) == 0 {
		return core.Never
	}
	return t.heap[0].timer.at
}

// pop returns the earliest that is due, which is not woken again, or nil.
func (t *timers) pop(now time.Duration) *request {
	if len(t.heap) == 0 || t.heap[0].timer.at > now {
		return nil
	}
	return heap.Pop(&t.heap).(*request)
}

// requestHeap is a heap.Interface: the earliest first, in the order of arming among equals.
type requestHeap []*request

func (h requestHeap) Len() int { return len(h) }

func (h requestHeap) Less(i, j int) bool {
	a, b := &h[i].timer, &h[j].timer
	return a.at < b.at || a.at == b.at && a.seq < b.seq
}

func (h requestHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].timer.index, h[j].timer.index = i+1, j+1
}

// Push adds a request at the end.
func (h *requestHeap) Push(r any) {
	*h = append(*h, r.(*request))
	(*h)[len(*h)-1].timer.index = len(*h)
}

// Pop removes the last one.
func (h *requestHeap) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	r.timer.index = 0
	(*h)[last] = nil
	*h = (*h)[:last]
	return r
}
