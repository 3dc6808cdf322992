package core

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Guarded keys are in the databases 1 to MaxDatabase. Database 0 has the ordinary keys.
const (
	DefaultDatabase = 1
	MaxDatabase     = 15
)

const (
	// MaxGuardedBytes limits the value of a guarded key. Each change sends and stores all of it. Owners accept this size, whatever
	// limit they have for their own clients.
	MaxGuardedBytes = id.MaxValueBytes

	// SmallGuardedBytes is the size above which a value is large. Nodes announce its transfer, and wait longer for it.
	SmallGuardedBytes = 1 << 20
)

// GuardedKey is a client's key in a database of guarded keys, in the format of a store key. It has the same position in
// all databases. The zero GuardedKey stands for no key.
type GuardedKey struct{ data []byte }

// NewGuardedKey returns a key in a database from 1 to MaxDatabase.
func NewGuardedKey(database uint8, key Key) GuardedKey {
	b := make([]byte, guardedHeaderBytes, guardedHeaderBytes+key.Len())
	copy(b, key.data[:KeyHeaderBytes])
	b[0], b[KeyHeaderBytes] = prefixGuarded, database
	return GuardedKey{append(b, key.Bytes()...)}
}

// ParseGuardedKey checks a database and the length of a client's key. It copies the bytes.
func ParseGuardedKey(database uint64, client []byte) (GuardedKey, error) {
	if database < 1 || database > MaxDatabase {
		return GuardedKey{}, fmt.Errorf("the database is %d; guarded keys are in 1 to %d", database, MaxDatabase)
	}
	key, err := ParseKey(client)
	if err != nil {
		return GuardedKey{}, err
	}
	return NewGuardedKey(uint8(database), key), nil
}

// GuardedKeyAt returns the GuardedKey of a store key for which IsGuardedKey holds. It shares its memory.
func GuardedKeyAt(storeKey []byte) GuardedKey { return GuardedKey{storeKey} }

// IsZero reports whether k is no key.
func (k GuardedKey) IsZero() bool { return k.data == nil }

// Database returns the database, or 0 for the zero key.
func (k GuardedKey) Database() uint8 {
	if k.data == nil {
		return 0
	}
	return k.data[KeyHeaderBytes]
}

// Bytes returns the client's key, or nil for the zero key.
func (k GuardedKey) Bytes() []byte {
	if k.data == nil {
		return nil
	}
	return k.data[guardedHeaderBytes:]
}

// Position returns the ring position of the key.
func (k GuardedKey) Position() ring.Position { return DataPosition(k.data) }

// Compare orders keys like the store: by position, database and bytes.
func (k GuardedKey) Compare(o GuardedKey) int { return bytes.Compare(k.data, o.data) }

// Data returns the store key. It must not be changed.
func (k GuardedKey) Data() []byte { return k.data }

// String returns the database and the client's key, for traces.
func (k GuardedKey) String() string { return fmt.Sprintf("%d/%s", k.Database(), k.Bytes()) }

// guardedHeaderBytes is the length of the prefix, the position and the database.
const guardedHeaderBytes = KeyHeaderBytes + 1

// IsGuardedKey reports whether a store key is that of a guarded key's record.
func IsGuardedKey(storeKey []byte) bool {
	return len(storeKey) > guardedHeaderBytes && len(storeKey) <= guardedHeaderBytes+id.MaxKeyBytes && storeKey[0] == prefixGuarded
}

// GuardedRange returns the range [from, to) of the records of guarded keys from position first to last, both included.
func GuardedRange(first, last ring.Position) (from, to []byte) {
	from, to = DataRange(first, last)
	from[0] = prefixGuarded
	to[0] += prefixGuarded - prefixData // after the last position, to[0] is prefixData+1
	return from, to
}

// TenureKey returns the store key of what an owner of guarded keys keeps about a partition.
func TenureKey(p ring.Partition) []byte {
	return binary.BigEndian.AppendUint32([]byte{prefixTenure}, uint32(p))
}

// IsTenureKey reports whether a store key is a TenureKey.
func IsTenureKey(storeKey []byte) bool { return len(storeKey) == 1+4 && storeKey[0] == prefixTenure }

// GuardedValue is what a guarded key has. It is immutable.
type GuardedValue struct {
	Type    types.Type // types.None: the key does not exist
	Data    []byte     // of a set or map in an encoding that only the server for Redis reads
	Expires int64      // when the value expires, in Unix nanoseconds; 0: never
	// TTL is only set in a write. The value then lasts at least so long, whatever the wall clocks show, and Expires is for
	// display and backups. A write with IfVersion, no TTL and the Expires of that version keeps its lifetime.
	TTL time.Duration
	// Left is only set in a result: the value lasts at least so long from the beginning of the request. It is 0 if the value
	// never expires.
	Left time.Duration
	// Version grows with each change of the key, also after it was gone. It is below 2^63, and 0 if the key does not exist.
	Version uint64
	// Stamp is only set in the result of a GuardedStep. It changes with the version, but also with each delete, expiry, hold and abort.
	Stamp uint64
	// Time is the highest TIME of the scripts that have written the value, in Unix nanoseconds, or 0. A write can only raise it.
	Time int64
}

// Exists reports whether there is a value.
func (v *GuardedValue) Exists() bool { return v.Type != types.None }

// Condition says when a guarded key is written.
type Condition uint8

// The conditions.
const (
	Always    Condition = iota
	IfMissing           // the key does not exist
	IfExists            // it exists
	IfVersion           // it exists with GuardedWrite.Version
)

// GuardedWrite is a put or delete of a guarded key. It is immutable.
type GuardedWrite struct {
	If      Condition
	Version uint64       // of IfVersion
	Value   GuardedValue // without a version; types.None deletes the key
	// Losses is how often the client has lost with this change and has computed it again. Of writes that wait together,
	// those with the most losses go first.
	Losses uint32
	// Above is a version that the new one must exceed, because the value comes from a backup. It is at most
	// MaxRestoredVersion.
	Above uint64
}

// MaxRestoredVersion limits GuardedWrite.Above, so that half of all versions remain.
const MaxRestoredVersion = 1<<62 - 1

// Holds reports whether the condition holds for a value.
func (w *GuardedWrite) Holds(v *GuardedValue) bool {
	switch w.If {
	case IfMissing:
		return !v.Exists()
	case IfExists:
		return v.Exists()
	case IfVersion:
		return v.Exists() && v.Version == w.Version
	case Always:
	}
	return true
}

// Guarded has the arguments of a request for guarded keys. The options of the request do not apply.
//
// An OpGuardedGet ends with contract.CodeOK or contract.CodeNotFound, and an OpGuardedWrite with contract.CodeOK or contract.CodeConditionFailed. Then
// Result.Guarded is set. After a successful write it has only the version of this write, also for a delete, and the Time.
// After a failed condition it has what the key had then or a moment later.
type Guarded struct {
	// Database is that of Request.Key. An OpGuardedList with 0 lists all databases.
	Database uint8
	Write    GuardedWrite // of OpGuardedWrite
	Step     *GuardedStep // nil unless the request is part of a transaction; it replaces the condition of Write
	// Until is a Mono at which the step ends at the latest, however late it has reached the node; 0: only Request.Deadline counts.
	Until time.Duration
	// Peeks says that an OpGuardedGet does not count as a use of its key, so it does not keep a cache from evicting the key.
	Peeks bool
	// MayGuess says that an OpGuardedGet only prepares a conditional write. The node may then answer from its own record, and
	// sets Result.Unconfirmed. That value may be outdated or undecided, and has no time left.
	MayGuess bool
	// ForDelete says that the caller of an OpGuardedList deletes all keys of the result. So the list reads no key whose state is open,
	// but includes it, with a meaningless value.
	ForDelete bool
	// After is the key behind which an OpGuardedList continues in the partition of Request.Range; zero: from the beginning.
	// Request.List has the other options.
	After GuardedKey
}

// GuardedPage is the result of an OpGuardedList: the keys that exist, in the order of the store. It shows or omits each key
// as a read during the request could.
type GuardedPage struct {
	Items   []GuardedItem
	Through GuardedKey // the last key that the page covers; it need not be among the items, nor in their database
	Done    bool       // the partition has no more keys
}

// GuardedItem is a guarded key with its value. The value has its data only with ListOptions.Data.
type GuardedItem struct {
	Key   GuardedKey
	Value GuardedValue
}
