package forest

import (
	"bytes"
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// journal lets hash trees survive a crash. The store has a checkpoint of each tree, and each batch has one record with the
// changes of its trees. Batches are atomic, so checkpoint and journal together match the data after any crash.
//
// The journal is written in laps, which use two ranges of keys in turn. So a lap overwrites the one before the last, and
// nothing is deleted. During each lap, the trees that have changed in the previous one get new checkpoints, one with each
// record. A lap ends when that is done, and its records are as large as these checkpoints. So checkpoints at most double the
// bytes of the journal, and a lap is about as large as the trees, for any amount of data.
//
// All integers are big-endian:
//
//	record = format (1 byte), lap, {change}
//	lap    = the start of the process (8 bytes), the number of the lap (4 bytes)
//	change = partition (2 bytes), offset (4 bytes), the keys that are added (1 byte, signed), the hash that is added
type journal struct {
	lap     uint32 // from 1
	records uint32 // in this lap
	changes uint32 // in this lap
	// bytes is the size of this lap's records, and checkpointBytes that of its checkpoints.
	bytes, checkpointBytes int
	refreshed              int // the trees before this index need no change of the previous lap

	write kvstore.Write // the record of the current batch; zero: it has none yet
	index int           // of write in the batch
}

const (
	journalFormat = 2
	lapBytes      = 8 + 4
	changeBytes   = 2 + 4 + 1 + merkle.HashBytes
	// recordBytes is about what a record costs an engine beside its changes.
	recordBytes = 64
)

// mayJournal reports whether the changes of a tree go to the journal. That of the previous start must have been read before it is
// overwritten.
func (f *Forest) mayJournal(pt *partitionTree) bool {
	return f.config.JournalBytes > 0 && f.nextLoad == len(f.partitions) && pt.isComplete() && !pt.ingesting
}

// appendLap appends the name of the current lap.
func (f *Forest) appendLap(b []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, f.config.Start), f.journal.lap)
}

// logChange adds a change to the record of this batch. It must be called before the tree is changed.
func (f *Forest) logChange(p ring.Partition, pt *partitionTree, c merkle.Change, out *core.Out) {
	j := &f.journal
	if j.write.Key == nil {
		f.beginRecord(out)
	}
	if pt.saved != savedCheckpoint {
		f.writeCheckpoint(p, pt, out)
	}
	if pt.changedIn == 0 {
		pt.changedIn = j.lap
	}

	// The record has the key's exact offset. With only its leaf, the cells of a replayed tree would point anti-entropy
	// to the wrong keys.
	b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(j.write.Value, uint16(p)), c.Offset)
	j.write.Value = c.By.AppendBinary(append(b, byte(c.Keys)))
	j.changes++
	j.bytes += changeBytes
	if j.index >= len(out.Writes) || !bytes.Equal(out.Writes[j.index].Key, j.write.Key) {
		j.index = len(out.Writes)
		out.Writes = append(out.Writes, kvstore.Write{})
	}
	out.Writes[j.index] = j.write
}

// beginRecord begins the record of a batch, and a new lap if that is due.
func (f *Forest) beginRecord(out *core.Out) {
	j := &f.journal

	// A new lap overwrites the lap before this one, so it waits until no checkpoint needs those changes. Otherwise the
	// tree of a quiet partition would lack its last writes after a crash.
	refreshed := j.refreshed == len(f.partitions)
	isFull := j.bytes >= max(f.config.JournalBytes, j.checkpointBytes)
	if refreshed && isFull {
		*j = journal{lap: j.lap + 1}
	}
	key := kvstore.JournalKey{Shards: f.config.Shards, Shard: f.config.Shard, Half: int(j.lap % 2), Record: j.records}
	j.write = kvstore.Write{Key: f.config.Kind.JournalKey(key), Value: f.appendLap(append(make([]byte, 0, 1+lapBytes+4*changeBytes), journalFormat))}
	j.records++
	j.bytes += recordBytes
	f.refreshNext(out)
}

// refreshNext gives a checkpoint to the next tree that has none, or that needs the previous lap.
func (f *Forest) refreshNext(out *core.Out) {
	j := &f.journal
	for j.refreshed < len(f.partitions) {
		p, pt := f.at(j.refreshed)
		j.refreshed++
		switch old := pt.changedIn != 0 && pt.changedIn != j.lap; {
		case old && !pt.isComplete():
			f.removeSaved(p, pt, out)
		case old, pt.saved == savedNone && pt.isWorthSaving():
			f.writeCheckpoint(p, pt, out)
			return
		}
	}
}

// writeCheckpoint saves a tree with the place in the journal from which its changes follow.
func (f *Forest) writeCheckpoint(p ring.Partition, pt *partitionTree, out *core.Out) {
	invariant.Check(f.mayJournal(pt), "only a complete tree has a checkpoint")
	b := binary.BigEndian.AppendUint16([]byte{checkpointFormat, f.partitionBits}, uint16(f.config.Shards))
	b = pt.tree.AppendBinary(binary.BigEndian.AppendUint32(f.appendLap(b), f.journal.changes))
	out.Writes = append(out.Writes, kvstore.Write{Key: f.config.Kind.TreeKey(p), Value: b})
	pt.saved, pt.changedIn = savedCheckpoint, 0
	f.journal.checkpointBytes += len(b)
}
