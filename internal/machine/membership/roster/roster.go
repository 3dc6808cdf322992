package roster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// MaxAddrBytes limits an address: the longest host name, a colon and a port.
	MaxAddrBytes = 255 + 1 + 5

	// MaxNameBytes limits the names of zones and datacentres. It equals
	// ring.MaxZoneBytes.
	MaxNameBytes = 64
)

// Roster has the records of all members. Only its methods change the fields, except that a
// sender raises Self.Heartbeat, and a receiver notes what a Peer has.
type Roster struct {
	Cluster        uint64 // 0: this node is in no cluster
	DurableCluster uint64 // the cluster that the disk has
	Self           core.Member
	Peers          []*Peer      // sorted by ID, without this node
	Duplicate      *core.Member // another live process with this node's ID, or nil
	Full           uint64       // records that were dropped because there are id.MaxMembers members
	Revision       Revisions

	topology *topology.Topology
	health   *health.Monitor
	rng      *rand.Rand
	counters *telemetry.GossipCounters

	durableIdentity   uint64 // the value of Revision.Identity that the disk has
	durableDatacentre string

	byHash     []hashedMember // all members, sorted by the hashes of their IDs
	nextBucket uint32         // first bucket of the next digest
	updates    []*Peer        // peers whose records are sent with each message, a few times each

	duplicateSeen time.Duration  // when Duplicate last showed a sign of life
	refuted       refutedProcess // the process whose record this node has refuted last
}

// Revisions count the changes of a Roster. Heartbeats change none. There are several, because
// most changes of a record need neither a write nor a new view.
type Revisions struct {
	Records  uint64 // any record, also this node's own
	Stored   uint64 // the cluster, or the fields of a peer's record that outlast a restart
	Members  uint64 // who the peers are: process, address, state, datacentre, zone and weight
	Copies   uint64 // what copies depend on: which peers are not filled, which know of a layout change, and who has hints
	Identity uint64 // this node's cluster, datacentre and incarnation
	News     uint64 // what peers must learn soon: this node's own record, and new members
}

// Peer is another member.
type Peer struct {
	Record core.Member
	Health *health.Peer
	// What the peer is known to have of this node's datacentre. Its own messages overwrite both.
	Stamp   core.Stamp // of its newest layouts
	Decided uint64     // number of its newest decision

	// TakenAddr is the peer's address if a node of another cluster has used it since the peer's latest message, or empty.
	TakenAddr string

	sendsLeft int // number of messages that still include the record; above 0 while the peer is in Roster.updates
}

// New returns the roster that a store has. The members are sorted by ID, and may include this node.
func New(cluster uint64, self core.Member, members []core.Member, t *topology.Topology, h *health.Monitor, rng *rand.Rand, counters *telemetry.GossipCounters) *Roster {
	r := &Roster{Cluster: cluster, Self: self, topology: t, health: h, rng: rng, counters: counters}
	r.IdentityDurable()
	for _, rec := range members {
		if rec.ID != self.ID {
			p := &Peer{Record: rec}
			p.Health = h.Load(&p.Record)
			r.Peers = append(r.Peers, p)
		}
	}
	r.sortByHash()
	return r
}

// Begin gives this node the incarnation of a new start.
func (r *Roster) Begin() {
	r.Self.Incarnation++
	r.Revision.Identity++
	r.SelfChanged()
}

// SetCluster changes this node's cluster. Its datacentre is that of the topology.
func (r *Roster) SetCluster(cluster uint64) {
	r.Cluster, r.Self.HomeID = cluster, r.topology.HomeID
	r.Revision.Identity++
	r.Revision.Stored++
}

// Join replaces the members with those in a seed's answer. The topology must have joined already.
func (r *Roster) Join(now core.Now, state *core.GossipState) {
	r.Reset(state.Cluster)
	for _, rec := range state.Members {
		if rec.ID == r.Self.ID && rec.Start != r.Self.Start && rec.Incarnation >= r.Self.Incarnation {
			r.refute(rec.Incarnation) // the seed assumes that this earlier instance has stopped
			continue
		}
		r.mergeRecord(now, rec, false)
	}
}

// Reset forgets all peers, and makes this node a new member of a cluster, or of none.
func (r *Roster) Reset(cluster uint64) {
	r.removePeers(func(*Peer) bool { return true })
	r.Duplicate = nil
	r.Self.State, r.Self.Stamp, r.Self.Synced = core.Joining, core.Stamp{}, ring.Name{}
	r.Revision.Records++
	r.SetCluster(cluster)
}

// EnterDatacentre makes this node a new member of the datacentre that the topology has entered.
func (r *Roster) EnterDatacentre() {
	r.Self.HomeID, r.Self.State, r.Self.Stamp, r.Self.Synced = r.topology.HomeID, core.Joining, core.Stamp{}, ring.Name{}
	for _, p := range r.Peers {
		p.Stamp, p.Decided = core.Stamp{}, 0
	}
	r.Revision.Identity++
	r.SelfChanged()
}

// IdentityDurable notes that the newest identity is durable.
func (r *Roster) IdentityDurable() {
	r.durableIdentity, r.DurableCluster, r.durableDatacentre = r.Revision.Identity, r.Cluster, r.Self.HomeID
}

// CanSend reports whether this node has begun, and its identity is durable. Otherwise it could use
// an incarnation twice, or others could take the layouts of its old datacentre for those of the new one.
func (r *Roster) CanSend() bool {
	return r.Revision.Identity != 0 && r.durableIdentity == r.Revision.Identity
}

// IsPublished reports whether the published layouts are those of this node's cluster and datacentre.
func (r *Roster) IsPublished() bool {
	return r.DurableCluster == r.Cluster && r.durableDatacentre == r.Self.HomeID
}

// IsDurable reports whether the identity and the newest layouts are durable. Only then may this
// node derive the next state from them.
func (r *Roster) IsDurable() bool { return r.topology.IsDurable() && r.CanSend() }

// SetSelf replaces this node's own record, if it differs.
func (r *Roster) SetSelf(rec core.Member) {
	if rec != r.Self {
		r.noteHints(&r.Self, &rec)
		r.Self = rec
		r.SelfChanged()
	}
}

// noteHints counts a change of what a member's record says about its hints.
func (r *Roster) noteHints(old, rec *core.Member) {
	if holds := rec.MayHoldHints(); holds != old.MayHoldHints() || holds && rec.Undelivered != old.Undelivered {
		r.Revision.Copies++
	}
}

// SelfChanged marks this node's own record as changed, so that peers get it soon.
func (r *Roster) SelfChanged() {
	r.Self.Heartbeat++
	r.Self.Changed = r.Self.Heartbeat
	r.Revision.Records++
	r.Revision.News++
}

// index returns the index of a peer in Peers, or the index at which to insert it.
func (r *Roster) index(n id.Node) (int, bool) {
	return slices.BinarySearchFunc(r.Peers, n, func(p *Peer, n id.Node) int { return cmp.Compare(p.Record.ID, n) })
}

// Peer returns another member.
func (r *Roster) Peer(n id.Node) (*Peer, bool) {
	if i, ok := r.index(n); ok {
		return r.Peers[i], true
	}
	return nil, false
}

// Record returns the newest record of a member, which may be this node.
func (r *Roster) Record(n id.Node) (core.Member, bool) {
	if n == r.Self.ID {
		return r.Self, true
	}
	if p, ok := r.Peer(n); ok {
		return p.Record, true
	}
	return core.Member{}, false
}

// All returns a new slice with the records of all members, including this node,
// sorted by ID.
func (r *Roster) All() []core.Member {
	all := make([]core.Member, 0, len(r.Peers)+1)
	for _, p := range r.Peers {
		all = append(all, p.Record)
	}
	i, _ := r.index(r.Self.ID)
	return slices.Insert(all, i, r.Self)
}

// DisksOf returns the disks of a layout's members, except of those that were removed.
func (r *Roster) DisksOf(l *ring.Layout) []decision.Disk {
	var disks []decision.Disk
	for _, member := range l.Members() {
		if rec, ok := r.Record(member.ID); ok {
			disks = append(disks, rec.Disk())
		}
	}
	return disks
}

// IsKnown reports whether a node is a member.
func (r *Roster) IsKnown(n id.Node) bool {
	_, ok := r.Record(n)
	return ok
}

// MayLackMembers reports whether the decisions or the layouts show that there are members whose records have not arrived yet.
func (r *Roster) MayLackMembers() bool {
	decisions, l := &r.topology.Decisions, r.topology.Layouts.Newest()
	if l == nil {
		return false
	}
	lacksVoter := slices.ContainsFunc(decisions.Voters, func(d decision.Disk) bool {
		_, removed := decisions.FindRemoved(d)
		return !r.IsKnown(d.Node) && !removed
	})
	lacksOwner := slices.ContainsFunc(l.Members(), func(m ring.Member) bool { return !r.IsKnown(m.ID) && !r.IsGone(m.ID, l) })
	return lacksVoter || lacksOwner || decisions.HasMovedPast(l.Name())
}

// IsGone reports whether a member of a layout was removed from the cluster.
func (r *Roster) IsGone(n id.Node, l *ring.Layout) bool {
	return !r.IsKnown(n) && l.Has(n) && r.topology.AnyDecisions(func(s *decision.State) bool { return s.IsGone(n, l.Name()) })
}

// IsAlive reports whether a member is this node, or counts as alive.
func (r *Roster) IsAlive(n id.Node) bool {
	p, ok := r.Peer(n)
	return n == r.Self.ID || ok && p.Health.Status == core.Alive
}

// IsDead reports whether a member does not answer.
func (r *Roster) IsDead(n id.Node) bool {
	p, ok := r.Peer(n)
	return ok && p.Health.Status == core.Dead
}

// Hears reports whether a member is known to be alive in this cluster.
func (r *Roster) Hears(n id.Node) bool {
	p, ok := r.Peer(n)
	return ok && p.Health.EverHeard && p.Health.Status == core.Alive
}

// Missing returns the members of the newest layout that this node does not hear.
func (r *Roster) Missing() []string {
	var missing []string
	for _, member := range r.topology.Layouts.Newest().Members() {
		if member.ID != r.Self.ID && !r.Hears(member.ID) {
			missing = append(missing, string(member.ID))
		}
	}
	return missing
}

// Check returns an error if no valid node can have this record.
func Check(m core.Member) error {
	if _, err := id.ParseNode(string(m.ID)); err != nil {
		return err
	}
	if m.Addr == "" || len(m.Addr) > MaxAddrBytes {
		return fmt.Errorf("the address of %s has %d bytes; 1 to %d are allowed", m.ID, len(m.Addr), MaxAddrBytes)
	}
	if len(m.Zone) > MaxNameBytes || len(m.Datacentre) > MaxNameBytes {
		return fmt.Errorf("the zone or datacentre of %s is too long; at most %d bytes are allowed", m.ID, MaxNameBytes)
	}
	if !utf8.ValidString(m.Zone) || !utf8.ValidString(m.Datacentre) || !utf8.ValidString(m.Addr) {
		return fmt.Errorf("the address, zone or datacentre of %s is not valid UTF-8", m.ID)
	}
	if m.Weight == 0 {
		return fmt.Errorf("the weight of %s is 0; at least 1 is needed", m.ID)
	}
	if m.State < core.Joining || m.State > core.Left {
		return fmt.Errorf("the state of %s is %d; %d to %d are allowed", m.ID, m.State, core.Joining, core.Left)
	}
	return nil
}
