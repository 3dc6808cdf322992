package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// treeChecker checks that hash trees match their data.
type treeChecker struct{ *facts }

func (c treeChecker) observe(e event) {
	switch e := e.(type) {
	case starts:
		c.checkSaved(e.node)
		c.checkSavedGuarded(e.node)
	case stops:
		c.checkTrees(e.node)
	case allRead:
		for p := range c.members() {
			c.checkTrees(p)
		}
	}
}

// checkSaved checks that the hash trees on p's disk match the data there, because the next
// start uses them without a check.
func (c treeChecker) checkSaved(p *process) {
	saved := p.disk.data.between(kvstore.SavedTrees())
	if len(saved) == 0 {
		return
	}
	var journals forest.Journals
	for _, row := range p.disk.data.between(kvstore.AllJournals()) {
		key, _ := kvstore.ParseJournalKey(row.key)
		if err := journals.Add(key, row.value); err != nil {
			c.fail("trees", "%v starts with an invalid record of a journal: %v", p.id, err)
		}
	}
	sums := c.hashData(p)
	for _, row := range saved {
		partition, _ := kvstore.TreePartition(row.key)
		tree, _, err := journals.Tree(partition, row.value)
		if err != nil || !sums[partition].match(tree) {
			c.fail("trees", "%v starts with a saved hash tree of partition %d that does not match its data: %v", p.id, partition, err)
		}
	}
}

// checkTrees checks that all hash trees in memory match the data.
func (c treeChecker) checkTrees(p *process) {
	c.checkGuarded(p, func(partition ring.Partition) *merkle.Tree {
		return p.shards[int(partition)%len(p.shards)].shard.GuardedTree(partition)
	})
	sums := c.hashData(p)
	for partition := range ring.Partition(c.plan.Partitions) {
		root, ok := p.shards[int(partition)%len(p.shards)].shard.Root(partition)
		if ok && merkle.Hash(root) != sums[partition].root {
			c.fail("trees", "the hash tree of partition %d at %v does not match its data", partition, p.id)
		}
	}
}

// checkSavedGuarded is checkSaved for guarded keys.
func (c treeChecker) checkSavedGuarded(p *process) {
	var journals forest.Journals
	for _, row := range p.disk.data.between(kvstore.AllGuardedJournals()) {
		key, _ := kvstore.GuardedTrees.ParseJournalKey(row.key)
		if err := journals.Add(key, row.value); err != nil {
			c.fail("trees", "%v starts with an invalid record of a journal for guarded keys: %v", p.id, err)
		}
	}
	c.checkGuarded(p, func(partition ring.Partition) *merkle.Tree {
		saved := p.disk.data.between(kvstore.GuardedTrees.TreeKey(partition), kvstore.GuardedTrees.TreeKey(partition+1))
		if len(saved) == 0 {
			return nil
		}
		tree, _, err := journals.Tree(partition, saved[0].value)
		if err != nil {
			c.fail("trees", "%v starts with an unusable hash tree of the guarded keys in partition %d: %v", p.id, partition, err)
		}
		return tree
	})
}

// checkGuarded checks that each hash tree of guarded keys matches its records, and that these records are in the due index.
func (c treeChecker) checkGuarded(p *process, treeOf func(ring.Partition) *merkle.Tree) {
	roots := make([]merkle.Hash, c.plan.Partitions)
	lacksEntry := make([]bool, c.plan.Partitions)
	for _, row := range p.disk.data.between(kvstore.GuardedRange(0, ^ring.Position(0))) {
		at := c.partitionOf(kvstore.DataPosition(row.key))
		hash, entry := guarded.IndexOf(at, kvstore.GuardedKeyAt(row.key), row.value)
		roots[at] = roots[at].Plus(hash)
		if entry != nil && len(p.disk.data.between(entry, append(slices.Clip(entry), 0))) == 0 {
			lacksEntry[at] = true
		}
	}
	for partition := range ring.Partition(c.plan.Partitions) {
		switch tree := treeOf(partition); {
		case tree == nil:
		case tree.Root() != roots[partition]:
			c.fail("trees", "the hash tree of the guarded keys in partition %d at %v does not match its data", partition, p.id)
		case lacksEntry[partition]:
			c.fail("trees", "the due index of partition %d at %v lacks a guarded key", partition, p.id)
		}
	}
}

// hashData returns the sums of each partition, computed from the data on p's disk.
func (c treeChecker) hashData(p *process) map[ring.Partition]treeSums {
	sums := make(map[ring.Partition]treeSums) // never iterated
	for _, row := range c.dataRows(p) {
		set, err := replica.StoredSet(row.value)
		if err != nil || set.IsEmpty() {
			continue // other checks report invalid records
		}
		position, h := kvstore.DataPosition(row.key), merkle.HashOf(replica.HashInput(nil, kvstore.ClientKey(row.key), set))
		at, offset := c.partitionOf(position), merkle.Offset(uint64(position), uint8(partitionBits(c.plan.Partitions)))
		sums[at] = treeSums{sums[at].root.Plus(h), sums[at].cell.Plus(merkle.CellOf(offset, h)), sums[at].keys + 1}
	}
	return sums
}

// treeSums has the sums over all keys of a partition.
type treeSums struct {
	root merkle.Hash
	cell merkle.Cell
	keys int64
}

// match reports whether a tree has these sums.
func (s treeSums) match(t *merkle.Tree) bool {
	return t.Root() == s.root && t.Keys() == s.keys && (t.Depth() == 0 || t.Weighted() == s.cell.Weighted)
}
