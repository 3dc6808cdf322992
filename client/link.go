package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// The errors of an attempt that has no reply.
var (
	errFull    = errors.New("too many requests are waiting for the node")
	errDown    = errors.New("the node cannot be reached")
	errExpired = errors.New("the time limit passed before the request was sent") // or its caller has given up
	errBroken  = errors.New("the connection to the node broke")
)

// The reasons why a connection ended, and why there is no topology yet.
var (
	errSlow     = fmt.Errorf("no connection within %v", connectGrace)
	errStopping = errors.New("the node is stopping")
	errNoPong   = fmt.Errorf("the node was silent for %v", pingAfter+pingTimeout)
	errNoHello  = fmt.Errorf("no answer within %v", connectTimeout)
)

// link is one connection to a node. Its goroutine connects and receives. It runs from the
// first use of the node until the client is closed or the node leaves the topology. The
// goroutine of a caller sends.
type link struct {
	client *Client
	node   *node
	wake   chan struct{} // capacity 1; signals that requests wait while there is no connection

	// Only the sender uses these fields.
	encoder encoder
	expired []*attempt // reused memory

	mu           sync.Mutex          // guards the fields below
	sender       *frame.Sender       // nil if there is no connection
	end          func(why error)     // ends the latest connection; nil if there was none
	pingDue      bool                // the next message must be sent even if it has no requests
	queue        []*attempt          // to be sent; the caller that finds it empty sends it
	bytes        int                 // of all requests in queue
	pending      map[uint64]*attempt // sent and not answered, by ID
	pendingBytes int                 // of all requests in pending
	cancelled    []uint64            // IDs in pending that the next messages cancel
	paused       bool                // queue waits until pendingBytes has decreased
	next         uint64              // the latest ID that was assigned
	encoded      uint64              // the latest ID in a complete message; replies to later IDs are ignored
	clock        remoteclock.Reading // of the node in this connection; its times count from node.created
	down         error               // why the latest attempt to connect failed
	foreign      bool                // that attempt has reached another cluster

	state atomic.Int32 // a linkState; written under mu only
}

// linkState is the state of a link's connection.
type linkState int32

const (
	linkNew    linkState = iota // never connected; requests are queued
	linkUp                      // connected; requests are queued
	linkDown                    // failed, slow to connect, or stopping; requests are refused
	linkClosed                  // closed for good; requests are refused
)

func newLink(c *Client, n *node) *link {
	return &link{client: c, node: n, wake: make(chan struct{}, 1), pending: map[uint64]*attempt{}}
}

// put queues an attempt, or returns an error. A queued attempt always gets an answer.
func (l *link) put(a *attempt) error {
	l.mu.Lock()
	var err error
	switch {
	case !l.live():
		err = l.down
	case len(l.queue) >= maxQueued || l.bytes >= maxQueuedBytes:
		err = errFull
	}
	if err != nil {
		l.mu.Unlock()
		return err
	}
	l.queue = append(l.queue, a)
	l.bytes += a.request.size()
	first, alone, sender := len(l.queue) == 1, len(l.pending) == 0, l.sender
	l.mu.Unlock()
	switch {
	case sender == nil:
		signal(l.wake)
	case first:
		if !alone {
			runtime.Gosched() // lets concurrent callers add their requests to the same message
		}
		sender.Flush()
	}
	return nil
}

// live reports whether the link accepts requests.
func (l *link) live() bool {
	s := linkState(l.state.Load())
	return s == linkNew || s == linkUp
}

// otherCluster returns why the link is down if it has reached another cluster, and otherwise nil.
func (l *link) otherCluster() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.foreign {
		return nil
	}
	return l.down
}

// run is the link's goroutine. It ends with ctx.
func (l *link) run(ctx context.Context) {
	defer l.fail(linkClosed, nil)
	rng := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	for attempts := 0; ctx.Err() == nil; {
		if attempts == 0 && !l.waitForRequest(ctx) {
			return
		}
		err := l.serve(ctx)
		if linkState(l.state.Load()) == linkUp {
			attempts = 0
		}
		l.fail(linkDown, err)
		l.client.logger.Debug("connection to node ended", "addr", l.node.addr, "error", err)
		attempts++
		pause, _ := reconnectBackoff().Delay(attempts, rng)
		if !sleep(ctx, pause) {
			return
		}
	}
}

// waitForRequest waits until a request is queued. It returns false if ctx ended.
func (l *link) waitForRequest(ctx context.Context) bool {
	select {
	case <-l.wake:
		return true
	case <-ctx.Done():
		return false
	}
}

// serve connects to the node, and sends and receives until the connection ends.
func (l *link) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	slow := time.AfterFunc(connectGrace, l.release)
	defer slow.Stop()
	conn, err := l.open(ctx)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	l.node.resetLatency()
	sender := frame.NewSender(conn, l)
	l.setConnected(sender, cancel)
	sender.Flush()
	err = causeOf(ctx, l.receive(conn))
	cancel(nil)
	_ = conn.Close()
	sender.End()
	return err
}

// setConnected lets callers send their requests with s. end ends the connection.
func (l *link) setConnected(s *frame.Sender, end func(why error)) {
	l.node.heard.Store(int64(time.Since(l.node.created)))
	l.mu.Lock()
	l.sender, l.end, l.foreign = s, end, false
	l.state.Store(int32(linkUp))
	l.mu.Unlock()
	l.node.reached.Store(true)
}

// Next implements [frame.Source]. It writes the next message of requests.
func (l *link) Next(alloc func(size int) []byte, _ bool) frame.Waiting {
	e := &l.encoder
	e.requests.Cancel = l.takeCancelled() // first, because a message cannot cancel its own requests
	for more := true; more && len(e.requests.Requests) == 0; {
		l.expired, more = l.take(e, l.expired[:0])
		for _, a := range l.expired { // take has put the others into e
			a.answer(nil, errExpired)
		}
		clear(l.expired)
	}
	if len(e.requests.Requests)+len(e.requests.Cancel) == 0 && !l.takePing() {
		return frame.Nothing
	}
	e.encode(alloc)
	l.complete()
	return frame.Written
}

// Sent implements [frame.Source].
func (l *link) Sent() {}

// takePing reports whether a ping is due, and clears it. A ping is a message without
// requests.
func (l *link) takePing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	due := l.pingDue
	l.pingDue = false
	return due
}

// ping asks the node to show that it is alive, if the link is connected.
func (l *link) ping() {
	l.mu.Lock()
	l.pingDue = true
	sender := l.sender
	l.mu.Unlock()
	if sender != nil {
		sender.Flush()
	}
}

// take adds the requests of the next message to e. It returns those whose time limit has
// passed or whose caller has given up in expired. more reports whether further requests can
// be sent now.
func (l *link) take(e *encoder, expired []*attempt) (_ []*attempt, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now() // after the lock, or a request that was queued meanwhile would get too much time
	taken, size := 0, 0
	for _, a := range l.queue {
		if taken > 0 && (len(e.requests.Requests) >= maxRequests || size >= maxRequestBytes) {
			break
		}
		if l.paused = l.pendingBytes > 0 && l.pendingBytes+a.request.size() > maxPendingBytes; l.paused {
			break
		}
		taken++
		l.bytes -= a.request.size()
		left := a.request.deadline.Sub(now)
		if left <= 0 || a.request.abandoned.Load() {
			expired = append(expired, a)
			continue
		}
		a.sent = now
		size += a.request.size()
		l.pendingBytes += a.request.pendingSize()
		l.next++
		a.id = l.next
		l.pending[a.id] = a
		a.timeout = max(left-a.request.margin(left), minTimeout)
		var beginBy time.Duration
		if a.request.Op.IsWrite() {
			beginBy = l.clock.Earliest(a.beginBy.Sub(l.node.created))
		}
		e.add(l.next, a, beginBy)
	}
	n := copy(l.queue, l.queue[taken:])
	clear(l.queue[n:])
	l.queue = l.queue[:n]
	return expired, n > 0 && !l.paused
}

// complete marks the requests of the latest message as sent. The encoder reads their memory
// until then. A reply would release this memory, and only a faulty node can reply so early.
func (l *link) complete() {
	l.mu.Lock()
	l.encoded = l.next
	l.mu.Unlock()
}

// receive passes replies to their attempts until the connection ends. It returns why it
// ended.
func (l *link) receive(conn connection) error {
	for {
		message, err := conn.Next()
		if err != nil {
			return err
		}
		var batch dynamov1.Replies
		if err := batch.UnmarshalVT(message); err != nil {
			return err
		}
		now := time.Now()
		l.node.heard.Store(int64(now.Sub(l.node.created)))
		l.readClock(now, batch.Clock)
		for _, r := range batch.Replies {
			if a := l.takePending(r.Id); a != nil {
				slowKind := a.request.Op.HasPages() || a.request.Op.IsGuarded() || a.request.isWaiter()
				if slowKind || r.GetFailure().GetReason() == dynamov1.Reason_REASON_STALE { // take longer than others
					l.node.stalled.Store(false)
				} else {
					l.node.recordLatency(now, now.Sub(a.sent))
				}
				a.answer(r, nil)
			}
		}
		l.resume()
		if batch.Leaving {
			l.stopSending()
		}
		if l.drained() {
			return errStopping
		}
	}
}

// readClock notes the node's time in a message that has arrived now.
func (l *link) readClock(now time.Time, clock int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock = l.clock.Or(remoteclock.Reading{At: now.Sub(l.node.created), Remote: time.Duration(clock)})
}

// stopSending refuses further requests, because the node is stopping.
func (l *link) stopSending() {
	down := l.explain(errDown, errStopping)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = down
	l.state.Store(int32(linkDown))
}

// drained reports whether the node is stopping and has answered all requests.
func (l *link) drained() bool {
	if linkState(l.state.Load()) == linkUp {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queue)+len(l.pending) == 0
}

// takePending removes the attempt with this ID from pending and returns it. It returns nil
// if there is none.
func (l *link) takePending(id uint64) *attempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id > l.encoded {
		return nil
	}
	a := l.pending[id]
	if a != nil {
		delete(l.pending, id)
		l.pendingBytes -= a.request.pendingSize()
	}
	return a
}

// resume sends the requests that waited for pendingBytes to decrease.
func (l *link) resume() {
	l.mu.Lock()
	paused, sender := l.paused, l.sender
	l.paused = false
	l.mu.Unlock()
	if paused {
		sender.Flush()
	}
}

// fail sets the state and answers all queued and pending attempts with an error.
func (l *link) fail(s linkState, err error) {
	down, broken := l.explain(errDown, err), l.explain(errBroken, err)
	l.mu.Lock()
	queue, pending := l.queue, l.pending
	l.queue, l.bytes, l.pending, l.pendingBytes, l.paused = nil, 0, map[uint64]*attempt{}, 0, false
	l.cancelled = nil
	_, l.foreign = errors.AsType[otherClusterError](err)
	l.sender, l.down, l.clock = nil, down, remoteclock.Reading{}
	l.state.Store(int32(s))
	l.mu.Unlock()
	for _, a := range queue {
		a.answer(nil, down)
	}
	for _, a := range pending {
		a.answer(nil, broken)
	}
}

// release answers the attempts that wait for the first connection with an error, so that
// they go to other nodes. The link continues to connect.
func (l *link) release() {
	down := l.explain(errDown, errSlow)
	l.mu.Lock()
	var queue []*attempt
	if linkState(l.state.Load()) == linkNew {
		queue, l.queue, l.bytes = l.queue, nil, 0
		l.down = down
		l.state.Store(int32(linkDown))
	}
	l.mu.Unlock()
	for _, a := range queue {
		a.answer(nil, down)
	}
	if len(queue) > 0 {
		signal(l.client.doubts)
	}
}

// disconnect ends the connection, so that its requests go to other nodes at once. The link connects again.
func (l *link) disconnect(why error) {
	l.mu.Lock()
	end, waiting := l.end, len(l.queue) > 0
	l.mu.Unlock()
	if end != nil {
		end(why)
	} else if waiting {
		l.release()
	}
}

// explain adds the node's address, and the reason if it is known, to an error.
func (l *link) explain(err, why error) error {
	if why == nil {
		return fmt.Errorf("%w: %s", err, l.node.addr)
	}
	return fmt.Errorf("%w: %s: %s", err, l.node.addr, reason(why))
}

// answer ends the attempt with a reply or an error.
func (a *attempt) answer(r *dynamov1.Reply, err error) {
	a.reply, a.err = r, err
	a.request.answers <- a
}

// signal sends to c unless its buffer is full.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sleep waits for d. It returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
