package coordinator

import (
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Each start of a node adds an entry to the clock of each key that it writes, and entries are only
// removed while no member restarts. So that a node which restarts all the time does not make a clock
// ever longer, it hands the writes of a key with a long clock to an owner that restarts less often.

// handover is how far an owner is in handing a write to another one.
type handover uint8

const (
	notHandedOver handover = iota // No other owner was asked because of the clock or Options.FirstOwner.
	handedOver                    // Other owners are asked, and none has answered yet.
	takenBack                     // No other owner has executed the write in time, so this node does.
)

// mayHandOver reports whether this node may hand the write to another owner: a client's write, and once.
// A forwarded one is executed here, since its sender asks the next owner when this one is slow.
func (r *request) mayHandOver() bool {
	return r.forwards.handover == notHandedOver && !r.standsIn && r.from == nil && !r.Options.FirstOwner
}

// handOver returns what follows a write that would add an entry to a long clock here. Another owner executes it. If none is
// any better, this node does, with the read that it has made.
func (r *request) handOver(stored version.Clock, read quorum.Verdict) outcome {
	owners := r.steadier(stored.Join(r.Context))
	if len(owners) == 0 {
		r.forwards.handover = takenBack
		return outcome{next: write, read: read}
	}
	if r.Options.Overwrite {
		r.Context = r.Context.Join(stored) // it replaces what this node has stored, as it would here
	}
	r.forwards.handover, r.own.State = handedOver, quorum.Idle
	return outcome{next: forward, owners: owners}
}

// steadier returns the other owners that are alive and would add no entry to a key's clock, the fastest
// first. If there are none, it returns the one with the fewest entries, fewer than this node has.
func (r *request) steadier(clock version.Clock) []peer {
	c := r.c
	var add, none []peer
	least, _ := clock.EntriesOf(c.shard.Self, 0)
	for _, owner := range c.view.ReadLayout().Owners(r.partition) {
		p, known := c.view.Peer(owner)
		if !known || c.status(owner) != core.Alive || r.lacksSpace(owner) {
			continue
		}
		switch n, current := clock.EntriesOf(owner, p.Start); {
		case current:
			none = append(none, newOwner(owner))
		case n < least:
			add, least = []peer{newOwner(owner)}, n
		}
	}
	if len(none) > 0 {
		c.rank(none)
		return none
	}
	return add
}
