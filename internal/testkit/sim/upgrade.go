package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Some clusters begin with the format of the previous release, and are upgraded node by node while other faults happen. A node that is
// not upgraded runs today's code, but announces and agrees on no newer format. make upgrade runs the real programs.

// UpgradeStats counts events of upgrades.
type UpgradeStats struct {
	Clusters   uint64
	Agreed     uint64 // views with a newer agreed format
	AmidFaults uint64 // those of them while a fault was active
}

const (
	// trialPeriod is how long all members must have run the newest release before they agree on its format.
	trialPeriod = 10 * time.Minute

	// agreementTimeout is how long members may need to agree on the newest format: the trial period, and a vote.
	agreementTimeout = trialPeriod + 2*time.Minute
)

// WithUpgrade lets the cluster of a plan begin with the format of the previous release. Plans in which no process may end stay as
// they are.
func (p *Plan) WithUpgrade() *Plan {
	if p.HintsOnly {
		return p
	}
	rng := core.Stream(p.Seed, "sim/upgrade")
	p.FirstFormat = core.FormatOldest
	at, pause := drawTime(rng, p.Length/4), pick(rng, 10*time.Second, p.Length/20)
	for _, i := range rng.Perm(p.Nodes) {
		at += drawTime(rng, pause)
		p.Faults = append(p.Faults, Fault{At: at, For: drawTime(rng, 3*time.Second), Kind: Upgrade, Nodes: 1 << i})
		p.Bursts = append(p.Bursts, p.drawBurst(rng, at, 6*time.Second))
	}
	// Each start of a process begins the trial period again. Without a pause in the restarts, the members would agree only after
	// all faults have ended.
	if at+agreementTimeout < p.Length && rng.IntN(2) == 0 {
		p.TrialFrom = at
		for range 3 {
			f := p.drawAnyFault(rng, at+trialPeriod)
			f.On = onAgreement
			p.Faults = append(p.Faults, f)
		}
		p.Bursts = append(p.Bursts, p.drawBurst(rng, at+trialPeriod, 10*time.Second))
	}
	p.sortFaults()
	return p
}

// spoilsTrial reports whether a fault would start a process while the plan leaves the members time to agree on the newest format.
func (p *Plan) spoilsTrial(f *Fault) bool {
	inTrial := p.TrialFrom != 0 && f.At >= p.TrialFrom && f.At < p.TrialFrom+agreementTimeout
	if !inTrial || f.On == onAgreement {
		return false
	}
	return slices.Contains([]FaultKind{Crash, Blackout, Away, Restart, Reweigh, Wipe, Restore, Damage, Shutdown, Disrupt, Swap, Grow}, f.Kind)
}

// upgrade installs the newest release on some nodes, and stops those that run an earlier one. It reports whether there are any.
func (w *injector) upgrade(fault int, nodes uint32) (stopped bool) {
	for _, p := range w.nodes {
		if !p.isIn(nodes) || p.format == core.FormatNewest {
			continue
		}
		p.format, w.upgradeBegun = core.FormatNewest, true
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

// hasAgreed reports whether all members know that the cluster has agreed on the newest format.
func (w *facts) hasAgreed() bool {
	return w.plan.FirstFormat == 0 || !slices.ContainsFunc(w.nodes, func(p *process) bool { return p.created && p.agreed < core.FormatNewest })
}

// waitUntilAgreed runs until the members of a settled cluster have agreed on the newest format.
func (w *world) waitUntilAgreed() {
	for end := w.now + agreementTimeout; !w.hasAgreed() && !w.aborted; w.runUntil(w.now + 10*time.Second) {
		if w.now > end {
			w.fail("format", "the members have not agreed on the newest format %v after all faults have ended", w.now-w.healedAt)
			return
		}
	}
}
