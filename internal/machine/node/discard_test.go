package node_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// A node without peers may lose only what it can build again. The simulator checks the nodes of larger clusters.
func TestSingleNodeDiscardsOnlyDerivedRecords(t *testing.T) {
	d := coretest.NewStore()
	c, err := node.NewControl(controlOptions("a:1"), d)
	if err != nil {
		t.Fatal(err)
	}
	drain(c, d, c.Begin)
	var trees []string
	for p := range byte(8) {
		trees = append(trees, string([]byte{'t', 0, 0, 0, p}))
	}
	for _, one := range []struct {
		key     []byte
		refusal error
		removed []string
	}{
		{newKey("k").Data(), node.ErrOnlyCopy, nil},
		{newKey("k").Hint(), node.ErrOnlyCopy, nil},
		{core.ControlKey(stored.VotesRecord), node.ErrControlLost, nil},
		{core.TreeKey(3), nil, nil},
		{core.HintTallyKey(3), nil, nil},
		{core.TenureKey(3), nil, nil}, // the cluster has never had guarded keys
		{core.OrdinaryTrees.JournalKey(core.JournalKey{Shards: 2}), nil, trees},
		{core.DueKey(3, core.DueDrop, 1, newKey("k").Data()), nil, []string{string(core.DueKey(3, core.DueMark, 0, nil))}},
	} {
		plan, err := node.PlanDiscard(d, "n1", core.Lost{{From: one.key, To: append(one.key, 0)}}, 5)
		var removed []string
		for _, w := range plan.Writes {
			removed = append(removed, string(w.Key))
		}
		if !errors.Is(err, one.refusal) || !slices.Equal(removed, one.removed) || err == nil && !plan.Lost.Has(one.key) {
			t.Errorf("%q: %v, and %q are removed; want %v and %q", one.key, err, removed, one.refusal, one.removed)
		}
	}
}
