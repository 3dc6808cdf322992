package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// succeeded reports whether a read has a result, which may be that there is no value, or a write is acknowledged.
func succeeded(r *core.Result) bool { return r.Code == core.CodeOK || r.Code == core.CodeNotFound }

// getDone checks the result of a get.
func (h *history) getDone(o *operation, r *core.Result) {
	if !succeeded(r) {
		if o.final {
			h.w.fail("convergence", "a get of %s from all owners fails after all faults have ended: %v", o.key.key, r.Code)
		}
		return
	}
	k := o.key
	if k.mixed != nil {
		h.mixedGetDone(o, r)
		return
	}
	if k.isTyped() && !o.options.Typed {
		h.valueGetDone(o, r)
		return
	}
	h.w.countEach(o)
	shown, covered := h.lookUp("a get", k, &r.Set)
	h.checkContext("a get", k, r.Context, covered)
	if k.isTyped() {
		if !k.partial || o.final {
			h.checkContent("a get", k, &r.Set, shown, covered)
			h.checkSiblings("a get", k, shown, covered) // a delete is seen whole, or not at all
		}
	} else if live := len(r.Set.Live()) > 0; live != (r.Code == core.CodeOK) {
		h.w.fail("reply", "a get of %s answers %v with live versions: %v", k.key, r.Code, live)
	}
	h.checkCovered(o, r, covered)
	if !h.w.excuseOldDisk() && !h.w.excuseRemoved(o) {
		h.checkNotForgotten("a get", k, shown)
	}
	k.observed.AddAll(shown)
	if o.final {
		h.w.finalReads[k.index] = shown
	}
}

// checkCovered checks that a get covers all that it must, and gives its context to the client.
func (h *history) checkCovered(o *operation, r *core.Result, covered audit.Set) {
	if !isReduced(r) {
		h.checkStrictRead("a get that asked", o, covered)
		h.checkMonotonic(o, covered)
	}
	h.checkSession(o, r, covered)
	o.addContext(&clientContext{clock: r.Context, seen: covered})
}

// checkStrictRead checks that an operation has seen the writes that it must see.
func (h *history) checkStrictRead(who string, o *operation, seen audit.Set) {
	if o.answeredIn != o.site || !o.mustSee.IsEmpty() && (h.w.excuseRevert(o) || h.w.excuseRemoved(o)) {
		return
	}
	must := o.mustSee
	if o.isEach() && o.apart && !h.w.apart { // the other datacentre was lost meanwhile, with what it had not sent
		must = excuse(must, o.key.lost, &h.w.report.Stats.Excuses.LostSite)
	}
	must.Minus(seen).Minus(o.key.forgotten).Minus(o.key.ended(h.w.endedBy())).Each(func(i int) {
		m := &o.key.mints[i]
		h.w.fail("strict quorum", "%s R=%d misses %v of write %d to %s, which W=%d had acknowledged before it began",
			who, o.r, m.dot, m.write.number, o.key.key, m.write.required)
	})
}

// writeDone checks the result of a write.
func (h *history) writeDone(o *operation, r *core.Result) {
	wr, k := o.write, o.key
	wr.ended = h.w.now
	switch {
	case r.Outcome == core.Written:
		wr.outcome = audit.Done
		h.writeAcknowledged(o, r)
	case o.possiblyWritten || r.Outcome != core.NotWritten:
		wr.outcome = audit.Unknown
	default:
		wr.outcome = audit.NotWritten
		if len(wr.mints) > 0 {
			h.w.fail("phantom", "write %d to %s was minted as %v, but its client is told that it is not written",
				wr.number, k.key, k.mints[wr.mints[0]].dot)
		}
	}
}

func (h *history) writeAcknowledged(o *operation, r *core.Result) {
	wr, k := o.write, o.key
	h.w.countEach(o)
	c := &clientContext{clock: r.Context, fromWrite: true}
	own, votes := 0, min(wr.required, r.Required) // a new cluster may have fewer than W owners
	if isReduced(r) {
		votes = r.Acknowledged
	}
	for _, i := range wr.mints {
		if !r.Context.Covers(k.mints[i].dot) {
			continue
		}
		own++
		k.acked[votes].Add(i)
		// A new site may have been filled after another one had executed the write for it.
		executedHere := k.mints[i].site == o.answeredIn
		if o.strict && executedHere && !isReduced(r) && !h.w.excuseRevert(o) && !h.w.excuseOlderLayout() {
			for _, site := range h.w.sitesOf(o) {
				k.strict[site][wr.required].Add(i)
			}
		}
		c.seen.Add(i)
		c.seen.AddAll(k.Replaced(i))
	}
	if wr.counts() {
		h.w.report.Stats.Types.Increments++
	}
	repeated, sentTwice := false, wr.attempts > 1 || wr.forwarded
	if wr.update != nil && k.mixed == nil { // the context covers all that the node has found, or only what another node has written
		covered, _ := k.CoveredBy(r.Context)
		c.seen, repeated = k.Closure(covered), covered.Count() == own
	}
	if k.mixed != nil {
		c.seen, _ = k.CoveredBy(r.Context)
		repeated = sentTwice && c.seen.Count() == own
		h.noteFound(o, r)
	}
	if own == 0 && (wr.update == nil || r.Number > 0) {
		h.w.fail("reply", "write %d to %s is acknowledged with a context that does not cover it", wr.number, k.key)
	}
	if wr.context != nil {
		c.seen.AddAll(wr.context.seen)
	}
	h.checkContext("a write", k, r.Context, c.seen)
	reduced := h.w.plan.MinR > 0 && h.w.mayReduce(o) // the read before it, perhaps
	if !reduced && !repeated {
		h.checkStrictRead("a delete or update that asked", o, c.seen)
	}
	o.addContext(c)
}

// checkAvailable checks that requests succeed while no fault is active. The only allowed
// failures are too many siblings, R or W above the number of owners, and what only values with an
// expiry need.
func (w *world) checkAvailable(p *process, a *attempt, r *core.Result) {
	o := a.operation
	if o.isEach() && w.plan.Datacentres != nil {
		return // the link loses messages, and is cut
	}
	if o.op == core.OpList || o.isSliced() {
		return // it may wait for a slot until its deadline
	}
	if p.view == nil || !w.undisturbedSince(a.began) || !p.joined || p.joinedAt+time.Second > a.began || w.plan.Noise.Share > 0 {
		return
	}
	if w.awaitsKept(a, r.Code) {
		return
	}
	w.report.Stats.Undisturbed++
	if succeeded(r) || r.Code == core.CodeTooManySiblings || r.Code == core.CodeQuorum && w.mayLackFilled(a) ||
		r.Code == core.CodeWrongClock || r.Code == core.CodeWrongType && (o.key.isTyped() || o.key.mixed != nil) ||
		r.Code == core.CodeStale && w.plan.Datacentres != nil { // what its client has seen may not have crossed the link
		return
	}
	for _, l := range p.view.Layouts.Live {
		if max(o.options.R, o.options.W) > l.OwnerCount() {
			return
		}
	}
	w.fail("availability", "%v answers %v of %s with %v (%d of %d votes) without a fault", p.id, o.op, o.key.key, r.Code, r.Acknowledged, r.Required)
}

// checkEnd checks all disks when all faults have ended and the cluster has settled.
func (w *world) checkEnd() {
	all := w.checkLayouts()
	if all == nil {
		return
	}
	w.checkTallies()
	stored := w.ownerCopies()
	for _, k := range w.history.keys {
		w.checkKey(all, k, stored[k.index])
	}
	for _, p := range w.nodes {
		if p.up {
			w.checkTrees(p)
		}
	}
}

// checkLayouts returns the layout that all nodes of each site use. It returns nil and reports a violation if
// there is none.
func (w *world) checkLayouts() []siteLayout {
	if why := w.whyUnsettled(); why != "" {
		w.fail("convergence", "%v after all faults have ended: %s", w.now-w.healedAt, why)
		return nil
	}
	return w.finalLayouts()
}

// whyUnsettled says why the cluster has not settled. It returns "" if it has.
func (w *world) whyUnsettled() string {
	if i := slices.IndexFunc(w.nodes, w.isAway); i >= 0 {
		return fmt.Sprintf("%v has not returned", w.nodes[i].id)
	}
	var firsts [maxSites]*core.View
	var members [maxSites]int
	for p := range w.members() {
		if !p.up || p.view == nil || !p.joined {
			return fmt.Sprintf("%v is not in the cluster", p.id)
		}
		members[p.site]++
		if firsts[p.site] == nil {
			firsts[p.site] = p.view
		}
		first := firsts[p.site]
		switch stamp := p.view.Stamp(); {
		case stamp != first.Stamp():
			return fmt.Sprintf("%v uses layout %v, %v uses %v", p.id, stamp, first.Self, first.Stamp())
		case stamp.Phase != core.PhaseDone:
			return fmt.Sprintf("the change to layout %v has not ended", stamp)
		}
		if m, ok := p.view.Layouts.Live[0].Member(p.id); ok && m.Weight != p.weight {
			return fmt.Sprintf("%v has weight %d, and %d in the layout", p.id, p.weight, m.Weight)
		}
	}
	for i, first := range firsts {
		if first == nil {
			continue
		}
		if l := first.Layouts.Live[0]; len(l.Members()) != members[i] {
			return fmt.Sprintf("layout %v has %d members of %d", l.Name(), len(l.Members()), members[i])
		}
	}
	if why := w.whyUndivided(); why != "" {
		return why
	}
	return w.whyUnfinished()
}

// whyUnfinished says which node has still something to do, or returns "".
func (w *world) whyUnfinished() string {
	for p := range w.members() {
		for _, row := range w.dataRows(p) {
			if l, key := p.view.Layouts.Live[0], core.ClientKey(row.key); !l.Owns(p.id, l.At(core.DataPosition(row.key))) {
				return fmt.Sprintf("%v still has %s, which it does not own", p.id, key)
			}
		}
		if p.lostDisk.kept.exist() {
			return fmt.Sprintf("%v keeps discarded records", p.id)
		}
		if p.isFilling() {
			return fmt.Sprintf("%v is not filled", p.id)
		}
		if rows := w.hintRows(p); len(rows) > 0 {
			owners, _, err := replica.StoredHint(rows[0].value)
			if err != nil {
				w.fail("store", "%v has an invalid hint record: %v", p.id, err)
			}
			return fmt.Sprintf("%v still has a hint or marker of %s for %+v", p.id, core.ClientKey(rows[0].key), owners)
		}
		for _, peer := range p.view.Peers {
			if q := w.nodes[peerIndex(peer.ID)]; peer.Addr != q.addr || peer.Start != q.start {
				return fmt.Sprintf("%v has an outdated record of %v at %s, whose address is %s", p.id, peer.ID, peer.Addr, q.addr)
			}
			if peer.Status != core.Alive {
				return fmt.Sprintf("for %v, %v is %v", p.id, peer.ID, peer.Status)
			}
			if peer.Circuit.State != core.CircuitClosed {
				return fmt.Sprintf("the breaker of %v for %v is %v", p.id, peer.ID, peer.Circuit.State)
			}
		}
	}
	return ""
}

// peerIndex returns the index of the node with this ID.
func peerIndex(n id.Node) int { return int(n[1] - '1') }

// dataRows returns the records of clients' keys on p's disk.
func (w *world) dataRows(p *process) table {
	return p.disk.data.between(core.AllData())
}

// ownerCopy is an owner's replica of a key.
type ownerCopy struct {
	node id.Node
	set  version.Siblings
}

// ownerCopies returns the replicas of the owners, by index of the key.
func (w *world) ownerCopies() [][]ownerCopy {
	stored := make([][]ownerCopy, len(w.history.keys))
	for p := range w.members() {
		for _, row := range w.dataRows(p) {
			set, err := replica.StoredSet(row.value)
			k := w.history.byKey[string(core.ClientKey(row.key))]
			if err != nil || k == nil {
				w.fail("store", "%v has an invalid record of %q: %v", p.id, core.ClientKey(row.key), err)
				continue
			}
			if l := p.view.Layouts.Live[0]; l.Owns(p.id, l.At(k.position())) {
				stored[k.index] = append(stored[k.index], ownerCopy{p.id, set})
			}
		}
	}
	return stored
}

// checkKey compares the final replicas of a key with its history.
func (w *world) checkKey(all []siteLayout, k *keyHistory, copies []ownerCopy) {
	h := w.history
	var final version.Siblings
	covered := make([]audit.Set, len(copies))
	for i, c := range copies {
		merged, err := version.Merge(final, c.set)
		if err != nil {
			w.fail("equal dots", "the replica of %s at %v cannot be merged: %v", k.key, c.node, err)
			return
		}
		final = merged
		_, covered[i] = h.lookUp("the replica at "+string(c.node), k, &c.set)
	}
	shown, past := h.lookUp("the final merge", k, &final)
	h.checkContext("the final merge", k, final.Clock, past)

	must := k.observed.Clone()
	for n := range k.acked {
		must.AddAll(k.acked[n])
	}
	ended := k.ended(w.endedBy())
	h.checkLost(k, must.Minus(past).Minus(k.forgotten).Minus(ended))
	must = must.Minus(k.lost)
	must.Minus(past).Minus(k.forgotten).Minus(ended).Each(func(i int) {
		m := &k.mints[i]
		w.failWrite(m.write, "lost write", "%v of write %d to %s (%v) is neither in the final siblings nor replaced by them",
			m.dot, m.write.number, k.key, h.whyRequired(k, i))
	})
	h.checkNotForgotten("the final merge", k, shown.Minus(k.endedIn(final, w.now)))
	h.checkSiblings("the final merge", k, shown, must)
	if k.mixed != nil {
		h.judgeFinal("the final merge", k, &final)
	}
	if k.isTyped() {
		e := h.checkContent("the final merge", k, &final, shown, past)
		h.checkIncrements(k, &e)
	}
	for _, l := range all {
		var here []audit.Set
		for i, c := range copies {
			if l.Owns(c.node, l.At(k.position())) {
				here = append(here, covered[i])
			}
		}
		for len(here) < l.OwnerCount() {
			here = append(here, nil) // an owner without the key
		}
		h.checkQuorums(l, k, here)
	}
	got, ok := w.finalReads[k.index] // its versions may have been forgotten since
	if ok && !got.Minus(k.forgotten).Equal(shown.Minus(k.forgotten)) {
		w.fail("convergence", "a get of %s from all owners returns other versions than they have", k.key)
	}
}

// whyRequired says why a mint must not be lost.
func (h *history) whyRequired(k *keyHistory, i int) string {
	for n := range k.acked {
		if k.acked[n].Has(i) {
			return fmt.Sprintf("acknowledged at W=%d", n)
		}
	}
	return "returned by a read"
}

// checkSiblings reports versions that another version has replaced. The other version was
// certainly written.
func (h *history) checkSiblings(who string, k *keyHistory, shown, certain audit.Set) {
	k.FalseSiblings(shown, certain, func(i, by int) {
		checker := "false sibling"
		if k.mints[by].tombstone {
			checker = "resurrection"
		}
		h.w.failWrite(k.mints[i].write, checker, "%s of %s has %v of write %d, although %v of write %d had seen it",
			who, k.key, k.mints[i].dot, k.mints[i].write.number, k.mints[by].dot, k.mints[by].write.number)
	})
}

// checkMoved checks the new owners when they begin to answer reads. Any R of them must durably
// have the acknowledged writes. A node that has lost its disk, or a part of it, is left out until it has joined and is
// filled, because reads do not count it.
func (w *world) checkMoved(l siteLayout) {
	for _, k := range w.history.keys {
		var covered []audit.Set
		for _, owner := range l.Owners(l.At(k.position())) {
			p := w.nodes[peerIndex(owner)]
			if p.joined && !p.isFilling() && !p.willFill() {
				c, _ := k.CoveredBy(p.durable[k.index].Clock)
				covered = append(covered, c)
			}
		}
		w.history.checkQuorums(l, k, covered)
	}
}

// checkQuorums checks that any R owners together have what a strict read must find.
func (h *history) checkQuorums(l siteLayout, k *keyHistory, covered []audit.Set) {
	r := min(h.w.plan.R, l.OwnerCount())
	must := h.mustBeRead(k, l.site, h.w.plan.R)
	audit.QuorumsThatMiss(covered, r, must.Minus(k.forgotten), func(missing audit.Set) {
		missing.Each(func(i int) {
			h.w.fail("strict quorum", "%d of the owners of %s in layout %v do not have %v, which was acknowledged", r, k.key, l.Name(), k.mints[i].dot)
		})
	})
}
