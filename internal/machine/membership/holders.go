package membership

import "github.com/dynamo-kv/dynamo/internal/model/core"

// announceHints puts into this node's record which owners and partitions still lack its hints.
func (m *Machine) announceHints() {
	all := core.Undelivered{Known: true}
	for i := range m.planner.Reports {
		r := &m.planner.Reports[i]
		all.Known = all.Known && !r.Stamp.IsZero() // a shard reads its hints with its first view
		all.Unowned = all.Unowned || r.UnownedPartitions > 0
		all.Join(&r.Undelivered)
	}
	if !all.Known || all.IsEmpty() {
		all = core.Undelivered{Known: all.Known}
	}
	if all != m.roster.Self.Undelivered {
		self := m.roster.Self
		self.Undelivered = all
		m.roster.SetSelf(self)
	}
}

// hintHolders returns core.View.HintHolders.
func (m *Machine) hintHolders() (holders []core.HintHolder) {
	add := func(rec *core.Member) {
		if rec.MayHoldHints() && rec.HomeID == m.topology.HomeID {
			holders = append(holders, core.HintHolder{ID: rec.ID, Undelivered: rec.Undelivered})
		}
	}
	add(&m.roster.Self)
	for _, p := range m.roster.Peers {
		add(&p.Record)
	}
	return holders
}
