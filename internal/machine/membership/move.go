package membership

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// storedDatacentre returns the datacentre with which a node has last run, or "".
func storedDatacentre(s *stored.State, self id.Node) string {
	for i := range s.Members {
		if s.Members[i].ID == self {
			return s.Members[i].Datacentre
		}
	}
	return ""
}

// checkMove returns an error if the node would give its partitions away because its settings name another datacentre,
// unless the operator has asked for that.
func checkMove(cfg *Config, s *stored.State) error {
	before := storedDatacentre(s, cfg.Self)
	home := s.Decisions.Home
	renamed := before != "" && cfg.Datacentre != before
	losesPartitions := home != "" && cfg.Datacentre != home && s.Layouts.HasPartitions(cfg.Self)
	deliberate := cfg.MoveFrom == before && cfg.Datacentre != ""
	if !renamed || !losesPartitions || deliberate {
		return nil
	}

	// A forgotten or mistyped flag at a restart must not take all of this node's copies out of its datacentre.
	return fmt.Errorf("this node has replicas of datacentre %q, but --datacentre is %q, so it would give them away; "+
		"start it with --datacentre %[1]s, or to move it, name its new datacentre and add --move-from %[1]s (MoveFrom)", before, cfg.Datacentre)
}
