package membertest

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Node has the parts of one node. Its gossip interval is a second.
type Node struct {
	Topology *topology.Topology
	Health   *health.Monitor
	Roster   *roster.Roster
	Rand     *rand.Rand
	Counters *telemetry.GossipCounters
}

// Record returns the record of an active member.
func Record(n id.Node) core.Member {
	return core.Member{ID: n, Addr: string(n) + ":1", Weight: 1, Instance: 1, Start: 1, Incarnation: 1, State: core.Active}
}

// Start returns the first of some members, which are sorted. All are in the layout of cluster 1, and
// vote. The node has begun at time 0, may send, and has not heard the others yet.
func Start(tb testing.TB, names ...id.Node) Node {
	tb.Helper()
	records, members, voters := make([]core.Member, len(names)), make([]ring.Member, len(names)), make([]decision.Disk, len(names))
	for i, name := range names {
		records[i], members[i] = Record(name), ring.Member{ID: name, Weight: 1}
		voters[i] = records[i].Disk()
	}
	l, err := ring.Form(8, 3, members)
	if err != nil {
		tb.Fatal(err)
	}
	n := Node{Rand: core.Stream(1, "membertest"), Counters: new(telemetry.GossipCounters)}
	n.Topology = topology.New(topology.Datacentre{
		Layouts:   core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone},
		Decisions: decision.State{Number: 1, Voters: voters, Moved: l.Name(), Format: uint32(core.FormatNewest)},
	}, nil, n.Counters)
	n.Health = health.New(health.Config{GossipInterval: time.Second, SuspectPhi: 5, DeadPhi: 8}, n.Topology.Agreed)
	n.Roster = roster.New(1, records[0], records, n.Topology, n.Health, n.Rand, n.Counters)
	n.Health.Begin(core.Now{})
	n.Roster.Begin()
	n.Roster.IdentityDurable()
	return n
}

// Hear gives the node a newer record of a peer, with a change.
func (n Node) Hear(now core.Now, peer id.Node, change func(*core.Member)) {
	rec, known := n.Roster.Record(peer)
	if !known {
		rec = Record(peer)
	}
	rec.Heartbeat++
	rec.Changed = rec.Heartbeat
	change(&rec)
	n.Roster.Merge(now, &rec, &core.GossipState{Members: []core.Member{rec}})
}
