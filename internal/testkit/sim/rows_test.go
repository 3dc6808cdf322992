package sim_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestRows runs clusters whose keys are mostly rows, with ranges and watchers.
func TestRows(t *testing.T) {
	s := runFeature(t, 4, (*sim.Plan).WithRows).Rows
	for what, n := range map[string]uint64{
		"lists of collections": s.CollectionLists, "deletes of ranges": s.DeletedRows,
		"short ranges": s.ShortRanges, "ranges with fallbacks": s.SloppyRanges, "events": s.Events, "notices": s.Notices,
		"resets": s.Resets, "moves to another source": s.Moves, "restarts of a source": s.Restarted, "comparisons": s.Checked,
		"connections that break within rows": s.Broken,
	} {
		if n == 0 && long.On {
			t.Errorf("the runs had no %s", what)
		}
	}
}
