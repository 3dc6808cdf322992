package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// shard is what all jobs share: this node's data, its view of the cluster, and two parts of the report to Control.
type shard struct {
	config  Config
	local   Local
	pool    *admission.SlotPool
	caller  *peercall.Caller
	view    *core.View
	moved   uint64 // see core.ShardReport
	changed bool   // Control must get a new report
}

// Owns reports whether this node owns p in any live layout.
func (s *shard) Owns(p ring.Partition) bool { return s.view.Layouts.Owns(s.config.Self, p) }

// shardPartitions returns the partitions that belong to this shard, whichever node owns them.
func (s *shard) shardPartitions() (all []ring.Partition) {
	for p := s.config.Shard; p < s.view.ReadLayout().Partitions(); p += s.config.Shards {
		all = append(all, ring.Partition(p))
	}
	return all
}

// liveOwners returns the owners of a partition in all live layouts.
func (s *shard) liveOwners(p ring.Partition) (owners []id.Node) {
	for _, l := range s.view.Layouts.Live {
		for _, n := range l.Owners(p) {
			if !slices.Contains(owners, n) {
				owners = append(owners, n)
			}
		}
	}
	return owners
}

// isChunkOf reports whether items are sorted, and belong to a partition. Only the shard of a key may write it.
func (s *shard) isChunkOf(p ring.Partition, items []clientop.Item) bool {
	for i := range items {
		sorted := i == 0 || items[i-1].Key.Compare(items[i].Key) < 0
		if !sorted || s.view.ReadLayout().At(items[i].Key.Position()) != p {
			return false
		}
	}
	return true
}

// hasNewLayouts reports whether the layouts of this datacentre or of another one differ from those in an earlier view.
func (s *shard) hasNewLayouts(before *core.View) bool {
	return before.Stamp() != s.view.Stamp() || !before.HasSameDatacentres(s.view)
}

// isLeaving reports whether this node leaves, and has no partitions in the newest layout. Then
// it must give away everything that it stores, so that it can be stopped. Before that, other
// nodes that leave would still give it their hints.
func (s *shard) isLeaving() bool {
	newest := s.view.Layouts.Newest()
	return s.view.Leaving && newest != nil && !newest.Has(s.config.Self)
}

// isRemoved reports whether a member of a live layout was removed from the cluster.
func (s *shard) isRemoved(n id.Node) bool { return slices.Contains(s.view.Gone, n) }

// isFilling reports whether a node has said that its disk is not filled.
func (s *shard) isFilling(n id.Node) bool {
	p, _ := s.view.Peer(n)
	return p.Filling
}

// hasRestarted reports whether a node has another start or address than in an earlier view.
func (s *shard) hasRestarted(before *core.View, n id.Node) bool {
	old, known := before.Peer(n)
	p, _ := s.view.Peer(n)
	return known && (old.Start != p.Start || old.Addr != p.Addr)
}

// isCallable reports whether a view shows a node as alive, with a closed breaker.
func isCallable(v *core.View, n id.Node) bool {
	p, known := v.Peer(n)
	return known && p.Status == core.Alive && p.Circuit.State == core.CircuitClosed
}
