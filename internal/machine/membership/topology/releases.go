package topology

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// CheckFormat returns an error if this program is too old for the decisions.
func CheckFormat(s *decision.State) error {
	if core.Format(s.Format) <= core.FormatNewest {
		return nil
	}
	return fmt.Errorf("this release is too old for the cluster: it reads messages up to format %d, and the nodes have agreed on format %d; install the release of the other nodes",
		core.FormatNewest, s.Format)
}

// OlderReleaseError returns why this node cannot start beside a peer that runs a release before 0.10.
func OlderReleaseError(peer string, inMemory bool) error {
	if inMemory { // stopping all nodes would lose the data
		return fmt.Errorf("%s runs a release older than 0.10; first complete an upgrade to 0.10, one node at a time", peer)
	}
	return fmt.Errorf("%s runs a release older than 0.10; either first complete an upgrade to 0.10, or stop all nodes and start this release on each; the data is unchanged", peer)
}

// UnfinishedUpgradeError returns why this node cannot start beside a peer that runs 0.10, and still uses an older format.
func UnfinishedUpgradeError(peer string) error {
	return fmt.Errorf("%s runs release 0.10, but its cluster has not yet agreed on message format %d; run 0.10 on all nodes, this one included, "+
		"until they log that they have agreed, which takes 10 minutes; the data is unchanged", peer, core.FormatOldest)
}
