package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// peer sends to one address. Its goroutine starts with the first envelope and ends after idleAfter
// without messages.
type peer struct {
	t       *Transport
	addr    string
	queue   *queue
	redial  chan struct{} // capacity 1; signals that the connection must be replaced
	used    atomic.Bool   // something was sent by flushAtOnce since the idle timer was set
	waiting atomic.Bool   // the queue will be flushed after longestWait

	endAttempt context.CancelCauseFunc // of the latest attempt to connect; Transport.mu guards it

	reconnect <-chan time.Time // fires when a broken connection is to be replaced; only the peer's goroutine uses it

	sending  sync.Mutex  // held by the goroutine that sends; guards the fields below
	conn     *connection // nil if there is none; only the peer's goroutine replaces it
	pace     pace
	batch    batch
	message  Message // that is being sent
	splitter splitter
}

// newPeer returns a peer without a connection.
func newPeer(t *Transport, addr string) *peer {
	p := &peer{t: t, addr: addr, queue: newQueue(t.options.QueueBytes), redial: make(chan struct{}, 1)}
	p.pace.rng = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	p.splitter.message = rand.Uint64()
	return p
}

// run is the goroutine of the peer. At its end it returns everything that was not sent.
func (p *peer) run() {
	idle := time.NewTimer(idleAfter)
	defer idle.Stop()
	for p.runOnce(idle) {
	}
	p.sending.Lock() // never unlocked
	p.splitter.stop()
	p.fail(p.queue.Close()...)
	p.disconnect()
}

// runOnce waits for an event and handles it. It returns false if the peer was removed or
// the transport is closed.
func (p *peer) runOnce(idle *time.Timer) bool {
	var do func()
	answers, broken := p.conn.events()
	select {
	case <-p.t.ctx.Done():
		return false
	case <-p.queue.Ready():
		do = p.flush
		idle.Reset(idleAfter)
	case a := <-answers:
		do = func() {
			p.answered(a)
			p.flush()
		}
	case <-p.splitter.late():
		do = p.checkProgress
	case <-broken:
		do = p.disconnect
	case <-p.reconnect:
		do = func() { p.ready() }
	case <-p.redial:
		do = p.replace
	case <-idle.C:
		if !p.used.Swap(false) && p.t.retire(p) {
			return false
		}
		idle.Reset(idleAfter)
		return true
	}
	p.sending.Lock()
	defer p.sending.Unlock()
	do()
	return true
}

// flushNow sends the queue, and leaves what would block to the goroutine of the peer.
func (p *peer) flushNow() {
	if !p.flushAtOnce() {
		p.queue.Wake()
	}
}

// flushAtOnce sends the queue on the caller's goroutine without blocking. It reports
// whether nothing is left to do.
func (p *peer) flushAtOnce() bool {
	if !p.sending.TryLock() {
		return false
	}
	defer p.sending.Unlock()
	c := p.conn
	if c == nil || c.astray || c.prompt == nil || len(p.splitter.transfers) > 0 || !c.prompt.Reserve() {
		return false
	}
	defer p.release()
	now, left := p.t.options.Mono(), true
	if c.alive() && c.pauses == p.t.pauses.Now() {
		left = p.take(now) || p.batch.Large
	}
	p.used.Store(true)
	p.message = Message{Now: now, Envelopes: p.batch.Envelopes, peer: p}
	if len(p.batch.Envelopes) > 0 && !p.reaches(p.batch.Envelopes...) {
		p.message.Envelopes = nil // SendAtOnce must still end the reservation
	}
	return c.prompt.SendAtOnce(&p.message) && !left
}

// flush sends the whole queue, or returns it if that is not possible.
func (p *peer) flush() {
	defer p.release()
	for more := true; more && p.t.ctx.Err() == nil; {
		answers, _ := p.conn.events()
		select {
		case <-p.redial:
			p.replace()
		case a := <-answers:
			p.answered(a)
		default:
		}
		if !p.ready() {
			p.fail(p.queue.Drain()...)
			return
		}
		runtime.Gosched() // lets other goroutines add their envelopes to the batch
		now := p.t.options.Mono()
		more = p.take(now)
		if len(p.batch.Envelopes) > 0 && p.reaches(p.batch.Envelopes...) {
			p.send(now, p.batch.Envelopes...)
		}
		if p.batch.Large || len(p.splitter.transfers) > 0 {
			more = p.sendLarge() || more
		}
	}
}

// take takes the next batch from the queue, and reports whether small envelopes are left.
func (p *peer) take(now time.Duration) (more bool) {
	more = p.queue.Take(now, &p.batch)
	if len(p.batch.Expired) > 0 {
		p.expired(p.batch.Expired...)
	}
	return more
}

// release releases what the latest message pointed to.
func (p *peer) release() {
	p.batch.Reset()
	p.message = Message{}
}

// send sends envelopes as one message.
func (p *peer) send(now time.Duration, envelopes ...core.Envelope) {
	p.message = Message{Now: now, Envelopes: envelopes, peer: p}
	err := p.conn.link.Send(&p.message)
	if !p.message.begun {
		p.fail(envelopes...)
	}
	if err != nil {
		p.disconnectAfter(err)
	}
}

// ready reports whether there is a connection that may be used. If there is none, it connects,
// unless it must wait after a failure.
func (p *peer) ready() bool {
	if c := p.conn; c != nil {
		switch {
		case c.astray:
			p.disconnect()
			p.pace.failed()
		case c.pauses != p.t.pauses.Now(): // its messages may be too old
			p.replace()
		case !c.alive() || c.finish() != nil:
			p.disconnect()
		case p.mustRenew():
			p.renew()
		default:
			return true
		}
	}
	if !p.pace.due() {
		return false
	}
	var err error
	if p.conn, err = p.connect(); err != nil {
		attempts := p.pace.failed()
		p.t.options.Logger.Debug("cannot connect to peer", "addr", p.addr, "attempt", attempts, "error", err)
		p.t.reportConnectFailure(p.addr, err)
	}
	return err == nil
}

// reaches reports whether envelopes for one node can be sent over the connection. If that leads to another
// node, it returns them to their senders. The host name in the address may lead to the right node by now. But if
// the connection has been right for some receiver, the address of this one is old.
func (p *peer) reaches(envelopes ...core.Envelope) bool {
	c, to := p.conn, envelopes[0].To
	if to == "" {
		return true
	}
	if c.nodes.Include(to) {
		c.right = true
		return true
	}
	c.astray = !c.right
	if p.t.logs.wrongNode.Due() {
		p.t.options.Logger.Warn("the certificate at the address of a node does not name the node, so it gets no messages", "addr", p.addr, "peer", string(to))
	}
	p.fail(envelopes...)
	return false
}

// replace closes the connection on purpose. The next envelope may open a new one at once.
func (p *peer) replace() {
	p.disconnect()
	p.pace.succeeded()
}

// disconnect closes the connection, if there is one.
func (p *peer) disconnect() { p.disconnectAfter(nil) }

// disconnectAfter is disconnect after sending has failed with err.
func (p *peer) disconnectAfter(err error) {
	c := p.conn
	if c == nil {
		return
	}
	p.conn = nil
	hasBroken := err != nil || !c.alive()
	err = errors.Join(err, c.close())
	p.abortTransfers()
	if errors.Is(err, ErrFinished) {
		p.pace.succeeded()
	} else {
		p.pace.ended(c.born)
		// Without this attempt, an idle node would notice a crash only at its next gossip. An unused connection is not
		// replaced, or the attempts might never end.
		if hasBroken && c.right {
			p.reconnect = time.After(time.Until(p.pace.next))
		}
	}
	p.t.options.Logger.Debug("connection to peer ended", "addr", p.addr, "error", err)
}

// fail counts envelopes that were certainly not sent, and returns the requests to their senders.
func (p *peer) fail(envelopes ...core.Envelope) {
	p.t.count.failed.Add(uint64(len(envelopes)))
	p.returnRequests(envelopes)
}

// expired is fail for envelopes whose deadline has passed.
func (p *peer) expired(envelopes ...core.Envelope) {
	p.t.count.expired.Add(uint64(len(envelopes)))
	p.returnRequests(envelopes)
}

// returnRequests passes copies of the requests among the envelopes to the handler.
func (p *peer) returnRequests(envelopes []core.Envelope) {
	for i := range envelopes {
		if !envelopes[i].Reply {
			e := envelopes[i]
			p.t.options.Handler.SendFailed(&e)
		}
	}
}
