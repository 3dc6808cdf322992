package runtime

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The limits of one loop's queue.
const (
	// maxClients is the maximum number of client requests that wait for a loop. Those that wait in its
	// shard count too.
	maxClients = admission.MaxWaiting

	// minClients is the part of each drain that is reserved for client requests. Messages of
	// peers go first, and must not keep all clients waiting.
	minClients = node.MaxDrain / 8

	// maxPeers is the maximum number of requests of peers that wait for a loop. Peers send far fewer,
	// because requests of clients wait at the node that the client has called.
	maxPeers = 16384
)

// queue has the inputs of a loop. Any goroutine may add inputs. The goroutine that steps the
// loop takes them.
type queue struct {
	wake  chan struct{} // capacity 1; has an element if there may be inputs
	fresh atomic.Bool   // inputs or completions were added since the latest take; written with mu locked
	busy  atomic.Bool   // so many client requests wait that new ones may be refused; written with mu locked

	mu                   sync.Mutex // guards the fields below
	inputs               []input    // all except client requests and reads of rows
	clients              []*clientop.Request
	peerRows, clientRows rowList
	backlog              admission.Backlog // of the machine, after its latest drain
	waiting              inputs            // added and not stepped yet
	synced               uint64            // the latest durable batch
	taken                uint64            // the latest durable batch that the loop has taken
	failure              error             // the error of a commit
	draining             bool              // client requests are refused because the node is shutting down
	closed               bool              // nothing is accepted, because the loop has ended
}

// inputs counts inputs without the reads of rows: all of them, client requests, and requests of peers.
type inputs struct{ all, clients, peers int }

// input is what a loop steps its machine with, except for client requests: a message, or else a call.
type input struct {
	message    *core.Envelope
	prefetched bool // the record of the message was read beside the loop
	call       func(core.Now, *core.Out)
}

func newQueue() *queue {
	return &queue{
		wake: make(chan struct{}, 1), backlog: admission.Backlog{Free: maxClients},
		peerRows: rowList{free: peerRowReads}, clientRows: rowList{free: clientRowReads},
	}
}

// isTooLongFor reports whether so many client requests wait that a new one with this timeout must be refused.
func (q *queue) isTooLongFor(from clientop.Connection, timeout time.Duration) bool {
	if !q.busy.Load() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.backlog.Accepts(from, q.waiting.clients, timeout)
}

// addRequest adds a client's request. It returns false if too many wait, or if the node stops.
func (q *queue) addRequest(r *clientop.Request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || q.draining || q.waiting.clients >= q.backlog.Free {
		return false
	}
	q.clients = append(q.clients, r)
	if q.waiting.clients++; q.waiting.clients >= q.backlog.Free {
		q.busy.Store(true)
	}
	q.added()
	return true
}

// addMessage adds a peer's message. It returns false if that is a request and too many wait, or if the loop has ended.
func (q *queue) addMessage(e *core.Envelope) bool { return q.addInput(input{message: e}) }

// addPrefetched is addMessage for a request that must not be prefetched again.
func (q *queue) addPrefetched(e *core.Envelope) bool {
	return q.addInput(input{message: e, prefetched: true})
}

func (q *queue) addInput(in input) bool {
	e := in.message
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || !e.Reply && q.waiting.peers >= maxPeers {
		return false
	}
	if !e.Reply {
		q.waiting.peers++
	}
	q.inputs = append(q.inputs, in)
	q.added()
	return true
}

// addCall adds a function that the loop calls between two steps. It returns false if the loop has ended.
func (q *queue) addCall(f func(core.Now, *core.Out)) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.inputs = append(q.inputs, input{call: f})
	q.added()
	return true
}

// added counts a new input. The caller holds q.mu.
func (q *queue) added() {
	q.waiting.all++
	q.fresh.Store(true)
}

// refuseClients makes the queue refuse client requests from now on.
func (q *queue) refuseClients() {
	q.mu.Lock()
	q.draining = true
	q.mu.Unlock()
}

// hasWork reports whether the loop has something to do.
func (q *queue) hasWork() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.all > 0 || q.peerRows.hasWork() || q.clientRows.hasWork() || q.synced > q.taken || q.failure != nil
}

// durable records that batch n and all earlier ones are durable, or that a commit has failed.
func (q *queue) durable(n uint64, err error) {
	q.mu.Lock()
	if err != nil {
		q.failure = err
	} else {
		q.synced = max(q.synced, n)
	}
	q.fresh.Store(true)
	q.mu.Unlock()
}

// signal wakes the loop's goroutine.
func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// lists has inputs that the loop has taken, or memory for new ones.
type lists struct {
	inputs  []input
	clients []*clientop.Request
}

// take moves the queue's inputs to left, and gives the queue spare memory for new ones. It skips
// a list of which the loop still has inputs left. It returns the latest durable batch and the
// error of a failed commit.
func (q *queue) take(left, spare *lists) (synced uint64, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(left.inputs) == 0 {
		left.inputs, q.inputs = q.inputs, spare.inputs[:0]
		spare.inputs = left.inputs
	}
	if len(left.clients) == 0 {
		left.clients, q.clients = q.clients, spare.clients[:0]
		spare.clients = left.clients
	}
	q.taken = q.synced
	q.fresh.Store(false)
	return q.synced, q.failure
}

// stepped removes n inputs from the counts. The backlog decides about client requests from now on.
func (q *queue) stepped(n inputs, b admission.Backlog) {
	q.mu.Lock()
	q.waiting.all -= n.all
	q.waiting.clients -= n.clients
	q.waiting.peers -= n.peers
	q.backlog = b
	if busy := b.IsLong() || q.waiting.clients >= b.Free; busy != q.busy.Load() {
		q.busy.Store(busy)
	}
	q.mu.Unlock()
}

// length returns the numbers of waiting inputs.
func (q *queue) length() inputs {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting
}

// hasClients reports whether a client's request waits.
func (q *queue) hasClients() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.clients > 0 || len(q.clientRows.waiting) > 0
}

// close makes the queue refuse everything. It returns the client requests that are still in the queue.
func (q *queue) close() []*clientop.Request {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, r := range q.clientRows.waiting {
		q.clients = append(q.clients, r.request)
	}
	return q.clients
}
