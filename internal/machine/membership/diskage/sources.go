package diskage

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxProvisional is how long an admitted disk stays provisional. After most voters have lost their disks, nobody can vouch for the
// new ones. A member that returns even later must not make the cluster set aside days of work.
const maxProvisional = 24 * time.Hour

// sources remembers whose data a provisional disk may have taken. A new disk is provisional until a member vouches that the disk has
// joined the present cluster, and not a node that was removed while it was off.
type sources struct {
	// Sources has the instances of this disk, of the disks that it has trusted, and of their sources, sorted. It is empty unless the disk
	// is provisional. The slice is never changed, because messages share it.
	Sources        []uint64
	sourcesChanged bool          // since they were written
	admittedAt     time.Duration // since when this process has been both provisional and a voter; 0: not yet

	// checkedBy has the instance with which each member has answered this provisional disk, and so has checked its sources.
	checkedBy map[id.Node]uint64
	// checksEnd is when a disk that has just joined is served without the checks of all members; 0: it does not wait.
	checksEnd time.Duration
	// established has the time of the latest message of each peer's disk that is not provisional.
	established map[decision.Disk]time.Duration
}

func newSources(s *stored.State) sources {
	return sources{Sources: s.Sources, checkedBy: map[id.Node]uint64{}, established: map[decision.Disk]time.Duration{}}
}

// IsProvisional reports whether the disk may have joined through removed nodes.
func (d *Disk) IsProvisional() bool { return len(d.Sources) > 0 }

func (d *Disk) setSources(instances []uint64) {
	if !slices.Equal(instances, d.Sources) {
		d.Sources, d.sourcesChanged = instances, true
		d.Revision++
	}
}

// JoinThrough makes a disk provisional that has just joined a cluster, unless the seed vouches for it.
func (d *Disk) JoinThrough(now core.Now, seed *core.Member, state *core.GossipState) {
	d.setSources([]uint64{d.roster.Self.Instance})
	d.HandleSources(now, seed, true, state)
	d.checksEnd = now.Mono + confirmTimeout
}

// AwaitsChecks reports whether a disk that has just joined still waits for the members to check its sources.
func (d *Disk) AwaitsChecks() bool { return d.checksEnd != 0 }

// advanceChecks ends that wait.
func (d *Disk) advanceChecks(now core.Now) {
	if now.Mono >= d.checksEnd || !d.hasUncheckedPeers() {
		d.checksEnd = 0
	}
}

// HandleSources handles a member's message, whose decisions this node has checked and learnt. answers says that it is the reply to
// a request of this process.
func (d *Disk) HandleSources(now core.Now, from *core.Member, answers bool, state *core.GossipState) {
	if len(state.Sources) == 0 {
		d.established[from.Disk()] = now.Mono
	}
	if !d.IsProvisional() || !answers {
		return
	}
	if state.Vouches && from.HomeID == d.roster.Self.HomeID { // another datacentre has other voters, and may have been removed whole
		d.setSources(nil)
		return
	}
	all := slices.Concat(d.Sources, state.Sources, []uint64{from.Instance})
	slices.Sort(all)
	all = slices.Compact(all)
	d.setSources(all[:min(len(all), core.MaxSources)])
	if d.checkedBy[from.ID] != from.Instance {
		d.checkedBy[from.ID] = from.Instance
		d.Revision++
	}
}

// awaitsCheck reports whether a member has yet to check the sources of this disk.
func (d *Disk) awaitsCheck(n id.Node) bool {
	if !d.IsProvisional() {
		return false
	}
	p, ok := d.roster.Peer(n)
	return !ok || d.checkedBy[n] != p.Record.Instance
}

// Vouches reports whether this node has recently heard from a majority of the voters. One of them would know if any disk among this node's
// members was removed.
func (d *Disk) Vouches(now core.Now, voters []decision.Disk) bool {
	if d.IsProvisional() {
		return false
	}
	heard := 0
	for _, voter := range voters {
		// Provisional voters do not count, because a removed node can admit new disks by itself.
		at, ok := d.established[voter]
		if ok && now.Mono-at <= id.MaxMessageAge || voter == d.roster.Self.Disk() {
			heard++
		}
	}
	if len(voters) <= 2 { // each of them takes part in every decision
		return heard >= min(len(voters), 1)
	}
	return heard >= min(len(voters)/2+1, maxConfirmations)
}

// AdvanceSources forgets the sources that no longer matter. removed has the removed instances, sorted.
func (d *Disk) AdvanceSources(now core.Now, isVoter bool, removed []uint64) {
	if isVoter && d.admittedAt == 0 {
		d.admittedAt = max(1, now.Mono)
	}
	if isVoter && now.Mono-d.admittedAt >= maxProvisional {
		d.setSources(nil)
		return
	}
	// This disk has learnt of these removals without being set aside, so the cluster knew it before tombstones could be removed.
	// If the sources stayed, the next new disk would inherit them, and would be set aside for no reason.
	d.setSources(slices.DeleteFunc(slices.Clone(d.Sources), func(instance uint64) bool {
		_, found := slices.BinarySearch(removed, instance)
		return found
	}))
}

// WriteSources writes the sources if they have changed. The batch precedes the view that trusts a new source, so the source is
// durable no later than its data.
func (d *Disk) WriteSources(out *core.Out) {
	if d.sourcesChanged {
		d.sourcesChanged = false
		stored.WriteSources(out, d.Sources)
	}
}

// WriteSourcesSoon makes WriteSources write, because the disk has lost records.
func (d *Disk) WriteSourcesSoon() { d.sourcesChanged = d.sourcesChanged || d.IsProvisional() }

// hasUncheckedPeers reports whether any member has yet to check the sources of this disk.
func (d *Disk) hasUncheckedPeers() bool {
	return d.IsProvisional() && slices.ContainsFunc(d.roster.Peers, func(p *roster.Peer) bool { return d.awaitsCheck(p.Record.ID) })
}
