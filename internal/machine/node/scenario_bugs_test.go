//go:build simbugs

package node_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// A shard that accepts old messages restores deleted values. One that accepts older stamps stores writes
// that reads by the new layout miss. One that serves removed disks restores deleted values, too.
func TestScenariosNeedTheirRules(t *testing.T) {
	coretest.RunScenariosWithBugs(t, []coretest.Scenario{
		{Name: "removal-old-message", Bug: bug.OldMessages, Run: removalOldMessage},
		{Name: "read-gap-stamp", Bug: bug.IgnoreStamp, Run: readGapStamp},
		{Name: "collections-lost-page", Bug: bug.CollectionsWithoutIndex, Run: collectionsLostPage},
		{Name: "removed-stranger", Bug: bug.ServeStrangers, Run: removedStranger},
		{Name: "read-gap-division", Bug: bug.IgnoreStamp, Run: readGapDivision},
		{Name: "summary-after-missed-removal", Bug: bug.SummaryUnchecked, Run: summaryAfterMissedRemoval},
		{Name: "excerpt-after-missed-writes", Bug: bug.ExcerptWithoutExpiry, Run: excerptAfterMissedWrites},
		{Name: "excerpts-without-sample", Bug: bug.ExcerptsUnchecked, Run: excerptsWithoutSample},
	})
	coretest.RunScenariosWithBugs(t, shutdownScenarios())
}
