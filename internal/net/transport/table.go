package transport

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

const (
	// maxPeers limits the addresses that a transport sends to. It is enough for all members, and as many
	// old addresses of members.
	maxPeers = 2 * id.MaxMembers

	// longestWait is how long an envelope with CanWait waits for others. On a long link the
	// headers and acknowledgements of a packet cost more than such an envelope.
	longestWait = 25 * time.Millisecond

	// idleAfter is the time without messages after which an address is removed
	// and its connection is closed. Members gossip far more often.
	idleAfter = 5 * time.Minute
)

// Send adds e to the queue for the node that listens on addr, and reports whether it was accepted.
// It returns false if the queue is full, if e is larger than wire.MaxEnvelopeBytes, or if the
// transport is closed. Send copies *e, but not the data that its message points to, which must not
// change any more. From, To, Cluster and Deadline must be set. Addr is ignored. Send never blocks.
func (t *Transport) Send(addr string, e *core.Envelope) bool {
	p := t.put(addr, e)
	if p != nil {
		p.queue.Wake()
	}
	return p != nil
}

// Queue is like Send, but does not start to send. The caller must call Flush later.
func (t *Transport) Queue(addr string, e *core.Envelope) bool { return t.put(addr, e) != nil }

// Flush sends the queue for the node at addr. It uses the caller's goroutine if that does not block.
func (t *Transport) Flush(addr string) {
	t.mu.RLock()
	p := t.peers[addr]
	t.mu.RUnlock()
	switch {
	case p == nil:
	case !p.queue.canWait():
		p.flushNow()
	case p.waiting.CompareAndSwap(false, true):
		time.AfterFunc(longestWait, func() {
			p.waiting.Store(false)
			p.flushNow()
		})
	}
}

// put adds e to the queue for addr and returns the peer, or nil if e was refused.
func (t *Transport) put(addr string, e *core.Envelope) *peer {
	p, ok := t.putKnown(addr, e)
	if p == nil && t.add(addr) {
		p, ok = t.putKnown(addr, e)
	}
	if !ok {
		p = nil
		t.count.refused.Add(1)
		if size := wire.Size(e); size > wire.MaxEnvelopeBytes {
			t.tooLarge(addr, size)
		}
	}
	return p
}

// tooLarge logs that an envelope is too large to be sent, but not too often.
func (t *Transport) tooLarge(addr string, size int) {
	if t.logs.tooLarge.Due() {
		t.options.Logger.Warn("message to peer is too large", "addr", addr, "bytes", size, "limit", wire.MaxEnvelopeBytes)
	}
}

// putKnown adds e to the queue of an existing peer. It returns the peer, if there is one,
// and whether e was accepted. It does not block other peers.
func (t *Transport) putKnown(addr string, e *core.Envelope) (p *peer, ok bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p = t.peers[addr]
	return p, p != nil && p.queue.Put(e)
}

// add adds a peer for addr if there is none. It returns false after Close, or if there are
// too many peers.
func (t *Transport) add(addr string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.closed:
		return false
	case t.peers[addr] != nil:
		return true
	case len(t.peers) >= maxPeers:
		return false
	}
	p := newPeer(t, addr)
	t.peers[addr] = p
	t.running.Go(p.run)
	return true
}

// retire removes a peer if nothing waits for it, and reports whether it did.
func (t *Transport) retire(p *peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !p.queue.CloseIfEmpty() {
		return false
	}
	delete(t.peers, p.addr)
	return true
}

// Reach ends the pause after a failed attempt to connect to addr. The caller knows that a node
// listens there. The next envelope opens a connection at once. Reach never blocks.
func (t *Transport) Reach(addr string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[addr]; p != nil {
		p.pace.again.Store(true)
	}
}

// Redial closes the connection to addr. The next envelope opens a new one, which resolves the name
// in addr again. The queue remains, but messages in the old connection may be lost. Redial also
// ends a pause, like Reach, and never blocks.
func (t *Transport) Redial(addr string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[addr]; p != nil {
		select {
		case p.redial <- struct{}{}:
		default: // the peer has not processed the previous signal yet
		}
	}
}
