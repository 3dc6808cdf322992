package forest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// ErrJournalGap means that a checkpoint cannot be used, because the journal lacks a record. The tree is built again.
var ErrJournalGap = errors.New("the journal of hash trees lacks a record")

// Development versions wrote a journal without offsets. Its records and checkpoints are not used, and are not damage.
const obsoleteJournalFormat, obsoleteCheckpointFormat = 1, 2

// Journals decodes the saved hash trees of a store. It needs the records of the journals first, in any order. The zero value has none.
type Journals struct {
	records []journalRecord
	changes map[journalName]map[ring.Partition][]changeRef // nil until a checkpoint is decoded
	gaps    map[journalName]bool
	// Damaged says that a record could not be read, so that no checkpoint can be used.
	Damaged bool
}

// journalName is the shard that writes a journal. Each number of shards has its own ones.
type journalName struct{ shards, shard int }

type journalRecord struct {
	key     kvstore.JournalKey
	at      journalPlace // of its first change; index sets the number
	changes []byte
}

type lap struct {
	start  uint64
	number uint32
}

func decodeLap(b []byte) lap { return lap{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])} }

// journalPlace is where a change stands in a journal.
type journalPlace struct {
	lap
	change uint32
}

// isFrom reports whether p is at or behind another place of the same process.
func (p journalPlace) isFrom(o journalPlace) bool {
	return p.start == o.start && cmp.Or(cmp.Compare(p.number, o.number), cmp.Compare(p.change, o.change)) >= 0
}

// changeRef names a change by the index of its record, and its index there. It is small, because there may be millions.
type changeRef struct{ record, change uint32 }

// change returns a change and its place.
func (j *Journals) change(ref changeRef) (merkle.Change, journalPlace) {
	r := &j.records[ref.record]
	b := r.changes[ref.change*changeBytes:]
	c := merkle.Change{Offset: binary.BigEndian.Uint32(b[2:]), Keys: int8(b[6]), By: merkle.DecodeHash(b[7:])}
	return c, journalPlace{r.at.lap, r.at.change + ref.change}
}

// Add adds a record of a journal, and keeps its value.
func (j *Journals) Add(key kvstore.JournalKey, value []byte) error {
	if len(value) > 0 && value[0] == obsoleteJournalFormat {
		return nil
	}
	if n := len(value) - 1 - lapBytes; n < 0 || n%changeBytes != 0 || value[0] != journalFormat {
		j.Damaged = true
		return fmt.Errorf("its %d bytes do not have format %d", len(value), journalFormat)
	}
	j.records, j.changes = append(j.records, journalRecord{key, journalPlace{lap: decodeLap(value[1:])}, value[1+lapBytes:]}), nil
	return nil
}

// index finds the changes of each partition. Each half has the lap of its first record, and behind it the rest of older laps.
func (j *Journals) index() {
	j.changes, j.gaps = map[journalName]map[ring.Partition][]changeRef{}, map[journalName]bool{}
	slices.SortFunc(j.records, func(a, b journalRecord) int { return a.key.Compare(b.key) })
	var (
		next kvstore.JournalKey
		at   journalPlace
	)
	for i, r := range j.records {
		name := journalName{r.key.Shards, r.key.Shard}
		if i == 0 || name != (journalName{next.Shards, next.Shard}) || r.key.Half != next.Half {
			next, at = r.key, journalPlace{lap: r.at.lap}
			next.Record = 0
		}
		if r.at.lap != at.lap {
			continue
		}
		if j.changes[name] == nil {
			j.changes[name] = map[ring.Partition][]changeRef{}
		}
		j.gaps[name] = j.gaps[name] || r.key != next
		j.records[i].at = at
		for c := range uint32(len(r.changes) / changeBytes) {
			p := ring.Partition(binary.BigEndian.Uint16(r.changes[c*changeBytes:]))
			j.changes[name][p] = append(j.changes[name][p], changeRef{uint32(i), c})
			at.change++
		}
		next.Record++
	}
}

// Tree decodes the saved hash tree of a partition. It also returns how many bits of a position name the partition.
func (j *Journals) Tree(p ring.Partition, saved []byte) (tree *merkle.Tree, bits uint8, err error) {
	if len(saved) >= 2 && saved[0] == exactFormat {
		tree, err = merkle.Decode(saved[2:])
		return tree, saved[1], err
	}
	if len(saved) > 0 && saved[0] == obsoleteCheckpointFormat {
		return nil, 0, ErrJournalGap
	}
	shards := checkpointShards(saved)
	if shards == 0 {
		return nil, 0, fmt.Errorf("saved hash tree of %d bytes has neither format %d nor %d", len(saved), exactFormat, checkpointFormat)
	}
	if tree, err = merkle.Decode(saved[checkpointHead:]); err != nil {
		return nil, 0, err
	}
	if j.changes == nil {
		j.index()
	}
	name := journalName{shards, int(p) % shards}
	if j.Damaged || j.gaps[name] {
		// The lost record may have had a write of this partition. The tree would lack it, and equal the tree of an owner
		// that has missed the write, so that owner would not be repaired.
		return nil, 0, ErrJournalGap
	}

	// The checkpoint has the changes before this place already. If it got them again, the tree would not match the data.
	from := journalPlace{decodeLap(saved[4:]), binary.BigEndian.Uint32(saved[4+lapBytes:])}
	for _, ref := range j.changes[name][p] {
		if c, at := j.change(ref); at.isFrom(from) {
			tree.Apply(c)
		}
	}
	return tree, saved[1], nil
}

// checkpointShards returns the number of shards in a checkpoint, or 0 if the saved tree is none.
func checkpointShards(saved []byte) int {
	if len(saved) < checkpointHead || saved[0] != checkpointFormat {
		return 0
	}
	return int(binary.BigEndian.Uint16(saved[2:]))
}
