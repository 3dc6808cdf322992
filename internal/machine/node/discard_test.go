package node_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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
		{kvstore.ControlKey(stored.VotesRecord), node.ErrControlLost, nil},
		{kvstore.TreeKey(3), nil, nil},
		{kvstore.HintTallyKey(3), nil, nil},
		{kvstore.TenureKey(3), nil, nil}, // the cluster has never had guarded keys
		{kvstore.OrdinaryTrees.JournalKey(kvstore.JournalKey{Shards: 2}), nil, trees},
		{kvstore.DueKey(3, kvstore.DueDrop, 1, newKey("k").Data()), nil, []string{string(kvstore.DueKey(3, kvstore.DueMark, 0, nil))}},
	} {
		plan, err := node.PlanDiscard(d, "n1", kvstore.Lost{{From: one.key, To: append(one.key, 0)}}, 5)
		var removed []string
		for _, w := range plan.Writes {
			removed = append(removed, string(w.Key))
		}
		if !errors.Is(err, one.refusal) || !slices.Equal(removed, one.removed) || err == nil && !plan.Lost.Has(one.key) {
			t.Errorf("%q: %v, and %q are removed; want %v and %q", one.key, err, removed, one.refusal, one.removed)
		}
	}
}
