//go:build simbugs

package node_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// A shard that accepts old messages restores deleted values. One that accepts older stamps stores writes
// that reads by the new layout miss. One that serves removed disks restores deleted values, too.
func TestScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, []coretest.Scenario{
		{Name: "removal-old-message", Bug: "old-messages", Run: removalOldMessage},
		{Name: "read-gap-stamp", Bug: "ignore-stamp", Run: readGapStamp},
		{Name: "collections-lost-page", Bug: "collections-without-index", Run: collectionsLostPage},
		{Name: "removed-stranger", Bug: "serve-strangers", Run: removedStranger},
		{Name: "read-gap-division", Bug: "ignore-stamp", Run: readGapDivision},
		{Name: "summary-after-missed-removal", Bug: "large-summary-unchecked", Run: summaryAfterMissedRemoval},
		{Name: "excerpt-after-missed-writes", Bug: "large-excerpt-without-expiry", Run: excerptAfterMissedWrites},
		{Name: "excerpts-without-sample", Bug: "large-excerpts-unchecked", Run: excerptsWithoutSample},
	})
	coretest.RunScenariosWithBugs(t, shutdownScenarios())
}
