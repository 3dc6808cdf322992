package node

import (
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
)

// barrierLocal implements barrier.Local with one method of each machine.
type barrierLocal struct {
	*coordinator.Coordinator
	*handoff.Handoff
	*replica.Replica
}

// refusesClients reports whether this datacentre drains.
func (s *Shard) refusesClients() bool {
	// A write that was acknowledged after the barrier of the drain might be only in this datacentre when the operator
	// turns it off. The runtime refuses requests too, but some may be in the queue already.
	return s.view.Drain != 0
}
