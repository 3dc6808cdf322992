package replica

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// savedTree is the state of the tree that the store has for a partition, at core.TreeKey.
//
// A saved tree always matches the stored data records, also after a crash. It is either exact, or a checkpoint whose later
// changes are in the journal. A write that does not go to the journal removes it in the same batch, as all older programs
// do. Batches are atomic, and after a crash the store has a prefix of them. So a saved tree is valid if it exists.
type savedTree uint8

const (
	savedUnknown savedTree = iota // not read yet
	savedNone
	savedExact
	savedCheckpoint // of this process
	// savedInvalid: the tree may exist, but does not match the data, or the disk has
	// lost it, perhaps only for now. It is removed when the tree has been rebuilt, or
	// with the next write to the partition. The next saved tree overwrites it.
	savedInvalid
)

// A saved tree begins with its format and the number of partition bits, and ends with the encoding of package merkle.
// Between them a checkpoint has the number of shards (2 bytes), the lap, and the number of its earlier changes (4 bytes).
const (
	exactFormat      = 1
	checkpointFormat = 3
	checkpointHead   = 2 + 2 + lapBytes + 4
)

// removeSaved removes the saved tree, if there may be one.
func (pt *partitionTree) removeSaved(p ring.Partition, out *core.Out) {
	if pt.saved != savedNone {
		out.Writes = append(out.Writes, core.Write{Key: core.TreeKey(p), Delete: true})
	}
	pt.saved, pt.changedIn = savedNone, 0
}

// saveExact saves a complete tree as it is, and returns the number of bytes.
func (r *Replica) saveExact(p ring.Partition, pt *partitionTree, out *core.Out) int {
	invariant.Check(pt.owned, "only the trees of owned partitions are saved")
	encode := pt.tree.AppendLeaves // for older programs
	if r.journal.allowed {
		encode = pt.tree.AppendBinary
	}
	b := encode([]byte{exactFormat, r.trees.partitionBits})
	out.Writes = append(out.Writes, core.Write{Key: core.TreeKey(p), Value: b})
	pt.saved, pt.changedIn = savedExact, 0
	return len(b)
}

// One call of loadTrees looks for up to maxLookups saved trees, and stops when it has loaded maxLoadBytes.
const maxLookups, maxLoadBytes = 1024, 1 << 20

// loadTrees reads the next saved trees of the previous start, and reports whether all are read. It also reads those of
// partitions that the node does not own, because no checkpoint may outlast its journal.
func (r *Replica) loadTrees(out *core.Out) (done bool) {
	t := &r.trees
	end, loaded := min(t.nextLoad+maxLookups, len(t.partitions)), 0
	for ; t.nextLoad < end && loaded < maxLoadBytes && out.Failed == nil; t.nextLoad++ {
		switch p, pt := t.at(t.nextLoad); pt.saved {
		case savedUnknown:
			loaded += r.loadTree(p, pt, out)
		case savedInvalid:
			pt.removeSaved(p, out)
		case savedNone, savedExact, savedCheckpoint:
		}
	}
	if t.nextLoad < len(t.partitions) {
		return false
	}
	t.previous = nil
	return true
}

// loadTree loads the saved tree of a partition that was not written to since the start. It replaces a checkpoint by the exact
// tree. It returns the bytes that it has read.
func (r *Replica) loadTree(p ring.Partition, pt *partitionTree, out *core.Out) int {
	b, err := r.store.base.Get(core.TreeKey(p))
	switch {
	case errors.Is(err, core.ErrNotFound):
		pt.saved = savedNone
		return 0
	case err != nil && !errors.Is(err, core.ErrDamaged):
		r.fail(core.TreeKey(p), err, out)
		return 0
	}
	pt.saved = savedExact
	shards, journals := checkpointShards(b), new(Journals)
	if shards == r.config.Shards {
		journals = r.previousJournal(out)
	}
	tree, bits, err := journals.Tree(p, b)
	if err != nil || bits != r.trees.partitionBits || !pt.owned || shards != 0 && shards != r.config.Shards {
		pt.removeSaved(p, out)
		return len(b)
	}
	pt.tree = tree
	r.trees.counts.Loaded++
	if shards != 0 {
		r.saveExact(p, pt, out)
	}
	r.fitDepth(p, pt)
	return len(b)
}

// previousJournal returns this shard's journal of the previous start.
func (r *Replica) previousJournal(out *core.Out) *Journals {
	t := &r.trees
	if t.previous != nil {
		return t.previous
	}
	t.previous = new(Journals)
	from, to := core.JournalRange(r.config.Shards, r.config.Shard)
	for err := error(nil); from != nil && err == nil; {
		from, err = r.store.base.Scan(from, to, core.Limit{Keys: 4096, Bytes: 1 << 20}, func(k, v []byte) bool {
			key, _ := core.ParseJournalKey(k)
			_ = t.previous.Add(key, v) // after an error the trees are built again
			return true
		})
		if err != nil {
			r.fail(to, err, out)
		}
	}
	return t.previous
}

// maxSaveBytes limits what one call of SaveTrees writes.
const maxSaveBytes = 4 << 20

// SaveTrees saves the exact trees, so that the next start needs no journal, and may have another number of shards. more is true if it must be
// called again after a batch. It is meant for a clean shutdown, but has no effect on
// later operation. It does not save empty trees, and removes saved trees that are
// invalid.
func (r *Replica) SaveTrees(out *core.Out) (more bool) {
	t := &r.trees
	size := 0
	for ; t.nextSave < len(t.partitions); t.nextSave++ {
		if size >= maxSaveBytes {
			return true
		}
		switch p, pt := t.at(t.nextSave); {
		case pt.saved == savedExact:
		case pt.isWorthSaving():
			size += r.saveExact(p, pt, out)
		case pt.saved != savedUnknown:
			pt.removeSaved(p, out)
		}
	}
	t.nextSave = 0
	return false
}
