package transport

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

const (
	// maxTransfers limits the large messages that are sent to one peer at the same time.
	// Every second part belongs to the message with the smallest rest, so that a message of
	// 1 MiB overtakes one of 100 MiB. The parts between them belong to the oldest message,
	// so that it also completes.
	maxTransfers = 8

	// perMiB is the additional time for each MiB of a large message, beyond the deadline of
	// its envelope. The node that sets the deadline does not know the size. The total must
	// be less than Silence, which is the limit for time that no deadline covers.
	perMiB = 4 * time.Second

	// maxUnanswered limits the parts without an answer. leastUnanswered is the number that
	// is always allowed. See window.
	maxUnanswered   = 16
	leastUnanswered = 4

	// queueing is the additional time of an answer, compared with the fastest one, above
	// which fewer parts are sent at the same time.
	queueing = 100 * time.Millisecond

	// checkInterval is the pause between two checks for large messages without progress.
	checkInterval = time.Second
)

// splitter splits the large messages to one peer into parts. Only the goroutine of the peer
// uses it.
type splitter struct {
	transfers []*transfer // oldest first
	oldest    bool        // the next part belongs to the oldest message
	message   uint64      // number of the latest message
	window    window
	progress  time.Time // when a part was last sent or answered
	timer     *time.Timer
}

// transfer is a large envelope that is being sent.
type transfer struct {
	envelope   core.Envelope
	size       int           // its size in the queue
	message    uint64        // number of the message
	data       []byte        // encoded message; nil before the first part
	sent       int           // number of bytes of data that were sent; if all were, the peer may process the message
	unanswered int           // number of parts without an answer
	until      time.Duration // when the message is cancelled, on the clock Mono
	cancelled  bool          // the message was cancelled, and the peer must be told
}

// allSent reports whether all parts of l were sent.
func (l *transfer) allSent() bool { return l.data != nil && l.sent == len(l.data) }

// left returns the approximate number of bytes of l that must still be sent.
func (l *transfer) left() int { return l.size - l.sent }

// next returns the next part of about size bytes. It includes a short rest.
func (l *transfer) next(size int) []byte {
	rest := l.data[l.sent:]
	if len(rest) <= size+size/4 {
		return rest
	}
	return rest[:size]
}

// encode encodes the message.
func (l *transfer) encode(now time.Duration) {
	latest := now + id.MaxMessageAge
	l.until = min(min(l.until, latest)+min(time.Duration(l.size)*perMiB>>20, Silence), latest)
	e := l.envelope
	e.Deadline = l.until
	var enc wire.Encoder
	l.data = enc.Encode(now, []core.Envelope{e}, func(size int) []byte { return make([]byte, size) })
}

// late returns a channel that receives when checkProgress should be called.
func (c *splitter) late() <-chan time.Time {
	if c.timer == nil {
		return nil
	}
	return c.timer.C
}

// stop stops the timer of late.
func (c *splitter) stop() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

// checkProgress cancels expired messages, and closes a connection without progress. For large
// messages this matters, and not the time for the whole message.
func (p *peer) checkProgress() {
	c := &p.splitter
	c.stop()
	if len(c.window.sent) > 0 && time.Since(c.progress) > Silence {
		p.disconnect()
	}
	if len(c.transfers) > 0 {
		c.timer = time.NewTimer(checkInterval)
		p.flush()
	}
}

// sendLarge sends the next part of a large message, if there is one and few parts are
// unanswered. It reports whether there may be more to send at once.
func (p *peer) sendLarge() (more bool) {
	if p.conn == nil {
		return true // the next round of flush connects again
	}
	now := p.t.options.Mono()
	p.expire(now)
	p.begin(now)
	c := &p.splitter
	next := c.next()
	if next == nil || !c.window.open() {
		return false
	}
	c.oldest = !c.oldest
	if c.timer == nil {
		c.timer = time.NewTimer(checkInterval)
	}
	p.sendPart(now, next)
	return true
}

// next returns the message that the next part belongs to, or nil if all parts were sent.
func (c *splitter) next() (next *transfer) {
	for _, l := range c.transfers {
		switch {
		case l.allSent():
		case next == nil || l.left() < next.left():
			next = l
		}
		if next != nil && c.oldest {
			return next
		}
	}
	return next
}

// begin starts to send large envelopes from the queue.
func (p *peer) begin(now time.Duration) {
	c := &p.splitter
	for len(c.transfers) < maxTransfers {
		e, size, ok := p.queue.TakeLarge()
		if !ok {
			return
		}
		switch {
		case e.Deadline <= now:
			p.expired(e)
		case !p.reaches(e):
		case slices.ContainsFunc(c.transfers, func(l *transfer) bool { return !l.allSent() && !l.cancelled && repeats(&l.envelope, &e) }):
		default:
			c.message++
			c.transfers = append(c.transfers, &transfer{envelope: e, size: size, message: c.message, until: e.Deadline})
			continue
		}
		p.queue.Release(size)
	}
}

// repeats reports whether b has the same content as a, which is being sent. Coordinators
// repeat a request after a fraction of a second. If each repetition sent a large set again,
// none of them would arrive in time.
func repeats(a, b *core.Envelope) bool {
	if a.Req.Machine() != core.MachineCoordinator || a.Req != b.Req || a.Start != b.Start || a.Reply != b.Reply || a.To != b.To {
		return false
	}
	switch b := b.Msg.(type) {
	case *core.ReadReply: // each reply is different, because the key may have changed
		_, ok := a.Msg.(*core.ReadReply)
		return ok
	case *core.Apply:
		a, ok := a.Msg.(*core.Apply)
		if ok && a.Summary != nil && b.Summary != nil { // a write has one summary
			return true
		}
		return ok && len(a.Set.Versions) > 0 && len(a.Set.Versions) == len(b.Set.Versions) && &a.Set.Versions[0] == &b.Set.Versions[0]
	}
	return false
}

// sendPart sends the next part of l, or tells the peer that l was cancelled.
func (p *peer) sendPart(now time.Duration, l *transfer) {
	c := &p.splitter
	part := wire.Part{From: l.envelope.From, Message: l.message}
	if l.cancelled {
		p.drop(l)
	} else {
		if l.data == nil {
			l.encode(now)
		}
		part.Size, part.Offset = len(l.data), l.sent
		part.Data = l.next(p.conn.partBytes)
		l.sent += len(part.Data)
		l.unanswered++
	}
	c.progress = time.Now()
	c.window.sent = append(c.window.sent, c.progress)
	p.message = Message{Now: now, Part: &part, peer: p}
	err := p.conn.link.Send(&p.message)
	if !p.message.begun {
		l.sent = part.Offset
	}
	if err != nil || !p.message.begun {
		p.disconnectAfter(err)
	}
}

// answered processes the answer to a part.
func (p *peer) answered(a wire.PartAnswer) {
	c := &p.splitter
	c.progress = time.Now()
	c.window.answered(c.progress)
	i := slices.IndexFunc(c.transfers, func(l *transfer) bool { return l.message == a.Message })
	if i < 0 {
		return // the message was cancelled
	}
	l := c.transfers[i]
	if a.Refused {
		p.drop(l)
		if !l.cancelled {
			p.fail(l.envelope)
		}
	} else if l.unanswered--; l.allSent() && l.unanswered == 0 {
		p.drop(l)
	}
}

// drop removes a message from the list.
func (p *peer) drop(l *transfer) {
	c := &p.splitter
	if i := slices.Index(c.transfers, l); i >= 0 {
		c.transfers = slices.Delete(c.transfers, i, i+1)
		p.queue.Release(l.size)
	}
}

// abortTransfers ends the large messages of a connection that has ended. Those that were not sent
// completely were certainly not processed, so they are returned to their senders.
func (p *peer) abortTransfers() {
	c := &p.splitter
	transfers := c.transfers
	c.transfers, c.window = nil, window{}
	for _, l := range transfers {
		p.queue.Release(l.size)
		if !l.allSent() && !l.cancelled {
			p.fail(l.envelope)
		}
	}
}

// expire cancels messages whose time has passed.
func (p *peer) expire(now time.Duration) {
	for _, l := range slices.Clone(p.splitter.transfers) {
		if l.until > now || l.cancelled {
			continue
		}
		allSent := l.allSent()
		if l.cancelled = l.sent > 0 && !allSent; !l.cancelled {
			p.drop(l)
		}
		if !allSent {
			p.expired(l.envelope)
		}
	}
}
