package handoff

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// undelivered returns the owners in this datacentre that must still get hints or markers of this shard, and the partitions of these.
func (r *router) undelivered() (u core.Undelivered) {
	l := r.view.ReadLayout()
	for next := ring.Partition(0); l != nil; {
		p, pending, ok := r.local.NextHinted(next)
		if !ok || int(p) >= l.Partitions() {
			break
		}
		for _, hints := range pending {
			switch {
			case l.Owns(hints.Target, p):
				u.Add(p, hints.Target)
			case r.view.FindDatacentreOwner(hints.Target) != nil: // reads do not wait for the writes of other datacentres
			default:
				// The target has lost the partition, or is gaining it. Each node that answers reads may lack the write.
				for _, owner := range r.liveOwners(p) {
					u.Add(p, owner)
				}
			}
		}
		next = p + 1
	}
	return u
}
