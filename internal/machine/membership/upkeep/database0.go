package upkeep

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// neededDatabase0 returns the meaning of Redis database 0 that this datacentre must record. ok is false if there is none.
func (u *Upkeep) neededDatabase0() (needed decision.Database0, ok bool) {
	t := u.topology
	if newest := t.Database0(); newest.IsDecided() {
		// Another datacentre may have decided. This one follows, so that the meaning stays if that datacentre is removed.
		return newest, newest != t.Decisions.Database0
	}
	if !t.IsFirstDatacentre() || t.LacksDatacentre() {
		return needed, false
	}
	inherited := u.roster.Self.RedisDatabase0
	for _, p := range u.roster.Peers {
		// A record from this node's disk has no stamp, and lacks the setting. A member that is down may return with another one.
		isKnown := p.Health.Status == core.Alive && !p.Record.Stamp.IsZero()
		if p.Record.State != core.Left && (!isKnown || p.Record.RedisDatabase0 != inherited) {
			// Any decision could hide the keys that this member's clients have written.
			return needed, false
		}
	}
	return needed.Next(inherited), true
}

// recordDatabase0 returns the change to a meaning of Redis database 0, unless an operator or another node was faster.
func (u *Upkeep) recordDatabase0(needed decision.Database0) func(decision.State) decision.State {
	before := u.topology.Decisions.Database0
	return func(s decision.State) decision.State {
		if s.Database0 == before {
			s.Database0 = needed
		}
		return s
	}
}
