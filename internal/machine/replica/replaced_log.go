package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// replacedLog keeps replacedWrites in the store, so that a retry is recognized after a restart. An entry is in the batch that
// replaces its version, and its record is removed when its generation is forgotten. All integers are big-endian:
//
//	record = {entry}
//	entry  = the highest bits of the key's position (2 bytes), write (8 bytes), actor (4 bytes), counter (4 bytes)
type replacedLog struct {
	loaded bool   // the records of earlier starts were read
	writes bool   // new entries are stored
	next   uint64 // the number of this shard's next record

	// The store keys of the records that this shard must remove, by generation.
	newer, older, forgotten [][]byte

	write kvstore.Write // the latest record; zero: the next entry begins a new one
	batch uint64        // that has write
	index int           // of write in that batch
}

const (
	replacedEntryBytes = 2 + 8 + 4 + 4

	// replacedRecordBytes limits a record. Batches continue the latest record, because a new key for each of them would cost the
	// engine an insert and a delete. Engines that cannot append write the whole record each time.
	replacedRecordBytes = 32 * replacedEntryBytes

	// maxForgottenRecords limits the records that one step removes, because requests wait meanwhile.
	maxForgottenRecords = 256
)

// OpenReplaced must get each view. With the first layout, it loads the replaced writes of earlier starts, which are then
// remembered for at least another minute.
func (r *Replica) OpenReplaced(now core.Now, v *core.View, out *core.Out) {
	log, l := &r.replaced.log, v.ReadLayout()
	if l == nil {
		return
	}
	if !log.loaded {
		log.loaded = true
		r.loadReplaced(l, out)
		r.replaced.turnAt = now.Mono + id.MaxMessageAge
	}
	log.writes = r.config.JournalBytes > 0 // otherwise the store does not survive a restart
}

// loadReplaced reads this shard's records, and those of starts with another number of shards.
func (r *Replica) loadReplaced(l *ring.Layout, out *core.Out) {
	from, to := kvstore.AllReplaced()
	siblingsFrom := kvstore.ReplacedKey{Shards: r.config.Shards}.Bytes()
	siblingsTo := kvstore.ReplacedKey{Shards: r.config.Shards + 1}.Bytes()
	ownFrom := kvstore.ReplacedKey{Shards: r.config.Shards, Shard: r.config.Shard}.Bytes()
	ownTo := kvstore.ReplacedKey{Shards: r.config.Shards, Shard: r.config.Shard + 1}.Bytes()
	for _, keys := range [...][2][]byte{{from, siblingsFrom}, {siblingsTo, to}, {ownFrom, ownTo}} {
		for next := keys[0]; next != nil; {
			var err error
			next, err = r.store.base.Scan(next, keys[1], kvstore.Limit{Keys: 4096, Bytes: 1 << 20, Borrows: true}, func(key, value []byte) bool {
				r.loadReplacedRecord(l, key, value)
				return true
			})
			if err != nil {
				out.Failed = errors.Join(out.Failed, fmt.Errorf("reading the IDs of replaced writes: %w", err))
				return
			}
		}
	}
}

// loadReplacedRecord remembers the entries of a record that belong to this shard.
func (r *Replica) loadReplacedRecord(l *ring.Layout, storeKey, value []byte) {
	for ; len(value) >= replacedEntryBytes; value = value[replacedEntryBytes:] {
		at := ring.Position(binary.BigEndian.Uint16(value)) << 48
		if int(l.At(at))%r.config.Shards == r.config.Shard {
			r.replaced.add(replacedWrite{
				write: binary.BigEndian.Uint64(value[2:]), actor: binary.BigEndian.Uint32(value[10:]), counter: binary.BigEndian.Uint32(value[14:]),
			})
		}
	}
	log := &r.replaced.log
	key, _ := kvstore.ParseReplacedKey(storeKey)
	if key.Shard%r.config.Shards == r.config.Shard { // exactly one shard removes each record
		log.newer = append(log.newer, bytes.Clone(storeKey))
		log.next = max(log.next, key.Record+1)
	}
}

// logReplaced adds an entry to the current batch.
func (r *Replica) logReplaced(at ring.Position, w replacedWrite, out *core.Out) {
	log := &r.replaced.log
	if !log.writes || !r.HasSpace() { // the deletes that empty a full disk need all its remaining space
		return
	}
	isInBatch := log.batch == r.store.batch && log.index < len(out.Writes) && bytes.Equal(out.Writes[log.index].Key, log.write.Key)
	if log.write.Key == nil || len(log.write.Value) == replacedRecordBytes {
		key := kvstore.ReplacedKey{Shards: r.config.Shards, Shard: r.config.Shard, Record: log.next}.Bytes()
		log.next++
		log.newer = append(log.newer, key)
		log.write = kvstore.Write{Key: key, Value: make([]byte, 0, replacedRecordBytes)}
		isInBatch = false
	}
	if !isInBatch {
		log.write.Kept = len(log.write.Value)
		log.batch, log.index = r.store.batch, len(out.Writes)
		out.Writes = append(out.Writes, kvstore.Write{})
	}
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(log.write.Value, uint16(at>>48)), w.write)
	log.write.Value = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, w.actor), w.counter)
	out.Writes[log.index] = log.write
	r.space.used += replacedEntryBytes
}

// turn begins a new generation. It gets a new record, because records are removed with their generation.
func (l *replacedLog) turn() {
	l.forgotten = append(l.forgotten, l.older...)
	l.older, l.newer = l.newer, nil
	l.write = kvstore.Write{}
}

// removeForgotten removes some records of forgotten generations.
func (l *replacedLog) removeForgotten(out *core.Out) {
	n := min(len(l.forgotten), maxForgottenRecords)
	for _, key := range l.forgotten[:n] {
		out.Writes = append(out.Writes, kvstore.Write{Key: key, Delete: true})
	}
	l.forgotten = l.forgotten[n:]
}

// ReplacedDue returns the Mono at which ForgetReplaced has records to remove, or core.Never.
func (r *Replica) ReplacedDue() time.Duration {
	switch log := &r.replaced.log; {
	case len(log.forgotten) > 0:
		return 0
	case len(log.newer)+len(log.older) > 0:
		return r.replaced.turnAt
	}
	return core.Never
}
