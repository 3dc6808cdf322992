package pubsub

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// maxPendingBytes limits the changes that wait for a slow peer. All subscriptions of a node can end, and be replaced, within it.
const maxPendingBytes = 2 * maxIndexBytes

// link keeps one peer's copy of this node's counts up to date. It sends one update at a time, and repeats it until the peer answers.
//
// A link begins disconnected, and then only sends probes. A probe is an update that continues no copy, so the peer answers that its
// copy is lost. That answer connects the link, which then sends all counts.
type link struct {
	peer      core.RedisPeer
	start     uint64 // of the peer's process, as its latest update has shown; 0: not known
	connected bool

	pending      map[topic]bool // whose counts have changed since they were sent; empty unless connected
	pendingBytes int
	replaces     bool   // the next update replaces the peer's copy
	applied      uint64 // the number of the latest update that the peer has applied

	sent        *core.Subscribers // the update that is not answered yet, or nil
	sentAt      time.Duration     // Mono of its first sending
	sentChanges uint64            // the value of knownChanges when the peer has applied it
	repeatAt    time.Duration     // Mono at which an update or a heartbeat is due

	knownChanges uint64 // the peer has this many of exchange.changes
	late         bool   // a client has waited for the peer in vain, and the peer has not been quick since
}

// isAwaited reports whether clients wait until the peer knows of their subscriptions. They do not wait for other datacentres: a client
// there could hardly learn of the subscription sooner than its node does.
func (l *link) isAwaited() bool { return l.peer.Near && l.peer.Responsive && !l.late }

// noteChange queues a topic whose count has changed.
func (l *link) noteChange(t topic) {
	if !l.connected || l.pending[t] {
		return
	}
	if l.pending == nil {
		l.pending = map[topic]bool{}
	}
	l.pending[t] = true
	l.pendingBytes += t.size()
	if l.pendingBytes > maxPendingBytes {
		l.disconnect()
	}
}

func (l *link) disconnect() { *l = link{peer: l.peer, start: l.start, late: l.late} }

// dueAt returns when the link must send something, or core.Never.
func (l *link) dueAt(own counts) time.Duration {
	switch {
	case !l.connected && !l.peer.Responsive && len(own) == 0:
		return core.Never // if the peer has an old copy, that expires
	case !l.connected || l.sent != nil:
		return l.repeatAt
	case l.replaces || len(l.pending) > 0:
		return 0
	case len(own) > 0 || l.late:
		return l.repeatAt // a heartbeat keeps the copy, and shows whether the peer is quick again
	}
	return core.Never
}

// update returns what the link sends when it is due. A new update gets the given number. own has this many changes.
func (l *link) update(now time.Duration, number uint64, own counts, changes uint64) *core.Subscribers {
	if l.connected && l.sent != nil && now-l.sentAt >= copyLifetime {
		l.disconnect() // the peer has probably dropped its copy, and a probe is cheaper to repeat
	}
	l.repeatAt = now + repeatEvery
	if l.sent != nil {
		return l.sent
	}
	l.sent = &core.Subscribers{Number: number, After: l.applied, Replaces: l.replaces, Counts: l.takePending(own)}
	l.sentAt = now
	l.replaces = false
	l.sentChanges = l.knownChanges
	if len(l.pending) == 0 {
		l.sentChanges = changes
	}
	return l.sent
}

// takePending returns the counts of as many pending topics as fit into an update.
func (l *link) takePending(own counts) (taken []core.SubscriberCount) {
	size := 0
	for t := range l.pending {
		c := core.SubscriberCount{Name: t.name, IsPattern: t.kind == Pattern, Count: own[t]}
		size += c.Size()
		if size > core.MaxSubscribersBytes {
			return taken
		}
		taken = append(taken, c)
		delete(l.pending, t)
		l.pendingBytes -= t.size()
	}
	l.pending = nil // a map keeps the memory of its largest size
	return taken
}

// handleReply takes the peer's answer to an update.
func (l *link) handleReply(now time.Duration, m *core.SubscribersReply, own counts) {
	if l.sent == nil || l.sent.Number != m.Number {
		return // it answers a repetition of an earlier update
	}
	if m.Lost {
		l.disconnect()
		l.connected = true
		l.replaces = true
		for t := range own {
			l.noteChange(t)
		}
		return
	}
	l.applied = m.Number
	l.knownChanges = l.sentChanges
	l.sent = nil
	if isQuick := now-l.sentAt < maxWait; isQuick && len(l.pending) == 0 {
		l.late = false
	}
}
