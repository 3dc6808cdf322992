package coordinator

import (
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// waitedFor charges the time since the request's previous input to a peer, or to the disk if n is this node.
func (r *request) waitedFor(now core.Now, n id.Node) {
	switch {
	case r.replied: // another goroutine may be reading the client's request
	case n == r.c.shard.Self:
		r.Timing.Charge(now.Mono, clientop.CauseDisk)
	default:
		r.Timing.ChargePeer(now.Mono, n)
	}
}

// waitedInVain is waitedFor when a timer has ended the wait. It charges a node whose answer is missing.
func (r *request) waitedInVain(now core.Now) {
	if r.own.State == quorum.Asked {
		r.waitedFor(now, r.own.Node)
	} else if p := r.calls.inState(quorum.Asked, quorum.Waiting, quorum.Stale); p != nil {
		r.waitedFor(now, p.Node)
	}
}

// keyBytes returns the size of this node's replica of the key, or 0 if the request has not read one.
func (r *request) keyBytes() int {
	if r.found.partial.indexed {
		return r.found.partial.bytes
	}
	if len(r.found.own.Versions) == 0 {
		return 0
	}
	return r.found.own.Size()
}
