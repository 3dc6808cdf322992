package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// State is the state of a member in the cluster. Members gossip it.
type State uint8

// The states.
const (
	_       State = iota
	Joining       // it has no partitions yet
	Active        // it answers reads for its partitions
	Leaving       // it gives its partitions away, or is a spare node without any
	Left          // it has given away all its data, and may be stopped
)

// String returns the name of the state, as in status.
func (s State) String() string {
	switch s {
	case Joining:
		return "joining"
	case Active:
		return "active"
	case Leaving:
		return "leaving"
	case Left:
		return "left"
	}
	return "unknown"
}

// Status is this node's own opinion about a peer. It is not gossiped, and never changes a
// layout.
type Status uint8

// The statuses.
const (
	NoStatus Status = iota // the member was removed or is unknown
	Alive
	Suspected
	Dead
)

// String returns the name of the status, as in status and metrics.
func (s Status) String() string {
	switch s {
	case NoStatus:
		return "none"
	case Alive:
		return "alive"
	case Suspected:
		return "suspected"
	case Dead:
		return "dead"
	}
	return "unknown"
}

// Member is the record of a member. Only the member itself changes it, and all members gossip
// it.
type Member struct {
	ID          id.Node
	Addr        string
	Zone        string
	Datacentre  string
	HomeID      string // the ID of the datacentre whose layouts it uses, see decision.Datacentre; empty: the first one, or the cluster is not divided
	Weight      uint32
	Instance    uint64 // random number of the data directory: a new one means an empty disk
	Start       uint64 // random number of the process
	Incarnation uint64 // grows with each start
	Heartbeat   uint64 // grows with each gossip round, and with each change of the record
	Changed     uint64 // value of Heartbeat at the latest change of another field
	State       State
	Stamp       Stamp     // the stamp that all shards have durably adopted
	Synced      ring.Name // the layout whose gained partitions this member has all copied
	Delivered   bool      // it stores nothing for others: no hints and no unowned keys
	Stopped     bool      // the process has announced its end
	DiskHangs   bool      // its disk does not answer, so peers count it as dead
	DiskFull    bool      // it refuses new data
	// AcceptsLoss says that it runs in memory, is not filled, finds all voters lost, and reaches all members and seeds.
	AcceptsLoss bool
	// Renewed is a random number with which the member votes on guarded keys in place of Instance, because its disk has lost
	// votes; 0: it has lost none.
	Renewed uint64
	Copied  uint64 // digest of the decision.Guard whose partitions this member has all copied
	Lag     Lag    // the guarded keys that it has missed
	Fill    Fill   // what its disk must still copy
	// Compared is a digest of the members' disks, see DisksDigest. The member has compared its partitions with the other
	// owners since it knows these disks. 0: it compares nothing.
	Compared uint64
	// LostHints is a random number that changes whenever damage costs the member's disk hints; 0: that has never happened.
	LostHints uint64
	Redis     RedisOffer
	// CacheLimits is the text of the member's CacheLimits. Only the status uses it.
	CacheLimits string
	// RedisDatabase0 is the database that the member gives Redis clients for database 0. It is the member's setting until the
	// cluster has decided.
	RedisDatabase0 decision.Meaning
	// IP is the IP address to which the host name in Addr leads, or empty. Peers try it first, because DNS may have an old one.
	IP string
	// Undelivered says which owners lack writes that the member has for them.
	Undelivered Undelivered
}

// Disk returns the data directory of the member.
func (m *Member) Disk() decision.Disk { return decision.Disk{Node: m.ID, Instance: m.Instance} }

// DiskState returns a number that changes whenever the member may have lost hints: with its disk, or by damage.
func (m *Member) DiskState() uint64 { return m.Instance ^ m.LostHints }

// Newer reports whether m is a newer record than o: the higher incarnation wins, then the later
// change. A higher heartbeat alone does not make a record newer.
func (m Member) Newer(o Member) bool {
	return cmp.Or(cmp.Compare(m.Incarnation, o.Incarnation), cmp.Compare(m.Changed, o.Changed)) > 0
}

// LayoutState is the live layouts and the phase of the layout change. The state with the newest
// stamp wins in the whole cluster.
type LayoutState struct {
	Live  []*ring.Layout // the older one first; one or two
	Phase Phase
}

// Newest returns the newest layout, or nil if there is no layout.
func (l LayoutState) Newest() *ring.Layout {
	if len(l.Live) == 0 {
		return nil
	}
	return l.Live[len(l.Live)-1]
}

// Owns reports whether a node owns a partition in a live layout.
func (l LayoutState) Owns(n id.Node, p ring.Partition) bool {
	for _, live := range l.Live {
		if live.Owns(n, p) {
			return true
		}
	}
	return false
}

// Stamp returns the stamp of the state, or zero if there is no layout.
func (l LayoutState) Stamp() Stamp {
	newest := l.Newest()
	if newest == nil {
		return Stamp{}
	}
	return Stamp{Layout: newest.Name(), Phase: l.Phase}
}

// Reading returns the layout whose owners answer reads and coordinate writes, or nil if there
// is no layout.
func (l LayoutState) Reading() *ring.Layout {
	if len(l.Live) == 0 {
		return nil
	}
	if l.Phase == PhaseMoved {
		return l.Newest()
	}
	return l.Live[0]
}

// MaxSources limits GossipState.Sources.
const MaxSources = id.MaxMembers

// GossipState is the content of a Gossip or GossipReply.
type GossipState struct {
	Cluster uint64
	// Format is the newest format that the sender reads. Release 0.1 sends 0.
	Format Format
	// DiskStamp is the newest disk stamp that is durable at the sender. Remembers is the newest
	// one of the receiver that the sender knows. 0: none.
	DiskStamp, Remembers uint64
	// Unverified says that the sender's disk may be an old copy.
	Unverified bool
	// Sources has the instances of the disks whose data the sender may have taken, at most MaxSources. It is empty unless the
	// sender's disk is provisional.
	Sources []uint64
	// Vouches tells a new disk that the sender is in contact with a majority of the voters, so the disk need not be provisional.
	Vouches bool
	// Voted is the highest Envelope.Voted of the receiver that the sender knows; 0: none.
	Voted   uint64
	Members []Member // the sender's record, and some others
	// DatacentreID is the datacentre that Layouts and Decisions are about, usually the sender's. On the wire it is "site".
	DatacentreID string
	// Datacentres says what the sender knows of the datacentres to which it does not belong.
	Datacentres []DatacentreVersion
	// Layouts is set unless the sender knows that the receiver has them.
	Layouts LayoutState
	Digest  Digest
	// Wants asks for the records of the members whose IDs have these hashes.
	Wants []uint64
	// Decided is the number of the newest decision that the sender knows. Decisions is set
	// unless the sender knows that the receiver has them.
	Decided   uint64
	Decisions decision.State
	// Line is the line of the decision with the number Decided.
	Line decision.Line
	// Expect is the number of nodes that form a cluster together; 0: the sender has a cluster,
	// or was not started so. Members then has other such nodes.
	Expect int
	// Refusal says why the receiver cannot join the sender's cluster.
	Refusal string
	// Wall is the sender's wall clock when it sent the message, in Unix nanoseconds; 0: not known.
	Wall int64
}

// DatacentreVersion says how much a node knows of a datacentre.
type DatacentreVersion struct {
	ID      string
	Stamp   Stamp         // of its newest layouts
	Decided uint64        // number of its newest decision
	Line    decision.Line // of that decision
}

// Digest summarizes the records that the sender has. The first bits of the hash of a member's
// ID choose its bucket.
type Digest struct {
	Buckets uint32   // number of buckets, a power of two; 0: there is no digest
	Chunk   []Bucket // the buckets that this message is about
	// Versions has the version of every record in the buckets that differ. Only a reply has
	// them.
	Versions []RecordVersion
}

// Bucket summarizes the records of one bucket.
type Bucket struct {
	Index     uint32
	Processes uint64 // combined hash of the members' IDs, starts and incarnations
	// Records is the combined hash of the members' records without their heartbeats. In a reply
	// it is 0 if it does not differ.
	Records uint64
	// Heartbeats has the heartbeat of each member, ordered by the hash of its ID. A reply has 0
	// for those that the receiver knows, or no heartbeats at all.
	Heartbeats []uint64
}

// RecordVersion tells which record of a member a node has.
type RecordVersion struct {
	Member      uint64 // hash of the member's ID
	Incarnation uint64
	Changed     uint64
	Heartbeat   uint64
}

// View is an immutable snapshot of the cluster. Control creates it and sends it to the shards.
type View struct {
	Self             id.Node
	Cluster          uint64
	HomeID           string       // see Member.HomeID
	Layouts          LayoutState  // of this datacentre
	OtherDatacentres []Datacentre // the other ones, sorted by ID
	Peers            []Peer       // the other members, sorted by ID
	// HintHolders has the members of this datacentre that may have hints or markers, this node included. It is usually empty.
	HintHolders []HintHolder
	// Budget limits the background work; nil: there is no limit.
	Budget *Budget
	// Space limits what the shards may store; nil: disk space is not measured.
	Space *Space
	// Caches has the caches that exceed their limits.
	Caches []CacheTarget
	// Agreed is the oldest format that a member may read, as the cluster has decided. It never gets
	// older, even if a member is replaced or starts again. It is at least FormatOldest.
	Agreed Format
	// Database0 is the meaning of Redis database 0 at this node.
	Database0 decision.Meaning
	// Older has the members whose programs cannot read Agreed, sorted. They get no messages, and
	// theirs are dropped.
	Older []id.Node
	// Unverified is set while this node's disk may be an old copy.
	Unverified bool
	// Provisional is set while this node's new disk may have joined through removed nodes.
	Provisional bool
	// Untrusted has the members with which this node exchanges no data, because its disk or theirs may have deleted values, sorted.
	Untrusted []id.Node
	// Clock says whether this node's wall clock agrees with the others.
	Clock Clock
	// Indexed is the incarnation of the first start since which every program that has used this
	// node's disk keeps the due index.
	Indexed uint64
	// Removed has the instances that no longer belong to the cluster, or follow another line of decisions, sorted.
	Removed []uint64
	// MembersOnly is set if a whole datacentre was removed, or a new line of decisions has begun. Nobody knows all disks of that
	// datacentre or of the old line, so shards serve only the disks of members (scenario removed-stranger).
	MembersOnly bool
	// Gone has the members of the live layouts that were removed from the cluster.
	Gone []id.Node
	// Superseded is set if the voters of this datacentre have allowed a layout that this node does not have yet.
	Superseded bool
	// Leaving is set if this node must not store anything new, because it leaves the cluster.
	Leaving bool
	// Shutdown is the phase of this node's orderly stop.
	Shutdown Shutdown
	// Drain is the durable decision.State.Drain of this datacentre. Unless it is 0, the shards refuse clients.
	Drain uint64
	// Joined is set if this node's disk has joined a cluster that could have data. Only the partitions that it has copied
	// are filled then.
	Joined bool
	// Unadmitted is set until the voters have admitted this disk, and it has their layouts. Until then its layouts may be
	// those of a member that has been away for long.
	Unadmitted bool
	// VotersLost is set if all voters that this node knows have lost their disks.
	VotersLost bool
	// Kept describes the discarded records that this node keeps.
	Kept Kept
	// Disks is the DisksDigest of the members, and Compared that of this node's record.
	Disks, Compared uint64
	// Guard says who votes on guarded keys; nil: the cluster has had none. Acceptor is the disk with which this node
	// votes; 0: it must not, because it may be an old copy.
	Guard    *decision.Guard
	Acceptor uint64
	// Votes is what the VoteClock of this node has shown at the start of the process.
	Votes VoteClock
	// Revision changes whenever a field other than Budget, Space and Caches changes; 0: not known.
	Revision uint64
}

// LongestTrip returns the longest round trip to a peer.
func (v *View) LongestTrip() (trip time.Duration) {
	for i := range v.Peers {
		trip = max(trip, v.Peers[i].Trip)
	}
	return trip
}

// Peer is another member, as the shards need it.
type Peer struct {
	ID       id.Node
	Addr     string
	HomeID   string
	Instance uint64
	Acceptor uint64 // see Member.Acceptor; 0: not known
	Start    uint64
	Status   Status
	SameZone bool          // it has the datacentre and the zone of this node
	Remote   bool          // it is in another datacentre than this node, whether or not the cluster is divided
	Filling  bool          // see Fill.IsFilling
	Behind   bool          // a layout change is in PhaseCopy, and its record does not show that it knows the next layout
	Answered bool          // it has told this process which GossipState.Voted it knows, and so may get higher ones
	Avoided  bool          // it is running, but its Status is Dead because it is among View.Untrusted
	P95      time.Duration // response times of recent requests; 0: not known
	P99      time.Duration
	Trip     time.Duration // round trip of the network; 0: not known, or short
	// Circuit is the state of the breaker for this peer.
	Circuit Circuit
}

// Distance says where a peer is, and so what traffic to it costs.
type Distance uint8

// The distances.
const (
	OtherZone       Distance = iota // also for a node that is not known
	SameZone                        // see Peer.SameZone
	OtherDatacentre                 // with its own copies
)

// IsRemoved reports whether a data directory no longer belongs to the cluster.
func (v *View) IsRemoved(instance uint64) bool {
	if len(v.Removed) == 0 {
		return false
	}
	// Tombstones are removed without asking a removed disk. If that disk returned and members accepted its messages,
	// it would bring deleted values back.
	_, isRemoved := slices.BinarySearch(v.Removed, instance)
	return isRemoved
}

// Refuses reports whether the shards drop a message, because the sender's data directory no longer
// belongs to the cluster or its program is too old.
func (v *View) Refuses(e *Envelope) bool {
	return !v.MayExchangeData(e.From, e.Instance) || slices.Contains(v.Older, e.From)
}

// IsStranger reports whether a request may come from a removed disk that nobody here knows. A new member is a stranger,
// too, until its record arrives.
func (v *View) IsStranger(e *Envelope) bool {
	if !v.MembersOnly && !v.Provisional {
		return false
	}
	isFromPeer := e.From != v.Self && e.Req.Machine() != MachineOutside
	if !isFromPeer {
		return false
	}
	// A datacentre was removed, and not all of its disks may be known here. One of them could return and send values
	// that were deleted since, so only the disks of members are served. A provisional disk must know whose data it takes.
	p, ok := v.Peer(e.From)
	return !ok || p.Instance != e.Instance
}

// Stamp returns the stamp of the view's layouts.
func (v *View) Stamp() Stamp { return v.Layouts.Stamp() }

// ReadLayout returns the layout whose owners answer reads and coordinate writes, or nil if
// there is no layout.
func (v *View) ReadLayout() *ring.Layout { return v.Layouts.Reading() }

// Peer returns the peer with this ID. ok is false if there is none.
func (v *View) Peer(n id.Node) (p Peer, ok bool) {
	lo, hi := 0, len(v.Peers)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if v.Peers[mid].ID < n {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo < len(v.Peers) && v.Peers[lo].ID == n {
		return v.Peers[lo], true
	}
	return Peer{}, false
}
