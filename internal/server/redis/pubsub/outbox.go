package pubsub

import (
	"slices"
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

// outbox has the messages that this process has not sent to its peers yet.
type outbox struct {
	waiting []core.Publication
	bytes   int           // of waiting
	sent    uint64        // the number of earlier messages
	sentAt  time.Duration // Mono at which the last of them was taken
}

func (o *outbox) isFull() bool { return o.bytes >= maxOutboxBytes }

// add adds a message of at most core.MaxPublishedBytes.
func (o *outbox) add(m core.Publication) {
	o.waiting = append(o.waiting, m)
	o.bytes += m.Size()
}

// take returns the next messages, and the pause that must follow them. Without messages it returns an announcement.
func (o *outbox) take(now time.Duration) (next *core.Published, pause time.Duration) {
	n, size := 0, 0
	for n < len(o.waiting) && size+o.waiting[n].Size() <= core.MaxPublishedBytes {
		size += o.waiting[n].Size()
		n++
	}
	next = &core.Published{Before: o.sent, Quiet: now - o.sentAt}
	if n > 0 {
		next.Messages = slices.Clone(o.waiting[:n])
		clear(o.waiting[:n])
		o.waiting = o.waiting[n:]
		o.bytes -= size
		o.sent += uint64(n)
		o.sentAt = now
	}
	return next, max(leastPause, time.Duration(size)*time.Second/BytesPerSecond)
}
