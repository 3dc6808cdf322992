package membership

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// noteOtherCluster notes that a node of another cluster has sent a message. It may have got the address of a member.
func (m *Machine) noteOtherCluster(sender *core.Member) {
	for _, p := range m.roster.Peers {
		if p.Record.Addr == sender.Addr {
			p.TakenAddr = sender.Addr
		}
	}
}

// whyStranded returns telemetry.ClusterStatus.Stranded. reachable is the number of other members that answer.
func (m *Machine) whyStranded(reachable int) string {
	members := 1
	var taken *core.Member
	for _, p := range m.roster.Peers {
		if p.Record.State == core.Left {
			continue
		}
		members++
		if taken == nil && p.TakenAddr == p.Record.Addr {
			taken = &p.Record
		}
	}
	// Each condition alone is normal: a network partition, or a machine that was given to another cluster.
	if taken == nil || 2*(reachable+1) > members {
		return ""
	}
	return fmt.Sprintf("this node reaches only %d of its %d members, and another cluster answers at %s, the address of %s",
		reachable+1, members, taken.Addr, taken.ID)
}
