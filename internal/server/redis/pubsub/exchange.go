package pubsub

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// repeatEvery is the time after which a node repeats an update, or sends a heartbeat while it has subscribers.
	repeatEvery = time.Second
	// copyLifetime is how long the subscribers of a silent peer still count. Published messages wait as long for a connection.
	copyLifetime = 5 * time.Second
	// maxWait limits how long a client waits until the peers know of its subscription.
	maxWait = 500 * time.Millisecond
)

// exchange sends the counts of this node to its peers, and keeps copies of theirs.
type exchange struct {
	census  census
	own     counts
	changes uint64 // of own so far
	number  uint64 // of the latest update to any peer
	links   map[id.Node]*link
	copies  map[id.Node]*peerCopy
	waiters []waiter      // the oldest first
	stepped time.Duration // Mono of the latest step
}

// peerCopy has the counts of a peer.
type peerCopy struct {
	start   uint64 // of its process
	number  uint64 // of its latest update
	counts  counts
	expires time.Duration // Mono
}

// waiter is a client that waits until the peers have some number of changes.
type waiter struct {
	changes  uint64
	deadline time.Duration // Mono
	done     func()
}

// effects has what the caller of a step must do.
type effects struct {
	updates  map[id.Node]*core.Subscribers // to send
	released []func()                      // to call
	nextStep time.Duration                 // Mono; core.Never: only after an input
}

func newExchange() *exchange {
	return &exchange{census: newCensus(), own: counts{}, links: map[id.Node]*link{}, copies: map[id.Node]*peerCopy{}}
}

// add changes the number of this node's subscribers of a topic.
func (x *exchange) add(t topic, difference int) {
	x.census.set(x.own, t, x.own[t]+difference)
	x.changes++
	for _, l := range x.links {
		l.noteChange(t)
	}
}

// setPeers replaces the peers. The subscribers of a peer that has stopped or was removed no longer count.
func (x *exchange) setPeers(peers []core.RedisPeer) {
	former := x.links
	x.links = make(map[id.Node]*link, len(peers))
	for _, p := range peers {
		l := former[p.ID]
		if l == nil {
			l = new(link)
		}
		l.peer = p
		x.links[p.ID] = l
		delete(former, p.ID)
	}
	for peer := range former {
		x.dropCopy(peer)
	}
}

func (x *exchange) dropCopy(peer id.Node) {
	if c := x.copies[peer]; c != nil {
		x.census.clear(c.counts)
		delete(x.copies, peer)
	}
}

// handleUpdate applies an update from a peer's process, and returns the answer.
func (x *exchange) handleUpdate(now time.Duration, from id.Node, start uint64, m *core.Subscribers) *core.SubscribersReply {
	if l := x.links[from]; l != nil && l.start != start {
		// A new process has no copy. It must not count too few subscribers until the next heartbeat.
		l.start = start
		l.repeatAt = now
	}
	if c := x.copies[from]; c != nil && c.start != start {
		x.dropCopy(from)
	}
	c := x.copies[from]
	switch {
	case c != nil && m.Number <= c.number:
		return &core.SubscribersReply{Number: m.Number} // a repetition, or a later update has overtaken it
	case m.Replaces:
		x.dropCopy(from)
		c = &peerCopy{start: start, counts: counts{}}
		x.copies[from] = c
	case c == nil || c.number != m.After:
		return &core.SubscribersReply{Number: m.Number, Lost: true}
	}
	c.number = m.Number
	c.expires = now + copyLifetime
	for _, one := range m.Counts {
		t := topic{Channel, one.Name}
		if one.IsPattern {
			t.kind = Pattern
		}
		if c.counts[t] > 0 || !x.census.isOverfull() {
			x.census.set(c.counts, t, one.Count)
		}
	}
	return &core.SubscribersReply{Number: m.Number}
}

// handleReply takes a peer's answer to an update.
func (x *exchange) handleReply(now time.Duration, from id.Node, m *core.SubscribersReply) {
	if l := x.links[from]; l != nil {
		l.handleReply(now, m, x.own)
	}
}

// await makes a step release done when the peers have the changes so far. It returns false instead if they already have them.
func (x *exchange) await(now time.Duration, done func()) bool {
	if x.knownChanges() == x.changes {
		return false
	}
	x.waiters = append(x.waiters, waiter{x.changes, now + maxWait, done})
	return true
}

// knownChanges returns how many changes all awaited peers have.
func (x *exchange) knownChanges() uint64 {
	known := x.changes
	for _, l := range x.links {
		if l.isAwaited() {
			known = min(known, l.knownChanges)
		}
	}
	return known
}

// step does what is due. It must follow each input.
func (x *exchange) step(now time.Duration) effects {
	out := effects{updates: map[id.Node]*core.Subscribers{}, nextStep: core.Never}
	x.expireCopies(now, &out)
	for peer, l := range x.links {
		if l.dueAt(x.own) <= now {
			x.number++
			out.updates[peer] = l.update(now, x.number, x.own, x.changes)
		}
		out.nextStep = min(out.nextStep, l.dueAt(x.own))
	}
	x.releaseWaiters(now, &out)
	return out
}

func (x *exchange) expireCopies(now time.Duration, out *effects) {
	// While there are copies, steps follow each other within repeatEvery. After a longer gap this process was paused, so the
	// silence of its peers means nothing.
	wasPaused := now-x.stepped > 2*repeatEvery
	x.stepped = now
	for peer, c := range x.copies {
		if wasPaused {
			c.expires = now + copyLifetime
		}
		if c.expires <= now {
			x.dropCopy(peer)
			continue
		}
		out.nextStep = min(out.nextStep, c.expires, now+repeatEvery)
	}
}

func (x *exchange) releaseWaiters(now time.Duration, out *effects) {
	if len(x.waiters) > 0 && x.waiters[0].deadline <= now {
		// Only this client has waited so long. Later ones do not wait for the same peers.
		for _, l := range x.links {
			if l.isAwaited() && l.knownChanges < x.waiters[0].changes {
				l.late = true
			}
		}
	}
	known := x.knownChanges()
	for len(x.waiters) > 0 && x.waiters[0].changes <= known {
		out.released = append(out.released, x.waiters[0].done)
		x.waiters[0] = waiter{} // releases its connection
		x.waiters = x.waiters[1:]
	}
	if len(x.waiters) > 0 {
		out.nextStep = min(out.nextStep, x.waiters[0].deadline)
	}
}
