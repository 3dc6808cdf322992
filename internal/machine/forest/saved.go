package forest

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// savedTree is the state of the tree that the store has for a partition, at kvstore.TreeKey.
//
// A saved tree always matches the stored data records, also after a crash. It is either exact, or a checkpoint whose later
// changes are in the journal. A write that does not go to the journal removes it in the same batch. Batches are atomic,
// and after a crash the store has a prefix of them. So a saved tree is valid if it exists.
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
func (f *Forest) removeSaved(p ring.Partition, pt *partitionTree, out *core.Out) {
	if pt.saved != savedNone {
		out.Writes = append(out.Writes, kvstore.Write{Key: f.config.Kind.TreeKey(p), Delete: true})
	}
	pt.saved, pt.changedIn = savedNone, 0
}

// saveExact saves a complete tree as it is, and returns the number of bytes.
func (f *Forest) saveExact(p ring.Partition, pt *partitionTree, out *core.Out) int {
	invariant.Check(pt.owned, "only the trees of owned partitions are saved")
	b := pt.tree.AppendBinary([]byte{exactFormat, f.partitionBits})
	out.Writes = append(out.Writes, kvstore.Write{Key: f.config.Kind.TreeKey(p), Value: b})
	pt.saved, pt.changedIn = savedExact, 0
	return len(b)
}

// One call of Load looks for up to maxLookups saved trees, and stops when it has loaded maxLoadBytes.
const maxLookups, maxLoadBytes = 1024, 1 << 20

// Load reads the next saved trees of the previous start, and reports whether all are read. It also reads those of
// partitions that the node does not own, because no checkpoint may outlast its journal.
func (f *Forest) Load(out *core.Out) (done bool) {
	end, loaded := min(f.nextLoad+maxLookups, len(f.partitions)), 0
	for ; f.nextLoad < end && loaded < maxLoadBytes && out.Failed == nil; f.nextLoad++ {
		switch p, pt := f.at(f.nextLoad); pt.saved {
		case savedUnknown:
			loaded += f.loadTree(p, pt, out)
		case savedInvalid:
			f.removeSaved(p, pt, out)
		case savedNone, savedExact, savedCheckpoint:
		}
	}
	if f.nextLoad < len(f.partitions) {
		return false
	}
	f.previous = nil
	return true
}

// loadTree loads the saved tree of a partition that was not written to since the start. It replaces a checkpoint by the exact
// tree. It returns the bytes that it has read.
func (f *Forest) loadTree(p ring.Partition, pt *partitionTree, out *core.Out) int {
	b, err := f.store.Get(f.config.Kind.TreeKey(p))
	switch {
	case errors.Is(err, kvstore.ErrNotFound):
		pt.saved = savedNone
		return 0
	case err != nil && !errors.Is(err, kvstore.ErrDamaged):
		fail(err, out)
		return 0
	}
	pt.saved = savedExact
	shards, journals := checkpointShards(b), new(Journals)
	if shards == f.config.Shards {
		journals = f.previousJournal(out)
	}
	tree, bits, err := journals.Tree(p, b)
	if err != nil || bits != f.partitionBits || !pt.owned || shards != 0 && shards != f.config.Shards {
		f.removeSaved(p, pt, out)
		return len(b)
	}
	pt.tree = tree
	f.counts.Loaded++
	if shards != 0 {
		f.saveExact(p, pt, out)
	}
	f.fitDepth(p, pt)
	return len(b)
}

// previousJournal returns this shard's journal of the previous start.
func (f *Forest) previousJournal(out *core.Out) *Journals {
	if f.previous != nil {
		return f.previous
	}
	f.previous = new(Journals)
	from, to := f.config.Kind.JournalRange(f.config.Shards, f.config.Shard)
	for err := error(nil); from != nil && err == nil; {
		from, err = f.store.Scan(from, to, kvstore.Limit{Keys: 4096, Bytes: 1 << 20}, func(k, v []byte) bool {
			key, _ := f.config.Kind.ParseJournalKey(k)
			_ = f.previous.Add(key, v) // after an error the trees are built again
			return true
		})
		if err != nil {
			fail(err, out)
		}
	}
	return f.previous
}

// maxSaveBytes limits what one call of Save writes.
const maxSaveBytes = 4 << 20

// Save saves the exact trees, so that the next start needs no journal, and may have another number of shards. more is true if it must be
// called again after a batch. It is meant for a clean shutdown, but has no effect on
// later operation. It does not save empty trees, and removes saved trees that are
// invalid.
func (f *Forest) Save(out *core.Out) (more bool) {
	size := 0
	for ; f.nextSave < len(f.partitions); f.nextSave++ {
		if size >= maxSaveBytes {
			return true
		}
		switch p, pt := f.at(f.nextSave); {
		case pt.saved == savedExact:
		case pt.isWorthSaving():
			size += f.saveExact(p, pt, out)
		case pt.saved != savedUnknown:
			f.removeSaved(p, pt, out)
		}
	}
	f.nextSave = 0
	return false
}

// fail stops the node.
func fail(err error, out *core.Out) {
	out.Failed = errors.Join(out.Failed, fmt.Errorf("reading the saved hash trees: %w", err))
}
