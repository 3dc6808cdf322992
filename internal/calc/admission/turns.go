package admission

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// turns has the requests of a shard by connection, and chooses the waiting one that begins next. Each connection begins one
// request in its turn, unless its window is full.
type turns[R Request] struct {
	lines   map[clientop.Connection]*line[R]
	order   []*line[R] // the lines with waiting requests; it is the first one's turn
	waiting int        // requests in all lines
	node    share.Requests

	useWindows bool
	usedSince  time.Duration // when useWindows has last become true
	widensAt   time.Duration // no full window widens before this time
	forgetAt   time.Duration // when idle lines are removed next
}

// lineOf returns the line of a connection. It creates a missing one.
func (t *turns[R]) lineOf(c clientop.Connection) *line[R] {
	n := t.lines[c]
	if n == nil {
		n = &line[R]{of: c, window: minWindow, shards: share.BaseShards}
		t.lines[c] = n
	}
	return n
}

// setWindows says whether the windows apply from now on.
func (t *turns[R]) setWindows(now time.Duration, yes bool) {
	if yes && !t.useWindows {
		t.usedSince = now
	}
	t.useWindows = yes
}

// isOpen reports whether the window of a line lets a further request begin.
func (t *turns[R]) isOpen(n *line[R]) bool { return !t.useWindows || !n.isFull() }

// isFirst reports whether it would be the turn of a new request.
func (t *turns[R]) isFirst(c clientop.Connection) bool {
	if slices.ContainsFunc(t.order, t.isOpen) {
		return false
	}
	n := t.lineOf(c)
	if t.useWindows {
		n.shards = max(n.shards, t.node.AddShards(uint64(c), 0)) // a batch reaches further shards while its first requests run
	}
	return t.isOpen(n)
}

// add lets a request wait.
func (t *turns[R]) add(r R) {
	n := t.lineOf(r.From())
	if len(n.waiting) == 0 {
		t.order = append(t.order, n)
	}
	n.waiting = append(n.waiting, r)
	t.waiting++
	if !t.isOpen(n) {
		t.widensAt = min(t.widensAt, n.widensAt())
	}
}

// next removes the request whose turn it is. ok is false if all lines with waiting requests have full windows.
func (t *turns[R]) next(now time.Duration) (r R, ok bool) {
	for i, n := range t.order {
		switch {
		case t.isOpen(n):
			return t.take(i), true
		case n.widensAt() <= now:
			n.window = n.weight(2 * n.running)
			return t.take(i), true
		}
		t.widensAt = min(t.widensAt, n.widensAt())
	}
	return r, false
}

// take removes the first request of the line at a place of the order. If the line has more, it moves to the end.
func (t *turns[R]) take(place int) R {
	n := t.order[place]
	copy(t.order[1:], t.order[:place]) // few lines stand before it, and thousands may follow
	t.order[0] = nil
	t.order = t.order[1:]

	r := n.waiting[0]
	clear(n.waiting[:1])
	n.waiting = n.waiting[1:]
	t.waiting--
	if len(n.waiting) > 0 {
		t.order = append(t.order, n)
	}
	return r
}

// began records a request that has begun, and returns its kind of traffic.
func (t *turns[R]) began(now time.Duration, c clientop.Connection) core.Traffic {
	n, entered := t.lineOf(c), 0
	if n.running == 0 {
		entered = 1
	}
	n.shards = t.node.AddShards(uint64(c), entered)
	return n.began(now)
}

// finished records a request that has ended, and returns its kind of traffic.
func (t *turns[R]) finished(now time.Duration, c clientop.Connection, took time.Duration) core.Traffic {
	n := t.lineOf(c)
	// A request from before the windows has waited for many others. Its time would raise the base, and justify a large window.
	beganInWindow := t.useWindows && now-took >= t.usedSince
	if beganInWindow && n.fillsWindow() { // otherwise the time says nothing about this window
		n.adapt(took)
	}
	n.running--
	if n.running == 0 {
		t.node.AddShards(uint64(c), -1)
	}
	n.movedAt = now
	n.hasEnded = true
	return n.traffic(now)
}

// removeIf removes some waiting requests.
func (t *turns[R]) removeIf(remove func(R) bool) {
	t.order = slices.DeleteFunc(t.order, func(n *line[R]) bool {
		before := len(n.waiting)
		n.waiting = slices.DeleteFunc(n.waiting, remove)
		t.waiting -= before - len(n.waiting)
		return len(n.waiting) == 0
	})
}

// busiest returns the busy connections that have at least half as many waiting requests as any other, or nil.
func (t *turns[R]) busiest() map[clientop.Connection]bool {
	longest := 0
	for _, n := range t.order {
		longest = max(longest, len(n.waiting))
	}
	if longest <= minWindow {
		return nil
	}
	found := map[clientop.Connection]bool{}
	for _, n := range t.order {
		if 2*len(n.waiting) >= longest {
			found[n.of] = true
		}
	}
	return found
}

// forgetIdle removes the lines of idle connections, if that is due. A shard does not learn when a connection ends.
func (t *turns[R]) forgetIdle(now time.Duration) {
	if now < t.forgetAt {
		return
	}
	t.forgetAt = now + remembered
	maps.DeleteFunc(t.lines, func(_ clientop.Connection, n *line[R]) bool {
		return n.running == 0 && len(n.waiting) == 0 && now-n.movedAt >= remembered
	})
}
