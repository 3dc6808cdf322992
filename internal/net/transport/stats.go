package transport

import (
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// Stats has counts since the start. Envelopes divided by messages is the average size of a
// batch.
type Stats struct {
	Sent     Traffic // passed to a connection
	Received Traffic // delivered to the handler
	Refused  uint64  // Send returned false
	Failed   uint64  // accepted and certainly not sent, except for those in Expired
	Expired  uint64  // the deadline passed in the queue
	Unknown  uint64  // received with a kind that only newer nodes know
	Invalid  uint64  // received messages that were malformed
}

// Traffic has the counts for one direction.
type Traffic struct {
	Envelopes uint64
	Messages  uint64 // batches, without hellos
	Bytes     uint64 // of the encoded messages, after compression
}

// counters has the counters for Stats. It is safe for concurrent use.
type counters struct {
	sent, received                             traffic
	refused, failed, expired, unknown, invalid atomic.Uint64
}

// traffic counts one direction.
type traffic struct{ envelopes, messages, bytes atomic.Uint64 }

func (t *traffic) add(envelopes, bytes int) {
	t.envelopes.Add(uint64(envelopes))
	t.messages.Add(1)
	t.bytes.Add(uint64(bytes))
}

func (t *traffic) load() Traffic {
	return Traffic{Envelopes: t.envelopes.Load(), Messages: t.messages.Load(), Bytes: t.bytes.Load()}
}

// countReceived counts a message of this size, and whether it was malformed.
func (c *counters) countReceived(r wire.Result, bytes int, err error) {
	c.received.add(r.Delivered, bytes)
	c.unknown.Add(uint64(r.Unknown))
	if err != nil {
		c.invalid.Add(1)
	}
}

// Stats returns what the transport has done since its creation. The counts may be from slightly
// different times.
func (t *Transport) Stats() Stats {
	c := &t.count
	return Stats{
		Sent:     c.sent.load(),
		Received: c.received.load(),
		Refused:  c.refused.Load(),
		Failed:   c.failed.Load(),
		Expired:  c.expired.Load(),
		Unknown:  c.unknown.Load(),
		Invalid:  c.invalid.Load(),
	}
}
