package pubsub

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Published messages share the connections between nodes with replication and gossip, and nothing acknowledges them. Without these
// limits one pipeline could fill the queues of the transport.
const (
	// BytesPerSecond limits the messages that a node sends to each peer.
	BytesPerSecond = 16 << 20
	// leastPause is the least time between two envelopes. Messages that are published meanwhile share the next one.
	leastPause = time.Millisecond
	// maxOutboxBytes is the size from which the outbox is full.
	maxOutboxBytes = BytesPerSecond

	// announceEvery is the time after which a process that has published anything repeats its latest number.
	announceEvery = time.Second
)

// PartBytes is the most data of one message in an envelope. With the longest channel it stays below core.MaxPublishedBytes.
const PartBytes = 240 << 10

// outbox has the messages that this process has not sent to its peers yet.
type outbox struct {
	waiting []core.Publication
	bytes   int           // of waiting
	offset  int           // the bytes of the first waiting message that were sent as parts
	sent    uint64        // the number of earlier messages and parts
	sentAt  time.Duration // Mono at which the last of them was taken
}

func (o *outbox) isFull() bool { return o.bytes >= maxOutboxBytes }

func (o *outbox) add(m core.Publication) {
	o.waiting = append(o.waiting, m)
	o.bytes += m.Size()
}

// take returns the next messages, and the pause that must follow them. Without messages it returns an announcement.
func (o *outbox) take(now time.Duration) (next *core.Published, pause time.Duration) {
	next = &core.Published{Before: o.sent, Quiet: now - o.sentAt}
	switch {
	case len(o.waiting) == 0:
		return next, leastPause
	case needsParts(o.waiting[0]):
		o.takePart(next)
	default:
		o.takeWhole(next)
	}
	o.sent += uint64(len(next.Messages))
	o.sentAt = now
	return next, max(leastPause, time.Duration(next.Size())*time.Second/BytesPerSecond)
}

func needsParts(m core.Publication) bool { return len(m.Data) > PartBytes }

// takePart moves the next part of the first message into an envelope.
func (o *outbox) takePart(next *core.Published) {
	first := o.waiting[0]
	end := min(o.offset+PartBytes, len(first.Data))
	next.Messages = []core.Publication{{Channel: first.Channel, Data: first.Data[o.offset:end]}}
	next.Offset = o.offset
	next.More = end < len(first.Data)
	o.offset = end
	if !next.More {
		o.removeFirst()
	}
}

// takeWhole moves as many messages into an envelope as fit.
func (o *outbox) takeWhole(next *core.Published) {
	size := 0
	for len(o.waiting) > 0 {
		first := o.waiting[0]
		size += first.Size()
		if needsParts(first) || size > core.MaxPublishedBytes {
			return
		}
		next.Messages = append(next.Messages, first)
		o.removeFirst()
	}
}

func (o *outbox) removeFirst() {
	o.bytes -= o.waiting[0].Size()
	o.waiting[0] = core.Publication{} // releases its data
	o.waiting = o.waiting[1:]
	o.offset = 0
}
