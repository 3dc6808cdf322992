package upkeep

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// trialPeriod is how long all members run a new program before they agree on its format by themselves. Until then operators
// can go back to the older release.
const trialPeriod = 10 * time.Minute

// WatchTrial notices the end of the trial period. Call it once in each round of gossip.
func (u *Upkeep) WatchTrial(now core.Now) {
	if u.upgradeComplete(now) {
		u.occasions++
	}
}

// upgradeComplete reports whether this datacentre should decide on the newest format.
func (u *Upkeep) upgradeComplete(now core.Now) bool {
	switch {
	case core.Format(u.topology.Decisions.Format) == core.FormatNewest:
		return false
	case u.topology.Agreed() == core.FormatNewest:
		// Another datacentre has decided. This one follows, so that the format stays if that datacentre is removed.
		return true
	}
	isDown := func(p *roster.Peer) bool { return p.Health.Status != core.Alive }
	if slices.ContainsFunc(u.roster.Peers, isDown) {
		// An operator may be taking that member back to the older release. After the decision the cluster would refuse
		// it, and no downgrade would be possible.
		return false
	}
	return u.health.AllRead(core.FormatNewest) && now.Mono-u.health.FormatsSince >= trialPeriod
}

// requireFormat returns the change by which all members must read a format.
func requireFormat(f core.Format) func(decision.State) decision.State {
	return func(s decision.State) decision.State {
		s.Format = max(s.Format, uint32(f))
		return s
	}
}
