package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// hintTimeout is how long hints may need after healing: the longest pause after failed
// deliveries, an attempt whose process has ended, and the scans for keys that changed during a
// delivery.
const hintTimeout = 20 * time.Second

// hintState is what the simulator knows about the hints of a process, by index of the key.
type hintState struct {
	current     []storedHint       // the latest records that the process has written
	durable     []version.Siblings // the siblings of the durable records
	everDurable []version.Clock    // clocks of all replicas that were ever durable on this node's disk
}

// storedHint is a hint record.
type storedHint struct {
	owners []core.HintOwner
	set    version.Siblings
}

func (s *storedHint) find(n id.Node) core.HintOwner {
	for _, o := range s.owners {
		if o.Node == n {
			return o
		}
	}
	return core.HintOwner{Node: n}
}

// HintStats counts events of hints.
type HintStats struct {
	Stored       uint64 // times that a fallback has stored siblings for an owner
	Marked       uint64 // markers for owners
	Removed      uint64 // owners that were removed from a record
	Expired      uint64 // expired markers
	Refused      uint64
	Minted       uint64 // versions that fallbacks have minted into their hints
	EqualByHints uint64 // keys that became equal at all owners by hints alone
}

// recoverHints reads the hint records on a disk after a crash.
func (w *world) recoverHints(p *process) {
	n := len(w.history.keys)
	if p.hints.everDurable == nil {
		p.hints.everDurable = make([]version.Clock, n)
	}
	p.hints.current, p.hints.durable = make([]storedHint, n), make([]version.Siblings, n)
	for i := range p.durable {
		p.hints.everDurable[i] = p.hints.everDurable[i].Join(p.durable[i].Clock)
	}
	for _, row := range w.hintRows(p) {
		k := w.history.byKey[string(core.ClientKey(row.key))]
		owners, set, err := replica.StoredHint(row.value)
		if err != nil || k == nil {
			w.fail("store", "%v has an invalid hint record of %q: %v", p.id, core.ClientKey(row.key), err)
			continue
		}
		p.hints.current[k.index] = storedHint{owners, set}
		p.hints.durable[k.index] = set
	}
}

// hintRows returns the hint records on p's disk.
func (w *world) hintRows(p *process) table {
	return p.disk.data.between(core.AllHints())
}

// hintChanged checks a change of a hint record, or its removal if value is nil. An owner that
// was removed from the record must have its data.
func (w *world) hintChanged(p *process, l *loop, k *keyHistory, value []byte) {
	var after storedHint
	if value != nil {
		after.owners, after.set, _ = replica.StoredHint(value) // recordWritten has checked it
	}
	before := p.hints.current[k.index]
	p.hints.current[k.index] = after
	s := &w.report.Stats.Hints
	for _, o := range after.owners {
		was := before.find(o.Node)
		if o.Data && (!was.Data || !before.set.Equal(after.set)) {
			s.Stored++
		}
		if o.Since != 0 && was.Since == 0 {
			s.Marked++
		}
	}
	for _, o := range before.owners {
		is := after.find(o.Node)
		if o.Data && !is.Data {
			w.checkHintRemoved(p, l, k, o.Node, before.set.Clock)
		}
		switch {
		case o.Since == 0 || is.Since != 0:
		case o.Expired(core.Now{Wall: w.wall(p)}, handoff.MarkerAge):
			s.Expired++
			continue
		default:
			w.checkHintRemoved(p, l, k, o.Node, p.latest[k.index].Clock)
		}
		if !is.Data && is.Since == 0 {
			s.Removed++
		}
	}
}

// checkHintRemoved checks that a hint for an owner is removed only when the owner durably has
// the data. If the owner has lost the partition, all current owners must have it. A node may also
// pass the hint on to another one, which then has a hint for this owner. If it leaves and keeps no copy, W others must have
// the data.
func (w *world) checkHintRemoved(p *process, l *loop, k *keyHistory, owner id.Node, kept version.Clock) {
	if site := l.view.FindSiteOwner(owner); site != nil && !l.view.Layouts.Owns(owner, l.view.ReadLayout().At(k.position())) {
		w.checkRelayed(p, k, site, kept)
		return
	}
	if isSiteName(owner) && w.siteLost {
		return // the site may be gone, and its datacentre may have got the hint as a new site
	}
	has := func(n id.Node) bool {
		if isSiteName(n) { // all owners must have it instead
			return false
		}
		q := w.nodes[peerIndex(n)]
		return q.hints.everDurable != nil && q.hints.everDurable[k.index].Dominates(kept) || q == p && p.latest[k.index].Clock.Dominates(kept)
	}
	if has(owner) {
		return
	}
	givesAway := l.view.Leaving && !p.latest[k.index].Clock.Dominates(kept)
	passedOn := func(q *process) bool {
		switch {
		case q == p:
			return false
		case q.lostDisk.covered != nil && q.lostDisk.covered[k.index].Dominates(kept):
			return true // it may have lost its disk while its answer was on the way
		case givesAway:
			return q.takesPart() && q.keeps(k, kept)
		}
		return q.takesPart() && (has(q.id) || q.hints.durable[k.index].Clock.Dominates(kept)) &&
			(l.view.Leaving || q.hints.current[k.index].find(owner) != core.HintOwner{Node: owner})
	}
	need := 1
	if givesAway {
		need = l.view.ReadLayout().WriteQuorum(w.plan.W)
	}
	for _, q := range w.nodes {
		if passedOn(q) {
			need--
		}
	}
	if need <= 0 {
		return
	}
	for _, layout := range l.view.Layouts.Live {
		if !slices.ContainsFunc(layout.Owners(layout.At(k.position())), func(n id.Node) bool { return !has(n) }) {
			return
		}
	}
	w.fail("hints", "%v removes its hint of %s with %v for %v, which does not have it durably", p.id, k.key, kept, owner)
}

// keeps reports whether a node has versions durably, in its replica or in a hint.
func (p *process) keeps(k *keyHistory, versions version.Clock) bool {
	return p.hints.durable[k.index].Clock.Dominates(versions) || p.durable[k.index].Clock.Dominates(versions)
}

// checkTallies compares the tallies of each node with its hint records.
func (w *world) checkTallies() {
	for p := range w.members() {
		var records, counted, bytes uint64
		for _, row := range p.disk.data.between(core.AllHintTallies()) {
			n, size, err := replica.StoredTally(row.value)
			if err != nil {
				w.fail("store", "%v has an invalid hint tally: %v", p.id, err)
			}
			records, counted = records+n, counted+size
		}
		for _, row := range w.hintRows(p) {
			bytes += uint64(len(row.key) + len(row.value))
		}
		if n := uint64(len(w.hintRows(p))); counted != bytes || records != n {
			w.fail("hints", "%v has counted %d hint records with %d bytes, but it has %d with %d bytes", p.id, records, counted, n, bytes)
		}
	}
}

// checkHintsSuffice checks all keys with checkEqualByHints when the cluster has settled.
func (w *world) checkHintsSuffice() {
	all := w.checkLayouts()
	if all == nil {
		return
	}
	for i, copies := range w.ownerCopies() {
		w.checkEqualByHints(all[0].Layout, w.history.keys[i], copies)
	}
}

// checkEqualByHints checks that the owners of a key are equal, in runs where only hints can
// have made them equal.
func (w *world) checkEqualByHints(l *ring.Layout, k *keyHistory, copies []ownerCopy) {
	if !w.plan.HintsOnly || w.report.Stats.Hints.Expired > 0 || len(copies) == 0 || k.hasUnfinishedRestore() {
		return
	}
	w.report.Stats.Hints.EqualByHints++
	isOld := func(c ownerCopy) bool { return len(k.unforgottenDots(c.set)) == 0 }
	if k.removed && !slices.ContainsFunc(copies, func(c ownerCopy) bool { return !isOld(c) }) {
		return // a late message has brought a forgotten tombstone back to some owners
	}
	if len(copies) != l.OwnerCount() {
		w.fail("convergence", "%d of %d owners have %s", len(copies), l.OwnerCount(), k.key)
		return
	}
	// An owner that has missed a delete removes a value that has ended beside the deleted one. The others keep it.
	shape := func(set version.Siblings) version.Siblings {
		return set.WithoutEnded(int64(epoch + w.endedBy())).Shape()
	}
	for _, c := range copies[1:] {
		// If only some owners have removed a key or pruned its clock, the others keep the tombstone and the
		// clock. Hints need not copy these.
		same := shape(c.set).Equal(shape(copies[0].set)) || (k.removed || k.pruned > 0) && slices.Equal(k.unforgottenDots(c.set), k.unforgottenDots(copies[0].set))
		if !same {
			w.fail("convergence", "the owners of %s differ after all hints are delivered: %v has %v, %v has %v",
				k.key, copies[0].node, copies[0].set.Clock, c.node, c.set.Clock)
			return
		}
	}
}

// unforgottenDots returns the dots of the versions that are not forgotten.
func (k *keyHistory) unforgottenDots(set version.Siblings) []version.Dot {
	var dots []version.Dot
	for i := range set.Versions {
		if d := set.Versions[i].Dot; !k.isForgotten(d) {
			dots = append(dots, d)
		}
	}
	return dots
}
