package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The transfer of a large value takes far longer than a node waits for a peer, and a node that asks for a key does not know its size.
// So the peer first sends a Postponed, which overtakes the value. The node then waits for the transfer, and pings the peer meanwhile,
// so that it notices a failure as soon as with a small value.

// While a shard handles large values and for busyFor afterwards, a peer has busyPingFactor times as long to answer a ping.
const (
	busyFor        = 2 * time.Second
	busyPingFactor = 3
)

// postponable is a task that can wait longer for a peer's answer.
type postponable interface {
	postpone(now core.Now, from id.Node, bytes int, out *core.Out)
}

// isLarge reports whether a value or a state of so many bytes is large.
func isLarge(bytes int) bool { return bytes > clientop.SmallGuardedBytes }

// noteBusy notes that this node and its peers handle a large value.
func (m *Machine) noteBusy(now core.Now) { m.busyUntil = now.Mono + busyFor }

// bytesIn returns the size of the values and states in an answer.
func bytesIn(answer core.Message) (bytes int) {
	switch a := answer.(type) {
	case *core.Proposed:
		return len(a.Value.Data)
	case *core.Prepared:
		return len(a.State)
	case *core.Scanned:
		for i := range a.States {
			bytes += len(a.States[i].State)
		}
	}
	return bytes
}

// announce tells the sender of a request that the answer waits for the transfer of so many bytes, if that is large.
func (m *Machine) announce(now core.Now, e *core.Envelope, bytes int, out *core.Out) {
	if isLarge(bytes) && e.From != m.config.Self {
		m.reply(now, e, &core.Postponed{Bytes: min(bytes, core.MaxGuardedStateBytes)}, 0, out)
	}
}

// transfer is a request's wait for a proposer that handles a large value. It is zero if the request does not wait for one.
type transfer struct {
	until time.Duration // Mono
	start uint64        // of the proposer's process; 0: it is not known
}

// awaitTransfer lets the request wait for the node that it has asked last until a Mono, unless that node fails.
func (r *request) awaitTransfer(now core.Now, c *contact, until time.Duration) {
	r.m.noteBusy(now)
	r.transfer = transfer{until: max(r.transfer.until, until), start: c.clock.start}
	r.m.wakeAt(&r.ticket, min(now.Mono+minPatience, r.transfer.until, r.Deadline))
}

func (r *request) postpone(now core.Now, from id.Node, bytes int, _ *core.Out) {
	if r.awaits(from) {
		// If the request went on to another node, the two proposers would outbid each other, and each try would send the value again.
		r.awaitTransfer(now, r.m.contact(from), now.Mono+r.patience(now, from)+peercall.Transfer(bytes, 0))
	}
}

// keepsWaiting reports whether the request still waits for a transfer, and then pings its proposer.
func (r *request) keepsWaiting(now core.Now, out *core.Out) bool {
	if now.Mono >= r.transfer.until || len(r.asked) == 0 {
		return false
	}
	c := r.m.contact(r.asked[len(r.asked)-1])
	hasRestarted := r.transfer.start != 0 && r.transfer.start != c.clock.start
	if hasRestarted || !r.m.isAlive(c.node) {
		return false
	}
	c.ping(now, r.key, out)
	r.awaitTransfer(now, c, r.transfer.until)
	return true
}

// awaitAnswers sets the timer for the answers to the present question, for which so many bytes are sent or stored.
func (r *rounds) awaitAnswers(now core.Now, bytes, tries int, out *core.Out) {
	m := r.m
	if !isLarge(bytes) {
		m.wakeAt(&r.ticket, now.Mono+m.timeFor(&r.poll, bytes, tries))
		return
	}
	m.noteBusy(now)
	r.transferBytes = bytes
	r.transferUntil = max(r.transferUntil, now.Mono+m.timeFor(&r.poll, bytes, tries))
	m.wakeAt(&r.ticket, now.Mono+m.config.PeerTimeout)
	for _, p := range slices.Concat(r.running, r.waiting) {
		r.noteTransfer(now, p, out)
	}
}

// noteTransfer gives a proposal the time that the present question needs, if that has a large value.
func (r *rounds) noteTransfer(now core.Now, p *proposal, out *core.Out) {
	switch {
	case now.Mono >= r.transferUntil:
	case p.from != nil:
		r.m.announce(now, p.from, r.transferBytes, out)
	case p.isBackground():
		// On a slow link, an owner could otherwise never catch up with a large value.
		p.deadline = max(p.deadline, p.arrived+peercall.Wait(r.transferBytes, 0))
	}
}

func (r *rounds) postpone(now core.Now, from id.Node, bytes int, out *core.Out) {
	if v := r.find(from); v != nil && v.answer == awaited && r.step != pausing {
		r.awaitAnswers(now, bytes, r.tries, out)
	}
}

// awaitsTransfer reports whether a round needs answers that a large value delays.
func (r *rounds) awaitsTransfer(now core.Now) bool {
	return now.Mono < r.transferUntil && r.has(awaited) && !r.hasWon()
}

func (p *page) postpone(now core.Now, from id.Node, bytes int, _ *core.Out) {
	if v := p.find(from); v != nil && v.answer == awaited {
		p.m.wakeAt(&p.ticket, max(p.due, now.Mono+p.m.timeFor(&p.poll, bytes, 0)))
	}
}

func (l *listing) postpone(now core.Now, from id.Node, bytes int, out *core.Out) {
	if !l.awaitsRest && l.reads == 0 {
		l.page.postpone(now, from, bytes, out)
		l.m.wakeAt(&l.ticket, min(l.due, l.request.Deadline))
	}
}

func (r *ownRequest) postpone(now core.Now, from id.Node, bytes int, _ *core.Out) {
	if from == r.nodes[0] && r.message.Step == nil { // a list reads the value
		r.deadline = max(r.deadline, now.Mono+peercall.Wait(bytes, 0))
		r.m.wakeAt(&r.ticket, r.deadline)
	}
}
