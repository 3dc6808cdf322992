package guarded

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// longAgo is a limit that is over on every clock, so the receiver answers at once and executes nothing.
const longAgo time.Duration = 1

// contact is what a shard knows of a peer from its answers. It pings a peer that has not answered in time, or whose clock
// it needs. The answer to a ping waits for no disk, so a peer that answers nothing meanwhile is cut off or stands still.
// The shard learns this seconds before the failure detector does.
type contact struct {
	ticket // of the ping
	m      *Machine
	node   id.Node
	key    kvstore.GuardedKey // for pings

	silent     bool          // it has missed a ping, and has not answered since
	heard      bool          // it has answered something since the latest ping was sent
	avoided    time.Duration // Mono until which requests ask other nodes first
	graceUntil time.Duration // Mono until which it may answer the ping while the nodes handle large values
	late       bool          // a read has waited for it in vain, and it has not answered since
	shards     int           // of its latest process that has answered a ReadMany; 0: not known
	full       bool          // its latest answer about its disk says that it has no space

	// clock limits forwarded writes, and voterClock short rounds. A vote waits for the disk, so it can show much too early a time.
	// That only makes a short round fall back, but a forwarded write would fail.
	clock, voterClock peerClock
	waiting           []*request // for clock
}

// peerClock is a reading of the clock of a peer's process.
type peerClock struct {
	remoteclock.Reading
	start uint64
}

// read takes the clock in an answer of the process start.
func (c *peerClock) read(now core.Now, start uint64, clock time.Duration) {
	reading := remoteclock.Reading{At: now.Mono, Remote: clock}
	if start == c.start {
		reading = c.Or(reading)
	}
	*c = peerClock{reading, start}
}

// contact returns the contact of a peer.
func (m *Machine) contact(n id.Node) *contact {
	c := m.contacts[n]
	if c == nil {
		c = &contact{m: m, node: n, clock: peerClock{Reading: remoteclock.Reading{At: -2 * remoteclock.MaxAge}}}
		m.contacts[n] = c
	}
	return c
}

// updateContacts forgets the nodes that are no members, and the silence and the clock of those that have started again.
func (m *Machine) updateContacts(before *core.View) {
	for n, c := range m.contacts {
		old, _ := before.Peer(n)
		if peer, member := m.view.Peer(n); !member && c.id == 0 {
			delete(m.contacts, n)
		} else if peer.Start != old.Start {
			c.silent = false
			c.voterClock = peerClock{}
		}
	}
}

// isSilent reports whether a node has missed a ping, and has not answered since.
func (m *Machine) isSilent(n id.Node) bool { return m.contacts[n] != nil && m.contacts[n].silent }

func (c *contact) awaitsPing() bool { return c.id != 0 }

// knowsClock reports whether the peer's clock was read lately.
func (c *contact) knowsClock(now core.Now) bool { return now.Mono-c.clock.At <= remoteclock.MaxAge }

// ping sends a read whose time is over, unless one is under way.
func (c *contact) ping(now core.Now, key kvstore.GuardedKey, out *core.Out) {
	m := c.m
	peer, member := m.view.Peer(c.node)
	l := m.view.ReadLayout()
	if c.id != 0 || !member || l == nil {
		return
	}
	c.key = key
	c.heard = false
	c.graceUntil = now.Mono + busyPingFactor*m.config.PeerTimeout
	m.start(c)
	m.send(c.id, c.node, l.At(key.Position()), now.Mono+id.MaxMessageAge, &core.Propose{Key: key, BeginBy: longAgo}, out)
	m.wakeAt(&c.ticket, now.Mono+m.config.PeerTimeout+2*peer.Trip)
}

// hear handles any answer of the peer.
func (c *contact) hear(now core.Now, e *core.Envelope) {
	c.silent = false
	c.heard = true
	c.late = false
	switch a := e.Msg.(type) {
	case *core.Proposed:
		c.hearProposer(now, a)
	case *core.Prepared:
		c.full = a.Full || c.full && !a.Granted
		c.voterClock.read(now, a.Start, a.Clock)
	case *core.Accepted:
		c.voterClock.read(now, a.Start, a.Clock)
	case *core.Scanned: // catch-up keeps the reading fresh while no client writes
		c.voterClock.read(now, a.Start, a.Clock)
	case *core.Refused:
		c.full = c.full || a.Why == core.RefusedStorageFull
	}
}

// hearProposer reads the peer's clock.
func (c *contact) hearProposer(now core.Now, a *core.Proposed) {
	c.clock.read(now, a.Start, a.Clock)
	if a.Code != contract.CodeTimeout {
		c.avoided = 0
	}
}

// deliver passes on the requests that have waited for the clock.
func (c *contact) deliver(now core.Now, _ *core.Envelope, out *core.Out) {
	for _, r := range c.endPing() {
		if c.knowsClock(now) {
			r.forward(now, c, out)
		} else {
			r.askNext(now, out)
		}
	}
}

// endPing ends the ping, and returns the requests that still wait for it, each once.
func (c *contact) endPing() (waiting []*request) {
	c.m.end(&c.ticket)
	for _, r := range c.waiting {
		if r.id != 0 && r.needsClock == c {
			r.needsClock, waiting = nil, append(waiting, r)
		}
	}
	c.waiting = nil
	return waiting
}

// sendFailed lets the waiting requests go on. The next ping follows when this one has timed out.
func (c *contact) sendFailed(now core.Now, _ *core.Envelope, out *core.Out) {
	due := c.due
	c.graceUntil = 0
	waiting := c.endPing()
	c.m.start(c)
	c.m.wakeAt(&c.ticket, due)
	c.avoided = now.Mono + avoidFor
	for _, r := range waiting {
		r.askNext(now, out)
	}
}

// wake lets the requests and rounds go on without the peer. It pings again until the peer answers or is dead.
func (c *contact) wake(now core.Now, out *core.Out) {
	if now.Mono < min(c.graceUntil, c.m.busyUntil) {
		// All owners copy and store a large value at the same time, which can stall each of them on a loaded machine. If they
		// counted as silent, the requests for all keys would fail for lack of a majority.
		c.m.wakeAt(&c.ticket, c.graceUntil)
		return
	}
	m, waiting := c.m, c.endPing()
	peer, member := m.view.Peer(c.node)
	running := member && peer.Status != core.Dead
	// Under overload the answer to a ping waits behind others. If the peer counted as silent then, requests would fail for
	// lack of a majority, although all owners work.
	onlyLate := running && c.heard
	wasSilent := c.silent
	c.silent = running && !onlyLate
	if running {
		c.ping(now, c.key, out)
	}
	for _, r := range waiting {
		r.askNext(now, out)
	}
	if onlyLate {
		return
	}
	if c.silent && !wasSilent {
		m.endPatience(now, c.node)
	}
	for _, key := range slices.Sorted(maps.Keys(m.rounds)) {
		if r := m.rounds[key]; r.step != pausing && r.find(c.node) != nil && r.find(c.node).answer == awaited {
			r.note(c.node, unreachable)
			r.settle(now, out)
		}
	}
}
