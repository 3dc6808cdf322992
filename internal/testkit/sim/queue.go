package sim

import "time"

// scheduled is something that happens at a point in time.
type scheduled struct {
	at time.Duration
	// tie is random, so that the order of events at the same time varies between seeds. No two
	// events have the same one.
	tie uint64
	do  func()
}

func (e *scheduled) before(o *scheduled) bool { return e.at < o.at || e.at == o.at && e.tie < o.tie }

// eventQueue is a heap in which each entry has four children. It moves events less often than a
// binary one.
type eventQueue struct {
	heap []scheduled
	seq  uint64
	seed uint64
}

// push adds an event. Its tie-break depends on the seed and the event's number.
func (q *eventQueue) push(at time.Duration, do func()) {
	q.seq++
	e := scheduled{at: at, tie: mix(q.seed ^ q.seq), do: do}
	q.heap = append(q.heap, e)
	i := len(q.heap) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if !e.before(&q.heap[parent]) {
			break
		}
		q.heap[i] = q.heap[parent]
		i = parent
	}
	q.heap[i] = e
}

// pop removes the first event. The queue must not be empty.
func (q *eventQueue) pop() scheduled {
	first := q.heap[0]
	last := len(q.heap) - 1
	e := q.heap[last]
	q.heap[last] = scheduled{}
	q.heap = q.heap[:last]
	if last > 0 {
		q.sink(e)
	}
	return first
}

// sink puts e at its position below the empty root.
func (q *eventQueue) sink(e scheduled) {
	i, n := 0, len(q.heap)
	for {
		child := 4*i + 1
		if child >= n {
			break
		}
		least := child
		for c := child + 1; c < min(child+4, n); c++ {
			if q.heap[c].before(&q.heap[least]) {
				least = c
			}
		}
		if !q.heap[least].before(&e) {
			break
		}
		q.heap[i] = q.heap[least]
		i = least
	}
	q.heap[i] = e
}

func (q *eventQueue) empty() bool { return len(q.heap) == 0 }

// mix is the finalizer of SplitMix64, a hash of 64 bits without collisions.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
