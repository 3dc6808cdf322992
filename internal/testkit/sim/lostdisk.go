package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A node can lose its disk in two ways: it returns with an empty disk or with an old copy. Its
// durable state then goes back, which is allowed in no other case. excuses.go lists what the
// checkers accept then. All other promises hold. Faults leave at most maxLostDisks nodes with lost
// data that is not yet restored. Operators that replace disks (swap.go) do not look at that.

// lostDiskState is what the simulator knows about the lost disks of a node.
type lostDiskState struct {
	seeds       []string        // for a start with an empty disk; nil: it has never started so
	lacksSeeds  bool            // the first node starts without these seeds, so the members must find it
	covered     []version.Clock // clocks of its lost replicas and hints, by index of the key
	newestStamp core.Stamp      // the newest one that the node had used before it got an old copy
	lostStamp   core.Stamp      // the newest one of all its lost disks
	planned     bool            // an operator has replaced the latest lost disk, when the node was allowed to stop
	replacedAt  time.Duration   // when the node last got another disk
	hasLostData bool            // a disk of the node has been replaced or damaged
	notRestored bool            // some lost data is not restored
	discard     discardState
	kept        keptRecords
	lastKept    kvstore.Lost  // the ranges whose records it has last kept while it ran
	keptAt      time.Duration // when
	// provablyOld is set if the process runs on an old copy that other nodes can certainly
	// recognize. wrongClock is set if the wall clock was wrong at its start, so that it may not
	// show the age of the disk.
	provablyOld, wrongClock bool
	revertedOld             bool // a Cluster has given the node an old copy, which others may not recognize
	// unverifiedUntil is when the node's latest view ended in which its disk was not verified, or when it got its first view.
	unverifiedUntil time.Duration
	// avoidedPeersUntil is when the node's latest view ended in which avoidsPeers was true.
	avoidedPeersUntil time.Duration
	// showsCopy is set from the restore of a copy until a minute after its verification. The disk has the proof of its age for so long.
	showsCopy bool
	// onOldCopy is set while the disk is a copy that is older than id.MaxDiskAge.
	onOldCopy   bool
	pair        int        // Fault.Pair of the node's latest old copy
	hasSetAside bool       // the data directory has data that the node has set aside
	firstStamp  core.Stamp // of the layouts on the disk when the process began
}

// avoidsPeers reports whether a node has set an old disk aside, and does not use a running member of its datacentre, because that
// member's disk is not verified yet.
func (p *process) avoidsPeers() bool {
	return p.lostDisk.hasSetAside && p.view != nil && slices.ContainsFunc(p.view.Peers, func(q core.Peer) bool { return q.Avoided && !q.Remote })
}

// diskCopy is a copy of the disk of a running node.
type diskCopy struct {
	data     table
	instance uint64
}

// LostDiskStats counts lost disks and their effects.
type LostDiskStats struct {
	Wiped           uint64 // disks replaced by empty ones
	WithoutSeeds    uint64 // those of the first node, after which it started without seeds
	SecondClusters  uint64 // clusters that it formed then, because no member reached it in time
	Swapped         uint64 // disks that operators have replaced when their nodes were allowed to stop
	Damaged         uint64 // ranges that nodes have discarded
	Salvaged        uint64 // times that an operator has salvaged kept records
	YoungCopies     uint64 // restored copies up to id.MaxDiskAge old
	OldCopies       uint64 // restored copies that were older
	OldPairs        uint64 // pairs of those that were restored together
	EarlierInstance uint64 // restored copies from before the disk was last empty
	Checked         uint64 // starts that waited until peers had confirmed the disk
	SetAside        uint64 // disks that nodes have set aside as old copies
	KeysKept        uint64 // keys with new writes that nodes have kept from these disks
	VersionsAside   uint64 // acknowledged versions that only these disks had, and that the nodes could not keep
	Versions        uint64 // versions that a disk has lost
	VersionsGone    uint64 // acknowledged versions that all disks have lost
}

// drawLostDisks adds lost disks to two fifths of the runs that have anti-entropy and more than
// one replica. It has random numbers of its own, so that the other runs do not change.
func (p *Plan) drawLostDisks(rng, clocks *rand.Rand) {
	count := p.times(pick(rng, 0, 0, 0, 8, 16))
	if p.HintsOnly || p.AntiEntropy == 0 || p.N == 1 || count == 0 {
		return
	}
	p.TTL = max(p.TTL, id.MaxDiskAge+minTTL)
	for range count {
		f := Fault{At: drawTime(rng, p.Length), For: drawDuration(rng), Kind: Wipe, Nodes: 1 << rng.IntN(p.Nodes)}
		if rng.IntN(2) == 0 {
			f.Kind = Restore
			f.By = drawAge(rng)
			f.At = max(f.At, f.By)
		}
		if f.At > p.Length {
			continue
		}
		f.For = min(f.For, p.Length-f.At)
		p.Faults = append(p.Faults, f)
		if f.Kind == Restore && clocks.IntN(2) == 0 { // the machine's clock was restored with the disk
			p.Faults = append(p.Faults, f.clock(f.For+drawTime(clocks, time.Minute)))
		}
		for _, at := range []time.Duration{f.At - f.By, f.At - drawTime(rng, 2*time.Second), f.At + f.For} {
			p.Bursts = append(p.Bursts, p.drawBurst(rng, max(0, at), time.Second+drawTime(rng, 4*time.Second)))
		}
	}
}

// clock returns the fault for a machine whose clock was restored with the disk. Its clock shows
// the time of the copy until length has passed.
func (f Fault) clock(length time.Duration) Fault {
	return Fault{At: f.At, For: length, Kind: Skew, Nodes: f.Nodes, By: -f.By}
}

// drawAge draws the age of a restored copy: very young, up to id.MaxDiskAge, or older.
func drawAge(rng *rand.Rand) time.Duration {
	switch rng.IntN(4) {
	case 0:
		return time.Second + drawTime(rng, 20*time.Second)
	case 1:
		return drawTime(rng, id.MaxDiskAge)
	}
	return id.MaxDiskAge + drawTime(rng, id.MaxDiskAge)
}

// copyDisk makes the copy that fault i will restore.
func (w *injector) copyDisk(i int) {
	for _, p := range w.nodes {
		if p.isIn(w.plan.Faults[i].Nodes) && p.up && p.joined {
			w.trace.printf(w.now, "the disk of %v is copied", p.id)
			w.diskCopies[i] = &diskCopy{data: p.disk.durable(), instance: p.instance}
			if withGuarded && w.guarded != nil {
				w.guarded.noteCopy(i, p)
			}
		}
	}
}

// discardCopies keeps faults from restoring the disks of a node that was removed by force, or whose loss was accepted.
// The runbook says that they must never run again, because they would go on as a second cluster.
func (w *injector) discardCopies(p *process) {
	for i := range w.diskCopies {
		if p.isIn(w.plan.Faults[i].Nodes) {
			delete(w.diskCopies, i)
		}
	}
}

// loseDisk ends a node and replaces its disk, for the faults Wipe and Restore. It returns false
// if the node may not lose its disk now.
func (w *injector) loseDisk(i int, f *Fault, p *process) bool {
	old := w.diskCopies[i]
	if !p.up || !p.joined || f.Kind == Restore && old == nil {
		return false
	}
	if f.Pair != 0 && old.instance != p.instance {
		return false // the disk may have been removed, so the node would start again with an empty one, beside the other old copy
	}
	if f.Pair == 0 && !w.mayLoseDisk(p) || f.Pair != 0 && !w.joinOldPair(p, f) {
		return false
	}
	seeds, provable := knownAddrs(p), f.Pair != 0 || w.isProvablyOld(p, f.By)
	if seeds == nil { // the first node has crashed before it stored a peer; operators give it --join, as the manual says
		seeds = w.memberAddrs(p)
	}
	if withGuarded && w.guarded != nil && f.Kind == Restore {
		w.guarded.noteRestore(i, p, f.By)
	}
	if w.rng.IntN(2) == 0 {
		w.crash(p)
	} else {
		w.stop(p)
	}
	p.downBy = i
	s := &w.report.Stats.LostDisks
	switch {
	case f.Kind == Wipe:
		s.Wiped++
		w.startEmpty(p, seeds, nil)
		if p.index == 0 && w.isKnownToAll(p) && w.plan.Seed%2 == 1 {
			s.WithoutSeeds++
			p.lostDisk.lacksSeeds = true
		}
	case f.By > id.MaxDiskAge:
		s.OldCopies++
		w.replaceDisk(p, old.data)
		p.lostDisk.provablyOld, p.lostDisk.onOldCopy, p.lostDisk.pair = provable, true, f.Pair
	default:
		s.YoungCopies++
		w.replaceDisk(p, old.data)
	}
	if f.Kind == Restore && p.instance != old.instance { // the copy was made before the disk was wiped
		s.EarlierInstance++
		p.instance = old.instance
		p.loseVotes()
	}
	return true
}

// isKnownToAll reports whether all other members run and know the address of p, which stays. Otherwise nobody may be left
// to call it, and an operator must give it seeds.
func (w *injector) isKnownToAll(p *process) bool {
	isUnaware := func(q *process) bool {
		return q != p && q.created && !q.outsider && (!q.up || !slices.Contains(knownAddrs(q), p.addr))
	}
	return p.index != w.movingNode && len(w.memberAddrs(p)) > 0 && !slices.ContainsFunc(w.nodes, isUnaware)
}

// checkSecondCluster judges the first view of a process that serves in a cluster of its own. A first node without seeds may
// form one only if faults have kept the members from calling it.
func (w *world) checkSecondCluster(p *process) {
	if !p.lostDisk.lacksSeeds {
		return
	}
	w.report.Stats.LostDisks.SecondClusters++
	isCaller := func(q *process) bool { return q != p && q.up && q.joined && q.home == p.home && q.born <= p.born }
	undisturbed := len(w.activeFaults) == 0 && w.lastDisturbance <= p.born && w.plan.Noise == Fault{} && !w.operatorsActive()
	if undisturbed && slices.ContainsFunc(w.nodes, isCaller) {
		w.fail("second cluster", "%v forms a cluster of its own, although the members can call it", p.id)
	}
}

// provableAfter is how long a process must have run until its peers have stored one of its stamps.
const provableAfter = 3 * time.Minute

// isProvablyOld reports whether enough peers certainly remember a newer disk stamp than a copy
// of this age has. That is so if there were no faults for long enough that the peers have heard
// a recent stamp. If wall clocks have jumped, stamps are less exact, and the copy must be
// older.
func (w *facts) isProvablyOld(p *process, age time.Duration) bool {
	if p.view == nil || p.view.Unverified || w.now-p.lostDisk.unverifiedUntil < time.Minute {
		return false // a node tells its peers no new stamps until its disk is verified, which a cut between datacentres can prevent
	}
	return (w.skewCount == 0 || age > id.MaxDiskAge+2*time.Minute) && w.now-p.born > provableAfter && w.undisturbedSince(w.now-time.Minute)
}

// carryOver returns the records that a process keeps from a disk that it sets aside.
func (w *world) carryOver(p *process, layouts []*ring.Layout) (kept table) {
	err := replica.CarryOver(p.disk, p.id, p.start, layouts, func(batch []kvstore.Write) error {
		for _, write := range batch {
			kept.apply(write)
		}
		return nil
	})
	if err != nil {
		w.fail("store", "%v cannot read the old copy of its disk: %v", p.id, err)
	}
	return kept
}

// mayLoseDisk reports whether p may lose its disk now. At most maxLostDisks nodes may have lost
// data that is not yet restored.
func (w *injector) mayLoseDisk(p *process) bool {
	w.updateRestored()
	incomplete := 0
	for _, q := range w.nodes {
		if (q.lostDisk.notRestored || w.crew.awaitsRemoval(q)) && q != p {
			incomplete++
		}
	}
	return w.allJoined() && incomplete < w.maxLostDisks() && !w.hasOldPair()
}

// knownAddrs returns the addresses of the members that a running process knows.
func knownAddrs(p *process) []string {
	var addrs []string
	for _, m := range p.ctl.control.Status().Members {
		if m.ID != p.id && m.State != core.Left {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// setDiskAside replaces an old copy of a disk by an empty one, as a real node does. The node
// joins the members that it knew.
func (w *world) setDiskAside(p *process, reason error) {
	w.report.Stats.LostDisks.SetAside++
	seeds, layouts := knownAddrs(p), p.ctl.control.Status().Layouts.Live
	if removed, ok := errors.AsType[*core.RemovedSourceError](reason); ok {
		seeds = []string{removed.Informant}
	}
	p.disk.Sync(p.disk.Last())
	w.noteSynced(p)
	w.endProcess(p)
	var kept table
	if !errors.Is(reason, core.ErrFormerHolder) {
		kept = w.carryOver(p, layouts)
	}
	w.report.Stats.LostDisks.KeysKept += uint64(len(kept))
	w.trace.printf(w.now, "%v sets its data aside and keeps %d keys: %v", p.id, len(kept), reason)
	w.emit(diskSetAside{p, kept})
	w.startEmpty(p, seeds, kept)
	p.lostDisk.hasSetAside = true
	w.lastDisturbance = w.now
	w.start(p)
}

// startEmpty gives a process that has ended a disk with only the kept records.
func (w *world) startEmpty(p *process, seeds []string, kept table) {
	p.lostDisk.seeds = seeds
	p.lostDisk.lacksSeeds = false
	p.joined = false
	w.replaceDisk(p, kept)
	p.instance = w.rng.Uint64()
}

// replaceDisk replaces the disk of a process that has ended, and records what is lost.
func (w *world) replaceDisk(p *process, data table) {
	own, kept := p.durable, p.hints.durable
	oldCopy := slices.ContainsFunc(data, func(r row) bool { return kvstore.IsControlKey(r.key) })
	p.disk.replace(data)
	p.lostDisk.replacedAt = w.now
	w.loadDisk(p)
	w.loseKept(p)
	p.loseVotes()
	p.lostDisk.hasLostData, p.lostDisk.showsCopy = true, oldCopy
	if p.lostDisk.covered == nil {
		p.lostDisk.covered = make([]version.Clock, len(w.history.keys))
	}
	for _, k := range w.history.keys {
		i := k.index
		k.blockingReads = blockingReads{}
		before := own[i].Clock.Join(kept[i].Clock)
		p.lostDisk.covered[i] = p.lostDisk.covered[i].Join(before)
		if oldCopy {
			k.reverted.AddAll(k.lost) // the copy may bring them back
			// The copy also lacks what the node has not got back since an earlier loss of its disk.
			had, _ := k.CoveredBy(p.lostDisk.covered[i])
			has, _ := k.CoveredBy(p.durable[i].Clock)
			k.reverted.AddAll(k.notRestored.And(had).Minus(has))
		}
		w.history.noteDurable(k, p.durableClock(i))
		w.history.noteDiskLoss(k, own[i].Clock, before, p.durable[i].Clock, oldCopy)
	}
	if p.lostDisk.lostStamp.Older(p.stamp) {
		p.lostDisk.lostStamp = p.stamp
	}
	if oldCopy {
		p.lostDisk.newestStamp = p.lostDisk.lostStamp
	}
	p.stamp, p.lostDisk.planned = core.Stamp{}, false
	w.forgetLostLayouts(p.home)
	p.lostDisk.notRestored, p.lostDisk.provablyOld, p.lostDisk.revertedOld = true, false, false
	p.lostDisk.onOldCopy, p.lostDisk.hasSetAside = false, false
	w.lossEvents++
}

// forgetLostLayouts forgets the layouts of a datacentre if each disk that has seen its reads move is lost. The remaining nodes cannot
// know of that layout, and go on from an earlier one.
func (w *facts) forgetLostLayouts(home int) {
	dc := &w.datacentres[home]
	moved := core.Stamp{Layout: dc.moved, Phase: core.PhaseMoved}
	remembers := func(p *process) bool { return p.home == home && !p.stamp.Older(moved) }
	if !dc.moved.IsZero() && !slices.ContainsFunc(w.nodes, remembers) {
		dc.stamp, dc.moved = core.Stamp{}, ring.Name{}
	}
}

// noteDiskLoss records what a lost disk covered and the new one does not. own is the clock of
// the lost replica, before that of the lost replica and hint together, and after that of the
// new replica.
func (h *history) noteDiskLoss(k *keyHistory, own, before, after version.Clock, oldCopy bool) {
	still, _ := k.CoveredBy(after)
	owned, _ := k.CoveredBy(own)
	if oldCopy {
		k.reverted.AddAll(owned.Minus(still))
	}
	all, _ := k.CoveredBy(before)
	k.notRestored.AddAll(all.Minus(still))
	h.report.Stats.LostDisks.Versions += uint64(owned.Minus(still).Count())
	h.markLost(k, before)
}

// markLost marks the mints that a clock covers and no disk does as lost.
func (h *history) markLost(k *keyHistory, before version.Clock) {
	gone, _ := k.CoveredBy(before)
	gone.Each(func(i int) {
		if h.countHolders(k, k.mints[i].dot) == 0 {
			h.addLost(k, i)
		}
	})
}

// addLost marks a mint that no disk has any more.
func (h *history) addLost(k *keyHistory, i int) {
	k.lost.Add(i)
	if k.mixed != nil {
		k.mixed.lost.Add(i)
	}
}

// noteRemoved handles the durable removal of a record. If the nodes that got its data have
// since lost their disks, the data is lost.
func (h *history) noteRemoved(k *keyHistory, was version.Clock) {
	if h.lossEvents == 0 {
		return
	}
	gone, _ := k.CoveredBy(was)
	gone.Each(func(i int) {
		d := k.mints[i].dot
		if h.countHolders(k, d) == 0 && h.countHoldersOrLost(k, d) > 0 {
			h.addLost(k, i)
		}
	})
}

// maxLostDisks returns how many nodes may have lost data that is not yet restored.
func (w *facts) maxLostDisks() int {
	if w.plan.Swaps {
		return 1
	}
	return max(1, (w.plan.N-1)/2)
}

// noteDurable handles a durable record. What it covers is not lost any more, but may not yet be
// at all owners.
func (h *history) noteDurable(k *keyHistory, clock version.Clock) {
	if k.lost.IsEmpty() {
		return
	}
	covered, _ := k.CoveredBy(clock)
	left := k.lost.Minus(covered)
	k.notRestored.AddAll(k.lost.Minus(left))
	k.lost = left
}

// updateRestored finds the keys that all owners have again, and the nodes that are complete if
// all keys are.
func (w *facts) updateRestored() {
	complete := true
	for _, k := range w.history.keys {
		w.history.updateKeyRestored(k)
		complete = complete && k.notRestored.IsEmpty()
	}
	for _, p := range w.nodes {
		p.lostDisk.notRestored = p.lostDisk.notRestored && (!complete || !p.joined || !p.up)
	}
}

// updateKeyRestored removes the mints that all owners durably have from notRestored
// and reverted, and also those that are lost or removed. All layouts that any node uses
// count.
func (h *history) updateKeyRestored(k *keyHistory) {
	if k.notRestored.IsEmpty() {
		return
	}
	left := k.notRestored.Minus(k.lost).Minus(k.removed)
	everywhere := left.Clone()
	for _, l := range h.layoutsInUse() {
		for _, owner := range l.Owners(l.At(k.position())) {
			has, _ := k.CoveredBy(h.nodes[peerIndex(owner)].durable[k.index].Clock)
			everywhere = everywhere.And(has)
		}
	}
	k.notRestored = left.Minus(everywhere)
	k.reverted = k.reverted.And(k.notRestored)
}

// layoutsInUse returns the layouts that any running node uses, and the newest ones.
func (w *facts) layoutsInUse() []*ring.Layout {
	var all []*ring.Layout
	for i := range w.datacentres {
		all = append(all, w.datacentres[i].layouts...)
	}
	for _, p := range w.nodes {
		if p.up && p.view != nil {
			all = append(all, p.view.Layouts.Live...)
		}
	}
	return all
}

// noteLayoutRegained records that a node uses its newest layout from before the loss of its
// disk again. Blocking reads that began earlier are not checked, like those during the loss itself.
func (w *facts) noteLayoutRegained(p *process, before core.Stamp) {
	if before.Older(p.lostDisk.newestStamp) && !p.stamp.Older(p.lostDisk.newestStamp) {
		w.lossEvents++
	}
}

// noteDiskCheck records the layouts with which a process begins, and counts it if it waits until peers have confirmed the disk.
func (w *facts) noteDiskCheck(p *process) {
	p.lostDisk.firstStamp = p.ctl.control.Status().Layouts.Stamp()
	if p.waitsForDiskCheck() {
		w.report.Stats.LostDisks.Checked++
		w.trace.printf(w.now, "%v waits for %s", p.id, p.ctl.control.Status().WaitsFor)
	}
}

// waitsForDiskCheck reports whether a process waits until peers have confirmed that its disk is
// not an old copy. It serves no data until then.
func (p *process) waitsForDiskCheck() bool {
	return p.up && p.view == nil && p.ctl != nil && strings.HasPrefix(p.ctl.control.Status().WaitsFor, "confirmation that its disk")
}

// String lists the counts.
func (s *LostDiskStats) String() string {
	return fmt.Sprintf("%d wiped, %d of a first node without seeds, with %d second clusters, %d replaced by operators, %d damaged, %d salvaged, %d young copies restored, %d old ones, %d pairs, %d of earlier instances; %d starts waited for confirmation, %d disks set aside with %d keys kept and %d acknowledged versions left behind; %d versions were on lost disks, %d acknowledged ones are lost",
		s.Wiped, s.WithoutSeeds, s.SecondClusters, s.Swapped, s.Damaged, s.Salvaged, s.YoungCopies, s.OldCopies, s.OldPairs, s.EarlierInstance, s.Checked, s.SetAside, s.KeysKept, s.VersionsAside, s.Versions, s.VersionsGone)
}

// safeW returns the smallest W with which no acknowledged write may be lost with disks.
func (w *facts) safeW() int {
	switch {
	case w.plan.Swaps:
		return w.plan.W
	case w.report.Stats.LostDisks.OldPairs > 0:
		return max(w.maxLostDisks(), 2) + 1
	}
	return w.maxLostDisks() + 1
}
