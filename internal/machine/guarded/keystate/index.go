package keystate

import (
	"encoding/binary"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// DueStep is the precision of the due index. A key that is written all the time changes its entry only so often.
const DueStep = 8 * time.Second

// Indexed is what the indexes have for a record. It is zero for a missing record.
type Indexed struct {
	Version uint64 // of the value; 0: there is none
	Due     DueTime
}

// DueTime is when a record can be removed, rounded down. The zero value means never.
type DueTime struct {
	kind kvstore.GuardedDueKind
	at   time.Duration
}

// Index returns what the indexes must have for the record. The result is stored, so it must be the same in each release.
func (r *Record) Index() Indexed {
	v := HeadOf(r.State).Value
	var due DueTime
	switch {
	case r.Accepted == 0:
	case !v.Exists() && !r.Ages: // release 0.7 or older has stored the delete
		due = DueTime{kvstore.GuardedDueDeleted, 0}
	case !v.Exists():
		due = DueTime{kvstore.GuardedDueDeleted, r.Born + KeepOutcomes}
	case v.TTL != 0:
		due = DueTime{kvstore.GuardedDueTTL, r.Born + v.TTL + v.TTL/remoteclock.Drift}
	case v.Expires != 0:
		due = DueTime{kvstore.GuardedDueExpiry, time.Duration(v.Expires)}
	}
	due.at = max(0, due.at).Truncate(DueStep)
	return Indexed{v.Version, due}
}

// HasDueEntry reports whether the due index has an entry for the record.
func (r *Record) HasDueEntry() bool { return r.Index().Due.kind != 0 }

// Hash returns the hash of a key in the tree. A deleted key has none, because some owners may have erased it already.
func (x Indexed) Hash(key kvstore.GuardedKey) merkle.Hash {
	if x.Version == 0 {
		return merkle.Hash{}
	}
	var memory [128]byte
	return merkle.HashOf(append(binary.BigEndian.AppendUint64(memory[:0], x.Version), key.Data()...))
}

// Entry returns the store key of a key's entry in the due index, or nil if it has none.
func (d DueTime) Entry(p ring.Partition, key kvstore.GuardedKey) []byte {
	if d.kind == 0 {
		return nil
	}
	return kvstore.GuardedDueKey(p, d.kind, int64(d.at), key)
}
