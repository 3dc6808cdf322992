package node

import (
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
)

// barrierLocal implements barrier.Local with one method of each machine.
type barrierLocal struct {
	*coordinator.Coordinator
	*handoff.Handoff
	*replica.Replica
}

// refusesClients reports whether this datacentre drains. The runtime refuses requests too, but some may be in the queue already.
func (s *Shard) refusesClients() bool { return s.view.Drain != 0 && !bug.On(bug.DrainServes) }
