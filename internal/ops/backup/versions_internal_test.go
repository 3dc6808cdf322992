package backup

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Each cluster is restored from a backup of the one before.
func TestVersionsLastForManyRestores(t *testing.T) {
	highest, restores := uint64(core.FirstBallot(2))-1, 0
	for ; highest <= clientop.MaxRestoredVersion; restores++ {
		above := farAbove(highest)
		if above < highest || above > clientop.MaxRestoredVersion {
			t.Fatalf("after %d, the versions go on above %d", highest, above)
		}
		highest = uint64(core.FirstBallot(core.Ballot(above).Guard()+2)) - 1
	}
	if restores < 3000 {
		t.Errorf("the versions last for %d restores", restores)
	}
}
