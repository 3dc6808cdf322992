package telemetry

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// ClusterStatus is an immutable snapshot of what Control knows, for status and health checks.
type ClusterStatus struct {
	Self    id.Node
	Cluster uint64
	Members []MemberStatus // sorted by ID, this node included
	Layouts core.LayoutState
	// OtherDatacentres are the other datacentres of a divided cluster.
	OtherDatacentres []core.Datacentre
	// Links has the replication to and from each of them. Mono is the time from which its lag follows.
	Links []core.Link
	Mono  time.Duration
	// Decisions are what operators have decided.
	Decisions decision.State
	// Guard is the newest one of all datacentres, or nil.
	Guard *decision.Guard
	// Database0 is the newest decision of all datacentres on Redis database 0. Until there is one, it has this node's meaning.
	Database0 decision.Database0
	// Database0Setting is what this node's settings say about it. It is Explicit if they say anything.
	Database0Setting decision.Database0
	// ExpelledBy is a member that has removed this node by force, because it was lost.
	ExpelledBy id.Node
	// VotersLost is as in View.
	VotersLost bool
	// OtherLine has the nodes that follow another line of decisions, and so are a second cluster, sorted.
	OtherLine []id.Node
	// Stranded says why this node seems to be left over from a cluster that another one has replaced, or is empty.
	Stranded string
	// Provisional, Unverified and Untrusted are as in View.
	Provisional bool
	Unverified  bool
	Untrusted   []id.Node
	// NotJoined names a configured seed that is in another cluster, and says why this node does not
	// join that cluster and what the operator can do. It is empty if there is no such seed.
	NotJoined string
	// StopKnown reports whether all peers that are alive know that this process stops.
	StopKnown bool
	// Shutdown is the phase of this node's orderly stop.
	Shutdown core.Shutdown
	// Replicas is the configured N. UnderReplicated reports whether the newest layout has fewer
	// owners per partition.
	Replicas        int
	UnderReplicated bool
	// Quorums are the R and W of requests that do not choose their own.
	Quorums ring.Quorums
	// WantedW is W before it is limited to the number of owners.
	WantedW int
	// Serving reports whether the node answers clients. Otherwise WaitsFor says what is
	// missing.
	Serving   bool
	WaitsFor  string
	DiskHangs bool // this node's disk does not answer; the runtime sets it, because the disk may block Control
	Draining  bool // the node does not serve only because its datacentre leaves the cluster
	// Reachable counts the other members that have answered this node recently. Isolated
	// reports whether there are other members and none of them is reachable.
	Reachable int
	Isolated  bool
	// Pulls counts the partitions that this node gains in the current layout change, PullsLeft
	// those that it has not copied yet, and UnownedPartitions the partitions with unowned keys.
	Pulls, PullsLeft, UnownedPartitions int
	// Copying is the sum of core.ShardReport.Copying.
	Copying int
	Moved   uint64      // see core.ShardReport
	Alarms  core.Alarms // of all shards
	// Blocking lists the suspected and dead members that the current layout change waits for.
	Blocking []id.Node
	Trees    core.TreeReport
	Hints    core.HintReport   // of all shards
	Repairs  core.RepairReport // of all shards
	// Removal is the sum of all shards.
	Removal    core.Removal
	Background Background
	Space      SpaceStatus
	Caches     []CacheStatus // sorted by database
	// FixedMembers means that only operators add members to the layout.
	FixedMembers bool
	// Clock is the state of this node's wall clock. ClockOffset is the clock's difference from the
	// median of the cluster; it is positive if the clock is ahead, and 0 if the state is not known.
	Clock       core.ClockState
	ClockOffset time.Duration
	ClockTied   bool // see core.Clock.Tied
	// ClockDisputed is as core.Clock.Disputed.
	ClockDisputed bool
}

// IgnoresDatabase0Setting reports whether this node's setting for Redis database 0 contradicts the meaning in its cluster.
func (s *ClusterStatus) IgnoresDatabase0Setting() bool {
	return s.Cluster != 0 && s.Database0Setting.Explicit && s.Database0Setting.Meaning != s.Database0.Meaning
}

// Member returns a member, or nil if there is none with this ID.
func (s *ClusterStatus) Member(n id.Node) *MemberStatus {
	i, ok := slices.BinarySearchFunc(s.Members, n, func(m MemberStatus, n id.Node) int { return cmp.Compare(m.ID, n) })
	if !ok {
		return nil
	}
	return &s.Members[i]
}

// MemberStatus is a member as this node sees it.
type MemberStatus struct {
	core.Member
	Status core.Status
	// Reached reports whether the member has answered this node since both have started. For this
	// node itself, it reports whether any member has answered. The status alone does not show it:
	// heartbeats also arrive from a member that nobody can reach yet.
	Reached bool
	// Unresponsive means that the member refuses connections, or that its answer to gossip is overdue. Its Status may still be Alive.
	Unresponsive bool
	// Older means that the member's program is too old for the cluster. It counts as dead.
	Older bool
	// Circuit is the state of the breaker for the member, and Changes counts its changes.
	Circuit core.Circuit
	Changes CircuitChanges
	// P95 and P99 are response times of recent requests; 0: not known.
	P95, P99 time.Duration
}

// HasStarted reports whether the node serves, or would if its datacentre were not draining.
func (s *ClusterStatus) HasStarted() bool { return s.Serving || s.Draining }

// CircuitChanges counts the changes to each state since the start of the process, for one
// breaker or for all.
type CircuitChanges struct{ Opened, HalfOpened, Closed uint64 }

// Plus returns the sum of c and o.
func (c CircuitChanges) Plus(o CircuitChanges) CircuitChanges {
	return CircuitChanges{c.Opened + o.Opened, c.HalfOpened + o.HalfOpened, c.Closed + o.Closed}
}
