package sim

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// eventKind is the kind of an event.
type eventKind uint8

const (
	evDrain      eventKind = iota // an event loop handles its inputs
	evTimer                       // a machine's timer expires
	evArrive                      // a message reaches its receiver
	evRefused                     // a sender learns that a message was not sent
	evFsync                       // an fsync completes
	evFault                       // a fault begins, or begins to wait for its trigger
	evFaultStart                  // a triggered fault begins
	evHeal                        // a fault ends
	evBurst                       // a burst begins
	evClient                      // a client begins its next operation
	evRequest                     // a client's request reaches a node
	evReply                       // a node's answer reaches a client
	evExpire                      // a client stops waiting for an answer
	evJoin                        // a node gets a Join request
	evCopy                        // a disk is copied, for a fault that restores it later
	evOperator                    // an operator looks at the cluster
)

// event is an entry of the queue. The kind determines which fields are used.
type event struct {
	at     time.Duration
	tie    uint64 // random, so that the order of events at the same time varies between seeds
	seq    uint64 // makes the order total
	kind   eventKind
	node   int32  // index of a process, or of a client
	loop   int32  // index of a loop
	gen    uint32 // of the process: it ignores events of an earlier process
	n      int64  // index of a fault, burst or attempt, or number of a batch
	env    *core.Envelope
	result *core.Result // of an evReply
}

func (e *event) before(o *event) bool {
	if e.at != o.at {
		return e.at < o.at
	}
	if e.tie != o.tie {
		return e.tie < o.tie
	}
	return e.seq < o.seq
}

// eventQueue is a heap in which each entry has four children. Events are large, and this heap
// moves them less often than a binary one.
type eventQueue struct {
	heap []event
	seq  uint64
	seed uint64
}

// push adds an event. Its tie-break depends on the seed and the event's number.
func (q *eventQueue) push(e event) {
	q.seq++
	e.seq = q.seq
	e.tie = mix(q.seed ^ q.seq)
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
func (q *eventQueue) pop() event {
	first := q.heap[0]
	last := len(q.heap) - 1
	e := q.heap[last]
	q.heap[last] = event{}
	q.heap = q.heap[:last]
	if last > 0 {
		q.sink(e)
	}
	return first
}

// sink puts e at its position below the empty root.
func (q *eventQueue) sink(e event) {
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

// mix is the finalizer of SplitMix64, a hash of 64 bits.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
