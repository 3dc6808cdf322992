package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A node with a damaged block discards a range of its store. It keeps the readable records of this range (kept.go). The
// checkers treat the others like those of a wiped disk.

// scrubInterval is so short that scrubbing meets other faults.
const scrubInterval = 5 * time.Minute

// discardState is what the simulator knows about the latest range that a node has discarded.
type discardState struct {
	lostHints uint64 // the core.Member.LostHints that announces the latest loss of hints
	start     uint64 // of the process that has found the damage
	hints     bool   // it had hints, which are not all replaced yet
	// votelessStart is the number of the node's next start, if the range had guarded keys.
	votelessStart int
}

// drawDamage adds damaged blocks to a fifth of the runs that have anti-entropy and more than one replica. It has random
// numbers of its own, so that the other runs do not change.
func (p *Plan) drawDamage(rng *rand.Rand) {
	if rng.IntN(5) == 0 {
		p.addDamage(rng)
	}
}

// WithDamage adds damaged blocks to a plan, if its settings allow that.
func (p *Plan) WithDamage() *Plan {
	p.addDamage(core.Stream(p.Seed, "sim/more-damage"))
	p.sortFaults()
	return p
}

func (p *Plan) addDamage(rng *rand.Rand) {
	if p.HintsOnly || p.AntiEntropy == 0 || p.N == 1 {
		return
	}
	for range p.times(pick(rng, 12, 24)) {
		f := Fault{At: drawTime(rng, p.Length), For: pick(rng, 0, time.Second, drawDuration(rng)), Kind: Damage, Nodes: 1 << rng.IntN(p.Nodes)}
		if len(p.Faults) > 0 && rng.IntN(2) == 0 { // it meets another fault, or the layout change that follows
			f.At = min(p.Length, p.Faults[rng.IntN(len(p.Faults))].At+drawTime(rng, 20*time.Second))
		}
		if rng.IntN(3) == 0 { // several nodes at once
			f.Nodes |= uint32(rng.IntN(1 << p.Nodes))
		}
		f.For = min(f.For, p.Length-f.At)
		p.Faults = append(p.Faults, f)
		for _, at := range []time.Duration{f.At - drawTime(rng, 2*time.Second), f.At + f.For} {
			p.Bursts = append(p.Bursts, p.drawBurst(rng, max(0, at), time.Second+drawTime(rng, 4*time.Second)))
		}
	}
}

// damageDisk ends a node, and lets it discard a range of its store. The nodes of one fault discard the same range. If the
// node may not lose data now, all its records stay readable, like those beside a damaged block of another table.
func (w *injector) damageDisk(i int, p *process) bool {
	if !p.up || !p.joined || !w.allJoined() && !w.plan.Swaps {
		return false
	}
	mayLose := w.mayLoseDisk(p)
	w.crash(p)
	p.downBy = i
	p.disk.Recover()
	w.loadDisk(p)
	if w.damagedRanges[i] == nil {
		w.damagedRanges[i] = w.drawRange(p.disk.data)
	}
	w.discard(p, w.damagedRanges[i], func(row) bool { return mayLose && w.rng.IntN(2) == 0 })
	return true
}

// drawRange draws some neighbouring records. They often begin with replicas, and otherwise with any kind of record.
func (w *injector) drawRange(data table) kvstore.Lost {
	var kinds []int // the index of the first record of each kind
	for i := range data {
		if i == 0 || data[i].key[0] != data[i-1].key[0] {
			kinds = append(kinds, i)
		}
	}
	kind := max(0, w.rng.IntN(len(kinds)+2)-2)
	first := kinds[kind] + w.rng.IntN(append(kinds, len(data))[kind+1]-kinds[kind])
	last := min(len(data)-1, first+w.rng.IntN(pick(w.rng, 1, 8, 64)))
	return kvstore.Lost{{From: data[first].key, To: append(slices.Clip(data[last].key), 0)}}
}

// discard removes some ranges from the disk of a process that has ended, unless the node refuses that.
func (w *injector) discard(p *process, lost kvstore.Lost, unreadable func(row) bool) {
	data := slices.Clone(p.disk.data)
	var d node.Discard
	var name uint64
	for range 1 + w.rng.IntN(2) { // a crash before the keys are removed repeats it
		var err error
		name = w.rng.Uint64() | 1
		if d, err = node.PlanDiscard(&Disk{data: data}, p.id, lost, name); err != nil {
			w.trace.printf(w.now, "%v discards nothing: %v", p.id, err)
			return
		}
		for _, write := range d.Writes {
			data.apply(write)
		}
	}
	w.trace.printf(w.now, "%v discards %x: data of %v, hints of %v, its vote: %v", p.id, d.Lost, d.Data, d.Hints, d.Vote)
	w.report.Stats.LostDisks.Damaged++
	w.emit(rangesDiscarded{p, d.Lost})
	own, hinted := p.durable, p.hints.durable
	guarded := slices.ContainsFunc(data, func(r row) bool { return kvstore.IsGuardedKey(r.key) && d.Lost.Has(r.key) })
	w.keep(p, lost, slices.DeleteFunc(slices.Clone(data), func(r row) bool { return !lost.Has(r.key) || unreadable(r) }))
	p.disk.replace(slices.DeleteFunc(data, func(r row) bool { return d.Lost.Has(r.key) }))
	w.loadDisk(p)
	if len(d.Hints) == 0 {
		name = p.lostDisk.discard.lostHints
	}
	p.lostDisk.discard = discardState{start: p.start, lostHints: name, hints: p.lostDisk.discard.hints && p.lostDisk.notRestored || len(d.Hints) > 0}
	p.lostDisk.hasLostData = true
	if lost.Overlaps(kvstore.AllGuarded()) {
		p.loseVotes()
	}
	if guarded {
		p.lostDisk.discard.votelessStart = p.starts + 1
	}
	for _, k := range w.history.keys {
		var replica, hint version.Clock
		key := k.stored()
		if d.Lost.Has(key.Data()) {
			replica = own[k.index].Clock
		}
		if d.Lost.Has(key.Hint()) {
			hint = hinted[k.index].Clock
		}
		if d.Lost.Has(key.Data()) || d.Lost.Has(key.Hint()) {
			w.noteDiscarded(p, k, replica, replica.Join(hint))
		}
	}
}

// noteDiscarded records that a node has lost the replica or the hint of a key. all is the clock of both.
func (w *facts) noteDiscarded(p *process, k *keyHistory, replica, all version.Clock) {
	if p.lostDisk.covered == nil {
		p.lostDisk.covered = make([]version.Clock, len(w.history.keys))
	}
	k.blockingReads = blockingReads{}
	p.lostDisk.covered[k.index] = p.lostDisk.covered[k.index].Join(all)
	w.history.noteDiskLoss(k, replica, all, p.durable[k.index].Clock, false)
	p.lostDisk.notRestored = true
	w.lossEvents++
}

// overlooksDiscard reports whether a node that knows p as m cannot know what p lacks. It still takes the process that has
// found the damage for alive, or p has lost hints and has not told it, because p is unreachable.
func (w *injector) overlooksDiscard(p *process, m *telemetry.MemberStatus) bool {
	d := p.lostDisk.discard
	if d.hints {
		w.updateRestored()
	}
	hintsAreOverlooked := d.hints && p.lostDisk.notRestored && (m == nil || m.LostHints != d.lostHints)
	return hintsAreOverlooked || d.start != 0 && m != nil && m.Status == core.Alive && m.Start == d.start
}
