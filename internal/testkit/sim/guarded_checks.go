package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Guarded keys keep their promises under all faults, with two exceptions. Each ends the histories of the affected keys, and
// clients go on with new keys:
//
//   - An operator accepts that partitions have lost too many disks.
//   - A node votes with an old copy of its disk, because no peer that it reaches remembers a newer stamp or vote.

// guardedDisks is what the simulator knows about the votes of the disks.
type guardedDisks struct {
	guard   ring.Name       // the newest one in any view
	latest  *decision.Guard // with that name; nil before the first one
	changed time.Duration
	copies  [maxNodes]restoredCopy
	excused []ring.Partition // whose loss that guard has accepted
	taken   []*takenCopy
}

// takenCopy is a copy of a disk that a fault will restore.
type takenCopy struct {
	fault     int
	of        *process
	later     map[*core.Accepted]bool // the votes that it lacks
	witnesses [maxNodes]witness       // by index
}

// witness is a process that has got a vote which a copy lacks. The zero witness has got none.
type witness struct {
	gen uint32
	at  time.Duration
}

// restoredCopy is an old copy of a disk on which a node runs.
type restoredCopy struct {
	names     []uint64      // with which the node has voted before; nil: there is no such copy
	at        time.Duration // when it was restored
	provable  bool          // all peers remember a newer stamp
	witnesses [maxNodes]witness
}

const (
	// lossPause is how often an operator looks whether guarded keys are lost.
	lossPause = 20 * time.Second

	// guardedSettle is how long guarded keys may need after the faults, with an operator's help.
	guardedSettle = 3 * time.Minute

	// witnessDelay is how long a process may need until its gossip has the number of a vote.
	witnessDelay = 50 * time.Millisecond

	// expiryDelay is how late a value with a TTL may expire without faults, because an owner has stored it later.
	expiryDelay = time.Second

	// eraseTimeout is how long the records of deleted keys may stay: for their outcomes, and until the last owner's turn.
	eraseTimeout = 30 * time.Minute
)

// resize changes the number of copies, if a node agrees.
func (g *guardedRun) resize() {
	g.w.crew.askWithoutWaiting(g.w.load.chooseNode(&client{rng: g.rng}), &clientop.Change{Kind: clientop.SetReplicas, Replicas: 1 + g.rng.IntN(5)})
}

// acceptLoss accepts the loss of guarded keys at each node that reports one, again and again.
func (g *guardedRun) acceptLoss() {
	g.w.queue.push(g.w.now+lossPause, g.acceptLoss)
	for p := range g.w.members() {
		if p.up && p.joined && p.view != nil && p.view.Guard.IsChanging() {
			if st := p.ctl.control.Status(); st.Guarded().Lost > 0 && !st.VotersLost && g.w.knowsAllMembers(&st) {
				g.w.crew.askWithoutWaiting(p, &clientop.Change{Kind: clientop.AcceptLoss, Force: true})
			}
		}
	}
}

// knowsAllMembers is the check that the refusal of accept-loss asks for. A node on an old disk may never have heard of the present owners.
func (w *facts) knowsAllMembers(st *telemetry.ClusterStatus) bool {
	return !slices.ContainsFunc(slices.Collect(w.members()), func(p *process) bool { return p.joined && st.Member(p.id) == nil })
}

// noteCopy notes that a fault copies the disk of a node.
func (g *guardedRun) noteCopy(fault int, p *process) {
	g.disks.taken = append(g.disks.taken, &takenCopy{fault: fault, of: p, later: map[*core.Accepted]bool{}})
}

// noteVote notes that an owner casts a vote.
func (g *guardedRun) noteVote(p *process, m *core.Accepted) {
	for _, c := range g.disks.taken {
		if c.of == p && m.Granted {
			c.later[m] = true
		}
	}
}

// noteWitness notes that a proposer gets a vote.
func (g *guardedRun) noteWitness(p *process, e *core.Envelope) {
	m := e.Msg.(*core.Accepted)
	for _, c := range g.disks.taken {
		if c.later[m] && p != c.of && e.Start == p.start && e.Deadline > g.w.mono(p) && c.witnesses[p.index].gen != p.gen {
			c.witnesses[p.index] = witness{p.gen, g.w.now}
		}
		delete(c.later, m)
	}
}

// isWitness reports whether a node has got a vote that a restored copy lacks, and still runs.
func (c *restoredCopy) isWitness(q *process) bool {
	seen := c.witnesses[q.index]
	return q.up && seen.gen == q.gen && seen.at+witnessDelay < c.at
}

// noteRestore notes that a fault gives a node an old copy of its disk.
func (g *guardedRun) noteRestore(fault int, p *process, age time.Duration) {
	w := g.w
	provable := age > 3*time.Minute && w.skewCount == 0 && w.now-p.born > 3*time.Minute && w.undisturbedSince(w.now-time.Minute)
	restored := restoredCopy{names: p.votes.used, at: w.now, provable: provable}
	i := slices.IndexFunc(g.disks.taken, func(c *takenCopy) bool { return c.fault == fault })
	restored.witnesses, g.disks.taken = g.disks.taken[i].witnesses, slices.Concat(g.disks.taken[:i], g.disks.taken[i+1:])
	if g.disks.copies[p.index] = restored; slices.ContainsFunc(w.nodes, restored.isWitness) {
		g.stats.ProvenCopies++
	}
}

// noteView looks at the guard and the disk in a node's view.
func (g *guardedRun) noteView(p *process, v *core.View) {
	w, d := g.w, &g.disks
	if v.Guard.NameOrZero().Compare(d.guard) > 0 {
		d.guard, d.changed, d.excused = v.Guard.Name, w.now, nil
		g.excuseForgottenGuard(p, d.latest, v.Guard)
		d.latest = v.Guard
		g.stats.Guards++
		w.trace.printf(w.now, "guard %v, forced %v: %v, then %v", d.guard, v.Guard.Forced, v.Guard.Live[0].Disks, v.Guard.Newest().Disks)
	}
	if v.Guard != nil && v.Guard.Forced && v.Guard.Name == d.guard {
		g.excuseAcceptedLoss(v.Guard)
	}
	old := d.copies[p.index]
	if v.Acceptor == 0 {
		return
	}
	g.checkDiscardedVotes(p, v, p.votes.used)
	d.copies[p.index] = restoredCopy{}
	if !slices.Contains(p.votes.used, v.Acceptor) {
		if p.votes.used = append(p.votes.used, v.Acceptor); v.Acceptor != p.instance {
			g.stats.Renewed++
		}
	}
	if !slices.Contains(old.names, v.Acceptor) {
		return
	}
	if old.provable && !slices.ContainsFunc(w.nodes, func(q *process) bool { return q != p && q.created && q.born > old.at-3*time.Minute }) {
		w.fail("old disk", "%v votes on guarded keys with an old copy of its disk", p.id)
	}
	for _, q := range w.nodes {
		if peer, member := v.Peer(q.id); member && peer.Status != core.Dead && old.isWitness(q) {
			w.fail("old disk", "%v votes on guarded keys with a copy of its disk, although %v has got a later vote", p.id, q.id)
		}
	}
	w.report.Stats.Excuses[unnoticedCopy]++
	g.replaceKeys(func(kvstore.Key) bool { return true })
	g.votes.excuseAll()
}

// checkAvailable checks that a request succeeds if all members have worked since shortly before it. It competes with the requests of
// other nodes, and a lost message of any guarded key makes a node avoid its peer for a while.
func (g *guardedRun) checkAvailable(p *process, call *guardedCall, r *clientop.Result) {
	w := g.w
	g.stats.Answers++
	stable := g.disks.changed+10*time.Second < call.began && p.view != nil && p.view.Guard != nil && !p.view.Guard.IsChanging()
	if !stable || w.lacksMajority(p.view.Guard.Newest()) || w.plan.Datacentres != nil || call.deadline-call.began < defaultRequest {
		return
	}
	if w.timeAfterWait(p, call.began, call.deadline-call.began) == 0 {
		return
	}
	needed := append(slices.Collect(w.members()), p)
	working := w.trouble.working(needed, call.began-defaultRequest, func(d delay) bool { return d.machine == core.MachineGuarded })
	if len(p.view.Guard.Newest().Owners(0)) > 2 { // a majority is left
		stopped := w.trouble.stoppedInOrder(bitsOfProcesses(needed), working, call.began) &^ (1 << p.index)
		needed = slices.DeleteFunc(needed, func(q *process) bool { return q.isIn(stopped) })
	}
	if slices.ContainsFunc(needed, func(q *process) bool {
		return !q.isIn(working) || q.view.Acceptor == 0 || q.view.Guard.NameOrZero() != g.disks.guard
	}) {
		return
	}
	if g.stats.Undisturbed++; r.Guarded == nil && r.GuardedPage == nil {
		w.verify(func() {
			if !w.mayRefuseByClock(r.Code, call.began, call.deadline-call.began, working) {
				w.fail("availability", "%v answers %v of %v with %v, although all members have worked or stopped in order", p.id, call.op, call.key.key(), r.Code)
			}
		})
	}
}

func bitsOfProcesses(all []*process) (set uint32) {
	for _, p := range all {
		set |= 1 << p.index
	}
	return set
}

// lacksMajority reports whether too few owners of some partition have a disk to form a majority. A node that is removed during a
// layout change stays an owner, but has no disk. A lost disk stays in the guard until the members decide on the next one, which
// needs an operator if too many are lost.
func (w *facts) lacksMajority(g *decision.Group) bool {
	for p := range ring.Partition(g.Layouts[0].Partitions()) {
		withDisk := 0
		for _, d := range g.Owners(p) {
			owner := w.nodes[peerIndex(d.Node)]
			isReplaced := owner.view != nil && owner.view.Acceptor != d.Instance
			if d.Instance != 0 && !isReplaced {
				withDisk++
			}
		}
		if withDisk < g.Majority(p) {
			return true
		}
	}
	return false
}

// checkExpired checks that a result has no value whose TTL is over, if nothing has failed since it was written.
func (g *guardedRun) checkExpired(call *guardedCall, r *clientop.Result) {
	if r.Guarded == nil || r.Guarded.Expires == 0 {
		return
	}
	for _, origin := range slices.Backward(call.key.calls) {
		if origin.lifetime == 0 || origin.write.Value.Expires != r.Guarded.Expires {
			continue
		}
		late := call.began - origin.ended - origin.lifetime
		if origin.result.Code == contract.CodeOK && late > expiryDelay && g.disks.changed < origin.began && g.w.undisturbedSince(origin.began) {
			g.w.fail("expiry", "%v has a value %v after its TTL of %v", call.key.key(), late, origin.lifetime)
		}
		return
	}
}

// checkDurable checks that a result shows no value that a power loss could take from a majority of the owners.
func (g *guardedRun) checkDurable(call *guardedCall, r *clientop.Result) {
	guard := g.disks.latest
	showsVersion := r.Guarded != nil && r.Guarded.Version != 0
	sameOwners := guard != nil && !guard.IsChanging() && g.disks.changed < call.began
	if !showsVersion || !sameOwners || call.key.retiredAt != 0 {
		return
	}
	partition := guard.At(call.key.name.Position())
	owners, behind := guard.Live[0].Owners(partition), 0
	for _, d := range owners {
		if g.lacksVersion(d, call.key, r.Guarded.Version) {
			behind++
		}
	}
	if len(owners)-behind < guard.Live[0].Majority(partition) {
		g.w.fail("durable", "%v shows version %d of %v, which %d of its %d owners have not synced", call.node.id, r.Guarded.Version, call.key.key(), behind, len(owners))
	}
}

// lacksVersion reports whether an owner's synced record is older than a version, although no fault has destroyed its votes.
func (g *guardedRun) lacksVersion(owner decision.Disk, k *guardedKey, version uint64) bool {
	record := g.w.nodes[peerIndex(owner.Node)].disk.durableValue(k.key().Data())
	_, accepted, _, _ := guarded.Inspect(record)
	mayBeErased := accepted == 0 // after a later delete
	return !mayBeErased && uint64(accepted) < version && g.w.crew.hasVotes(owner)
}

// checkCopies checks that all owners get the same values without a request, and that no status says otherwise in the end.
func (g *guardedRun) checkCopies() {
	w := g.w
	for end := w.now + guardedSettle + 2*w.plan.AntiEntropy; w.plan.AntiEntropy > 0 && !w.aborted; w.runUntil(w.now + 5*time.Second) {
		lack := g.findLack()
		if lack == "" {
			return
		}
		if w.now > end {
			w.fail("copies", "%s, %v after all faults have ended", lack, w.now-w.healedAt)
			return
		}
	}
}

// findLack describes an owner that lacks a value which a majority has, or that is said to lack one.
func (g *guardedRun) findLack() string {
	for p := range g.w.members() {
		if !p.up || p.view == nil || p.view.Guard == nil {
			continue
		}
		if st := p.ctl.control.Status(); len(st.Guarded().Behind) > 0 {
			return fmt.Sprintf("%v says that %v lack guarded keys", p.id, st.Guarded().Behind)
		}
		for _, k := range g.keys {
			owners := p.view.Guard.Live[0].Owners(p.view.Guard.At(k.name.Position()))
			have := map[uint64][]core.Ballot{} // by version
			for q := range g.w.members() {
				if slices.ContainsFunc(owners, func(d decision.Disk) bool { return d.Node == q.id }) {
					record, _ := q.disk.Get(k.key().Data())
					_, accepted, v, _ := guarded.Inspect(record)
					have[v.Version] = append(have[v.Version], accepted)
				}
			}
			newest := slices.Max(slices.Collect(maps.Keys(have)))
			if newest != 0 && 2*len(have[newest]) > len(owners) && hasOwnerBehind(have, newest) {
				return fmt.Sprintf("an owner lacks version %d of %v", newest, k.key())
			}
		}
	}
	return ""
}

// hasOwnerBehind reports whether an owner has missed a version. One that has accepted an undecided delete of it has not.
func hasOwnerBehind(ballots map[uint64][]core.Ballot, version uint64) bool {
	for other, accepted := range ballots {
		if other != version && slices.Min(accepted) < slices.Max(ballots[version]) {
			return true
		}
	}
	return false
}

// checkEnd deletes all keys when the cluster has healed, judges their histories, and waits until no node has a record.
func (g *guardedRun) checkEnd() {
	w := g.w
	for end := w.now + guardedSettle; g.isChanging() && w.now < end; {
		w.runUntil(w.now + time.Second)
	}
	g.checkCopies()
	g.checkCaches()
	keys := slices.Concat(g.retired, g.keys, g.hot, g.counter.keys)
	for _, op := range []clientop.Op{clientop.OpGuardedGet, clientop.OpGuardedWrite} {
		for _, k := range keys {
			if !g.mustSucceed(k, op) {
				return
			}
		}
	}
	for _, k := range keys {
		g.judge(k)
	}
	g.redis.checkEnd()
	if g.isChanging() {
		w.fail("guard", "the owners of guarded keys still change %v after all faults have ended", w.now-w.healedAt)
		return
	}
	from, to := kvstore.GuardedRange(0, ^ring.Position(0))
	end := w.now + eraseTimeout
	for p := range w.members() {
		for len(p.disk.data.between(from, to)) > 0 && p.up && !w.aborted {
			if w.runUntil(w.now + time.Minute); w.now > end {
				w.fail("erasure", "%v has a record of %v, %v after its delete", p.id, kvstore.GuardedKeyAt(p.disk.data.between(from, to)[0].key), eraseTimeout)
				return
			}
		}
	}
}

func (g *guardedRun) isChanging() bool {
	return slices.ContainsFunc(g.w.nodes, func(p *process) bool { return p.up && p.joined && p.view != nil && p.view.Guard.IsChanging() })
}

// mustSucceed reads or deletes a key, and reports whether one of some tries has succeeded.
func (g *guardedRun) mustSucceed(k *guardedKey, op clientop.Op) bool {
	w, code := g.w, contract.CodeOK
	for range 5 {
		call := &guardedCall{key: k, op: op}
		g.begin(call, w.load.chooseNode(&client{rng: g.rng}), longestRequest)
		for call.ended == 0 && !w.aborted {
			w.runUntil(w.now + 50*time.Millisecond)
		}
		if code = call.result.Code; call.result.Guarded != nil {
			return true
		}
		w.runUntil(w.now + lossPause)
	}
	w.fail("availability", "%v of %v ends with %v after all faults have ended", op, k.key(), code)
	return false
}

// checkDiscardedVotes reports a node that has discarded guarded keys, and votes again under one of its earlier names.
func (g *guardedRun) checkDiscardedVotes(p *process, v *core.View, names []uint64) {
	if d := &p.lostDisk.discard; d.votelessStart == p.starts {
		if d.votelessStart = 0; slices.Contains(names, v.Acceptor) {
			g.w.fail("damaged disk", "%v votes on guarded keys with the disk that has lost some", p.id)
		}
	}
}
