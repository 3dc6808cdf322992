package client

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Watches and reads that wait have their own connection to each node, their own throttle and their own retry budget. So their
// number, their events and their failures do not delay other requests.

// watchWait is for how long a node may delay the reply to a watch: 5 s without a change, and the time to give up one owner. If
// it needs longer, another node may be closer to the owners that answer.
const watchWait = 8 * time.Second

// waits returns for how long a node may delay the reply to a request on purpose.
func (r *request) waits() time.Duration {
	switch {
	case r.Op == clientop.OpWatch:
		return watchWait
	case r.Wait != nil:
		return r.Wait.For
	}
	return 0
}

// isWaiter reports whether the request is a watch or a read that waits.
func (r *request) isWaiter() bool { return r.waits() > 0 }

// pendingSize returns what the request counts towards maxPendingBytes. The node limits the waiters.
func (r *request) pendingSize() int {
	if r.isWaiter() {
		return 0
	}
	return r.size()
}

// allLinks returns the links for ordinary requests, and that for waiters.
func (n *node) allLinks() []*link { return append(slices.Clip(n.links), n.waitLink) }

func (n *node) throttleFor(r *request) *throttle {
	if r.isWaiter() {
		return &n.waitThrottle
	}
	return &n.throttle
}

func (c *Client) budgetFor(r *request) *budget {
	if r.isWaiter() {
		return &c.waitBudget
	}
	return &c.budget
}

// putWaiter queues the attempt of a waiter.
func (n *node) putWaiter(a *attempt) error {
	err := n.waitLink.put(a)
	if err == nil {
		a.request.waiting = append(a.request.waiting, a)
	}
	return err
}

// abandon ends the attempts of a request whose caller has returned. Queued ones are not sent, and nodes stop waiting.
func (r *request) abandon() {
	r.abandoned.Store(true)
	for _, a := range r.waiting {
		a.node.waitLink.cancel(a)
	}
}

// cancel asks the node to answer an attempt at once, if it was sent and has no answer.
func (l *link) cancel(a *attempt) {
	l.mu.Lock()
	pending, sender := l.pending[a.id] == a, l.sender
	if pending {
		l.cancelled = append(l.cancelled, a.id)
	}
	l.mu.Unlock()
	if pending {
		sender.Flush()
	}
}

// takeCancelled returns the IDs that the next message cancels.
func (l *link) takeCancelled() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids := l.cancelled[:min(len(l.cancelled), maxRequests)]
	l.cancelled = l.cancelled[len(ids):]
	return ids
}
