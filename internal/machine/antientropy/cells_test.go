package antientropy

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// newPair returns two owners of two partitions, whose trees get cells above the given numbers of keys.
func newPair(tb testing.TB, smallTreeKeys ...int) *measurement {
	tb.Helper()
	c := newCluster(tb, 2, 2, 1, 1)
	for i, h := range c.nodes {
		h.smallTreeKeys = smallTreeKeys[i]
		c.start(h, 1)
	}
	c.run(time.Second)
	return &measurement{cluster: c}
}

// build completes all trees without comparing them.
func (c *cluster) build() {
	for _, h := range c.nodes {
		for _, s := range h.shards {
			for s.replica.BuildTrees(kvstore.Limit{Keys: buildKeys, Bytes: buildBytes}, &s.out) > 0 {
				c.commit(h, s)
			}
		}
	}
}

// crowdedKeys returns keys of the first four leaves of partition 0, so that they share cells.
func crowdedKeys(n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := fmt.Sprint("key-", i); newKey(key).Position()>>55 == 0 {
			keys = append(keys, key)
		}
	}
	return keys
}

// The keys that one exchange repairs are those that a comparison of all keys finds.
func TestCellsFindAllDifferences(t *testing.T) {
	all := crowdedKeys(100)
	sizes := rapid.SampledFrom([]int{1, 4, 16, 1000})
	rapid.Check(t, func(r *rapid.T) {
		c := newPair(t, sizes.Draw(r, "first"), sizes.Draw(r, "second"))
		keys := all[:rapid.IntRange(1, len(all)).Draw(r, "keys")]
		rarity := rapid.SampledFrom([]int{3, 10, 100}).Draw(r, "rarity")
		want, got := map[string]bool{}, map[string]bool{}
		for _, key := range keys {
			kind := rarity - rapid.IntRange(0, rarity).Draw(r, "kind")
			if kind >= 2 {
				c.putAll(key, "old")
			}
			if kind < 4 {
				c.put(kind%2, key, "new")
				want[key] = true
			}
		}
		c.build()
		c.drop = func(e *core.Envelope) bool {
			if key := core.KeyOf(e.Msg); !key.IsZero() {
				got[string(key.Bytes())] = true
			}
			return false
		}
		if c.round(); !maps.Equal(got, want) || c.counts().Differing > 1 || c.counts().Wrong > 0 {
			r.Fatalf("%d keys were exchanged, and %d differ: %+v", len(got), len(want), c.counts())
		}
		c.requireEqual(len(keys))
	})
}

// The trees are as full as they get: they have 16 keys in a leaf, or 64 in a cell.
func TestRepairReadsLittleMoreThanWhatDiffers(t *testing.T) {
	long.Only(t)
	const keys = 2 * 120_000
	c := newPair(t, 0, 0)
	c.keys = keys
	set, _ := version.Siblings{}.Put(version.Clock{}, actor("old"), version.Write{})
	for i := range keys {
		c.apply(0, keyOf(i), set)
		c.apply(1, keyOf(i), set)
	}
	c.build()
	for _, h := range c.nodes {
		h.shards[0].replica.Tree(0).Fold(1)
		h.shards[0].replica.Tree(1).Fold(1)
	}
	for round, differing := range []int{keys / 1000, keys / 60} {
		c.differ(differing, round)
		c.nodes[0].scanned, c.nodes[1].scanned = 0, 0
		before := c.counts().Repaired
		c.round()
		scanned := max(c.nodes[0].scanned, c.nodes[1].scanned)
		t.Logf("%d keys differ, and a node reads %d", differing, scanned)
		if repaired := c.counts().Repaired - before; repaired != uint64(differing) || scanned > 20*differing {
			t.Errorf("%d keys were read to repair %d of %d", scanned, repaired, differing)
		}
	}
}

// newCrowdedPair returns two equal owners whose trees have cells.
func newCrowdedPair(t *testing.T) (c *measurement, keys []string) {
	t.Helper()
	c, keys = newPair(t, 4, 4), crowdedKeys(40)
	for _, key := range keys {
		c.putAll(key, "old")
	}
	c.build()
	return c, keys
}

// repairsCrowdedCells reports whether anti-entropy repairs cells in which several keys differ.
func repairsCrowdedCells(t *testing.T) bool {
	t.Helper()
	c, keys := newCrowdedPair(t)
	for _, key := range keys {
		c.put(0, key, "new")
	}
	c.run(2 * interval) // a round would never end if the exchanges fail
	return c.counts().Repaired == uint64(len(keys))
}

func TestSeveralKeysDifferInOneCell(t *testing.T) {
	if !repairsCrowdedCells(t) {
		t.Error("some keys were not repaired")
	}
}

func TestWrongCellIsNoticed(t *testing.T) {
	for n := range 2 {
		c, _ := newCrowdedPair(t)
		c.nodes[n].shards[0].replica.Tree(0).Add(12345, merkle.Hash{7, 7})
		c.round()
		if c.build(); c.counts().Wrong != 1 {
			t.Errorf("at node %d: %+v", n, c.counts())
		}
		c.requireEqual(40)
	}
}

func TestInvalidCellsEndTheExchange(t *testing.T) {
	for name, forge := range map[string]func(*core.CellsReply){
		"too few":  func(m *core.CellsReply) { m.Cells = m.Cells[1:] },
		"too deep": func(m *core.CellsReply) { m.Depth, m.Cells = m.Depth+1, slices.Repeat(m.Cells, 2) },
	} {
		c, keys := newCrowdedPair(t)
		c.put(0, keys[0], "new")
		c.onSend = func(e *core.Envelope) {
			if m, ok := e.Msg.(*core.CellsReply); ok {
				forge(m)
			}
		}
		c.run(interval)
		if c.counts().Repaired != 0 || c.nodes[0].shards[0].counters.Failed+c.nodes[1].shards[0].counters.Failed == 0 {
			t.Errorf("%s: %+v", name, c.counts())
		}
	}
}

func TestInvalidSearchesAreRefused(t *testing.T) {
	c, _ := newCrowdedPair(t)
	s := c.nodes[0].shards[0]
	for _, m := range []core.Message{
		&core.CellsAsk{Depth: 1},
		&core.CellsAsk{Depth: 1, Leaves: []uint32{merkle.Leaves}},
		&core.CellsAsk{Depth: 1, Leaves: []uint32{2, 1}},
		&core.CellsAsk{Depth: merkle.MaxDepth + 1, Leaves: []uint32{1}},
		&core.CellsAsk{Depth: merkle.MaxDepth, Leaves: []uint32{1, 2, 3, 4, 5, 6, 7, 8, 9}},
		&core.BucketAsk{Spans: []core.TreeSpan{{First: 2, Last: 1}}},
		&core.BucketAsk{Spans: []core.TreeSpan{{First: 1, Last: 2}, {First: 2, Last: 3}}},
		&core.BucketAsk{Spans: []core.TreeSpan{{}}, Leaves: []uint32{1}},
	} {
		var out core.Out
		s.Serve(c.Time(), &core.Envelope{From: "n2", Msg: m}, &out)
		if _, ok := out.Sends[0].Msg.(*core.Refused); !ok {
			t.Errorf("%+v is answered", m)
		}
	}
}
