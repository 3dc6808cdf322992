package membership

import "github.com/dynamo-kv/dynamo/internal/model/decision"

// firstDatabase0 returns the meaning of Redis database 0 in a cluster that this node forms.
func (m *Machine) firstDatabase0() decision.Database0 {
	if setting := m.cfg.RedisDatabase0; setting.Explicit {
		return decision.Database0{}.Next(setting.Meaning)
	}
	return decision.Database0{Number: 1, Meaning: decision.Guarded}
}

// database0 returns the meaning of Redis database 0 at this node: the cluster's decision, or else the node's setting.
func (m *Machine) database0() decision.Database0 {
	if decided := m.topology.Database0(); decided.IsDecided() {
		return decided
	}
	return decision.Database0{Meaning: m.cfg.inheritedDatabase0(), Explicit: true}
}

// inheritedDatabase0 returns the meaning of Redis database 0 in a cluster that a release before 0.10 has formed.
func (c *Config) inheritedDatabase0() decision.Meaning {
	if c.RedisDatabase0.Meaning == decision.Guarded {
		// These releases had no such database, so the cluster's keys are elsewhere, and clients would lose them.
		return decision.Ordinary
	}
	return c.RedisDatabase0.Meaning
}

// announceDatabase0 tells the peers which meaning this node uses.
func (m *Machine) announceDatabase0() {
	if meaning := m.database0().Meaning; m.roster.Self.RedisDatabase0 != meaning {
		self := m.roster.Self
		self.RedisDatabase0 = meaning
		m.roster.SetSelf(self)
	}
}
