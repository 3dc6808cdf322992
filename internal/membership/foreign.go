package membership

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// howToJoin tells the operator of a node with keys or peers how it can join its seed's cluster.
const howToJoin = "to join, save the keys with 'dynamo backup FILE', start this node with an empty data directory, " +
	"and run 'dynamo restore FILE'; to stay, remove the address from --join (Seeds)"

// firstSeed returns the first configured seed that may be another node, or nil.
func (m *Machine) firstSeed() *seed {
	for i := range m.seeds {
		if s := &m.seeds[i]; s.configured && s.latest != ownAddress && s.latest != ownNode {
			return s
		}
	}
	return nil
}

// isForeign reports whether a configured seed has recently answered from another cluster.
func (m *Machine) isForeign(s *seed) bool {
	return s.configured && m.cluster != 0 && s.cluster != 0 && s.cluster != m.cluster && m.now-s.answeredAt <= m.silenceTimeout()
}

// foreignSeed returns the first configured seed that is in another cluster, or nil.
func (m *Machine) foreignSeed() *seed {
	for i := range m.seeds {
		if m.isForeign(&m.seeds[i]) {
			return &m.seeds[i]
		}
	}
	return nil
}

// checksSeeds reports whether this node may be in the wrong cluster, so that it asks its configured
// seeds in each round. Join requests go first.
func (m *Machine) checksSeeds() bool {
	return len(m.joins) == 0 && len(m.cfg.Seeds) > 0 && (m.isAlone() && m.hasOtherSeeds() || m.foreignSeed() != nil)
}

// checkSeeds asks the configured seeds for their clusters. It asks the first one that is in another
// cluster to admit this node, or notes why this node stays.
func (m *Machine) checkSeeds(now core.Now, out *core.Out) {
	foreign := m.foreignSeed()
	m.leaving, m.notJoined = false, ""
	if foreign != nil {
		where := fmt.Sprintf("seed %s is in cluster %016x", foreign.addr, foreign.cluster)
		why := m.reasonToStay(now, out)
		m.leaving = why == ""
		switch {
		case !m.leaving:
			m.notJoined = fmt.Sprintf("%s, but %s; %s", where, why, howToJoin)
		case foreign.latest == refused:
			m.notJoined = fmt.Sprintf("%s, and does not admit this node: %s", where, foreign.reason)
		}
	}
	for i := range m.seeds {
		s := &m.seeds[i]
		s.asked = m.leaving && s == foreign
		switch {
		case s.asked:
			m.sendToSeed(now, i, 0, out)
		case s.configured && s.latest != ownAddress && !m.isOlderAt(s.addr):
			m.sendToSeed(now, i, m.cluster, out)
		}
	}
}
