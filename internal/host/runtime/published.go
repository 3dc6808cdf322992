package runtime

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// The messages that clients of Redis publish belong to no partition and are never stored, so they bypass the loops.

const (
	// publishedLifetime limits how long published messages wait for the connection to a peer.
	publishedLifetime = 5 * time.Second

	// The inbox drops what exceeds these limits. Its reader notices that by the numbers of later messages.
	maxInboxEnvelopes = 8192
	maxInboxBytes     = 32 << 20
)

// inbox has the envelopes with a core.Published that have arrived.
type inbox struct {
	waiting chan *core.Envelope
	bytes   atomic.Int64 // of their messages
}

func newInbox() *inbox { return &inbox{waiting: make(chan *core.Envelope, maxInboxEnvelopes)} }

// Agreed returns the format that all members read, as the cluster has decided. It returns 0 before the node's first view.
func (r *Runtime) Agreed() core.Format { return r.view.Load().Agreed }

// ClockOffset returns how far this node's wall clock is ahead of those of most members. It is 0 unless the clock is wrong.
func (r *Runtime) ClockOffset() time.Duration { return r.view.Load().Clock.OffsetAt(r.clock.now()) }

// Database0 returns the meaning of Redis database 0. known is false until the node has served in a cluster.
func (r *Runtime) Database0() (meaning decision.Meaning, known bool) {
	v := r.view.Load()
	return v.Database0, v.Cluster != 0
}

// Broadcast sends published messages once to each other member, in all datacentres. It does not wait, and reports no failure.
func (r *Runtime) Broadcast(m *core.Published) {
	v := r.view.Load()
	for i := range v.Peers {
		peer := v.Peers[i].ID
		if slices.Contains(v.Older, peer) {
			continue
		}
		e := core.Envelope{From: r.self, To: peer, Cluster: v.Cluster, Start: r.start, Deadline: r.clock.mono() + publishedLifetime, Msg: m}
		if to, _ := r.send(&e); to != "" {
			r.transport.Flush(to)
		}
	}
}

// NextPublished waits for the next envelope with a core.Published. It returns nil when ctx ends.
func (r *Runtime) NextPublished(ctx context.Context) *core.Envelope {
	select {
	case e := <-r.inbox.waiting:
		r.inbox.bytes.Add(-int64(e.Msg.(*core.Published).Size()))
		return e
	case <-ctx.Done():
		return nil
	}
}

// deliverPublished puts an envelope of a member into the inbox.
func (r *Runtime) deliverPublished(e *core.Envelope, m *core.Published) {
	if !r.isFromMember(e) {
		return
	}
	size := int64(m.Size())
	if r.inbox.bytes.Add(size) <= maxInboxBytes {
		select {
		case r.inbox.waiting <- e:
			return
		default:
		}
	}
	r.inbox.bytes.Add(-size)
}
