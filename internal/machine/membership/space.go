package membership

import "github.com/dynamo-kv/dynamo/internal/model/core"

// RefillsAmongFullNodes reports whether this node is refilling its disk, and cannot get a write acknowledged because all other
// reachable members of its datacentre are full.
func (m *Machine) RefillsAmongFullNodes() bool {
	self, layout := &m.roster.Self, m.topology.Published.Newest()
	if !self.Fill.IsFilling() || layout == nil || layout.WriteQuorum(m.cfg.W) == 1 {
		return false
	}
	hasFullPeer := false
	for _, p := range m.roster.Peers {
		if p.Health.Status == core.Dead || p.Record.HomeID != self.HomeID || !layout.Has(p.Record.ID) {
			continue
		}
		if !p.Record.DiskFull {
			return false
		}
		hasFullPeer = true
	}
	return hasFullPeer
}
