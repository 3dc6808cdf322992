package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Some clusters begin with the format of an earlier release, and are upgraded node by node while other faults happen. A node that is
// not upgraded runs today's code, but announces and agrees on no newer format. make upgrade runs the real programs.

// UpgradeStats counts events of upgrades.
type UpgradeStats struct {
	Clusters   uint64
	Agreed     uint64 // views with a newer agreed format
	AmidFaults uint64 // those of them while a fault was active
}

// agreementTimeout is how long members may need to agree on the newest format by themselves: ten minutes, and a vote.
const agreementTimeout = 12 * time.Minute

// WithUpgrade lets the cluster of a plan begin with the format of release 0.2 to 0.7. Today's code cannot act like release 0.1, which
// has no decisions. Plans in which no process may end stay as they are.
func (p *Plan) WithUpgrade() *Plan {
	if p.HintsOnly {
		return p
	}
	rng := core.Stream(p.Seed, "sim/upgrade")
	p.FirstFormat = pick(rng, core.FormatTypes, core.FormatGuarded, core.FormatRows, core.FormatDifferences, core.FormatSummaries, core.FormatDecisionLines)
	at, pause := drawTime(rng, p.Length/4), pick(rng, 10*time.Second, p.Length/20)
	for _, i := range rng.Perm(p.Nodes) {
		at += drawTime(rng, pause)
		p.Faults = append(p.Faults, Fault{At: at, For: drawTime(rng, 3*time.Second), Kind: Upgrade, Nodes: 1 << i})
		p.Bursts = append(p.Bursts, p.drawBurst(rng, at, 6*time.Second))
	}
	for range 3 { // these meet the agreement, if a request asks for it
		p.addFault(rng, p.drawAnyFault(rng, at+drawTime(rng, 6*time.Second)))
	}
	p.sortFaults()
	return p
}

// upgrade installs the newest release on some nodes, and stops those that run an earlier one. It reports whether there are any.
func (w *injector) upgrade(fault int, nodes uint32) (stopped bool) {
	for _, p := range w.nodes {
		if !p.isIn(nodes) || p.format == core.FormatNewest {
			continue
		}
		p.format, w.upgradedAt = core.FormatNewest, w.now
		switch {
		case p.outsider:
			w.stop(p)
			w.start(p)
		case p.up:
			w.stop(p)
			p.downBy, w.lastDisturbance, stopped = fault, w.now, true
		}
	}
	return stopped
}

// hadOlderRelease reports whether a node has had an earlier release since a time.
func (w *facts) hadOlderRelease(since time.Duration) bool {
	return w.upgradedAt > since || slices.ContainsFunc(w.nodes, func(p *process) bool { return p.format < core.FormatNewest })
}

// hasAgreed reports whether all members know that the cluster has agreed on a format.
func (w *facts) hasAgreed(f core.Format) bool {
	return w.plan.FirstFormat == 0 || !slices.ContainsFunc(w.nodes, func(p *process) bool { return p.created && p.agreed < f })
}

// waitUntilAgreed runs until the members of a settled cluster have agreed on the newest format.
func (w *world) waitUntilAgreed() {
	for end := w.now + agreementTimeout; !w.hasAgreed(core.FormatNewest) && !w.aborted; w.runUntil(w.now + 10*time.Second) {
		if w.now > end {
			w.fail("format", "the members have not agreed on the newest format %v after all faults have ended", w.now-w.healedAt)
			return
		}
	}
}
