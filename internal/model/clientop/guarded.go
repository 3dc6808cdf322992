package clientop

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// MaxGuardedBytes limits the value of a guarded key. Each change sends and stores all of it. Owners accept this size, whatever
	// limit they have for their own clients.
	MaxGuardedBytes = id.MaxValueBytes

	// MaxGuardedEntries limits the members, fields, elements or entries of a guarded key. A command may walk over all of them.
	MaxGuardedEntries = 100_000

	// SmallGuardedBytes is the size above which a value is large. Nodes announce its transfer, and wait longer for it.
	SmallGuardedBytes = 1 << 20
)

// GuardedValue is what a guarded key has. It is immutable.
type GuardedValue struct {
	Type types.Type // as it is stored; see Kind. types.None: the key does not exist
	// FromRedis says that a Redis client has written the value, so that FLUSHDB deletes it. Only database 1 records that. A Redis client
	// that changes the expiry leaves it as it is.
	FromRedis bool
	Data      []byte // in the encoding of its kind; see package kinds
	Expires   int64  // when the value expires, in Unix nanoseconds; 0: never
	// TTL is only set in a write. The value then lasts at least so long, whatever the wall clocks show, and Expires is for
	// display and backups. A write with IfVersion, no TTL and the Expires of that version keeps its lifetime.
	TTL time.Duration
	// Left is only set in a result: the value lasts at least so long from the beginning of the request. It is 0 if the value
	// never expires.
	Left time.Duration
	// Version grows with each change of the key, also after it was gone. It is below 2^63, and 0 if the key does not exist.
	Version uint64
	// Removed is only set if the key does not exist. It is the version of its latest write, for as long as the owners keep its record,
	// and otherwise 0. A write ignores it.
	Removed uint64
	// Stamp is only set in the result of a GuardedStep. It changes with the version, but also with each delete, expiry, hold and abort.
	Stamp uint64
	// Time is the highest TIME of the scripts that have written the value, in Unix nanoseconds, or 0. A write can only raise it.
	Time int64
	// Omitted counts the bytes that Data lacks at its end. It is set in the result of a get that allows it; see Fetch.
	// From core.FormatKeptData, it is also set in a write that keeps the data of its core.Propose.ReplacedVersion.
	Omitted int
}

// Kind returns the data type of the value.
func (v *GuardedValue) Kind() kinds.Kind { return kinds.KindOf(v.Type, v.Data) }

// Size returns the size of the data, even if that is omitted.
func (v *GuardedValue) Size() int { return len(v.Data) + v.Omitted }

// Within returns the value without its data if that exceeds an allowance. The first byte stays, because Kind needs it.
func (v *GuardedValue) Within(allowance int) GuardedValue {
	within := *v
	if Exceeds(len(v.Data), allowance) {
		within.Data, within.Omitted = []byte{v.Data[0]}, len(v.Data)-1
	}
	return within
}

// Exists reports whether there is a value.
func (v *GuardedValue) Exists() bool { return v.Type != types.None }

// LatestWrite returns the version of the value, or Removed if there is none.
func (v *GuardedValue) LatestWrite() uint64 { return max(v.Version, v.Removed) }

// Condition says when a guarded key is written.
type Condition uint8

// The conditions.
const (
	Always      Condition = iota
	IfMissing             // the key does not exist
	IfExists              // it exists
	IfVersion             // it exists with GuardedWrite.Version
	IfFromRedis           // it exists with GuardedValue.FromRedis; this needs core.FormatFromRedis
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
	case IfFromRedis:
		return v.FromRedis
	case Always:
	}
	return true
}

// Guarded has the arguments of a request for guarded keys. Of its options, only OnlyExpiry, ForWrite and Fetch apply.
//
// An OpGuardedGet ends with contract.CodeOK or contract.CodeNotFound, and an OpGuardedWrite with contract.CodeOK or contract.CodeConditionFailed. Then
// Result.Guarded is set. After a successful write it has only the version of this write, also for a delete, and the Time.
// After a failed condition it has what the key had then or a moment later.
type Guarded struct {
	// Database is that of Request.Key. An OpGuardedList may have kvstore.AnyDatabase.
	Database kvstore.Database
	Write    GuardedWrite // of OpGuardedWrite
	Step     *GuardedStep // nil unless the request is part of a transaction; it replaces the condition of Write
	// Until is a Mono at which the step ends at the latest, however late it has reached the node; 0: only Request.Deadline counts.
	Until time.Duration
	// Peeks says that an OpGuardedGet does not count as a use of its key, so it does not keep a cache from evicting the key.
	Peeks bool
	// MayGuess says that an OpGuardedGet only prepares a conditional write. The node may then answer from its own record, and
	// sets Result.Unconfirmed. That value may be outdated or undecided, and has no time left.
	MayGuess bool
	// AtAnyOwner lets a ReadStep without losses ignore the reservations of other attempts, which only the key's proposer knows. An
	// owner then reads the key itself, as for a plain read.
	AtAnyOwner bool
	// Pauses asks the proposer of a ReadStep without losses to hold back new writes of the key, until a request of the same attempt
	// has Resumes. That request reads nothing.
	Pauses, Resumes bool
	// ForDelete says that the caller of an OpGuardedList deletes all keys of the result, or all with FromRedis. So the list reads no
	// key whose state is open, but includes it, with a meaningless value that has FromRedis.
	ForDelete bool
	// MayCount says that the caller of an OpGuardedList needs only the number of keys. See GuardedPage.Counted.
	MayCount bool
	// SettleFor is for how long from its beginning a write with an unknown outcome can be settled; see Result.Unsettled.
	SettleFor time.Duration
	// Settles is set by Settlement.
	Settles uint64
	// Listening is that of an OpGuardedListen.
	Listening *Listening
	// After is the key behind which an OpGuardedList continues in the partition of Request.Range; zero: from the beginning.
	// Request.List has the other options.
	After kvstore.GuardedKey
}

// Settlement returns the request that asks for the outcome of a write, whose Result.Unsettled it takes. It ends with the result of that
// write if it has succeeded. After contract.CodeConditionFailed, the write never takes effect. With other codes, it may be repeated.
func Settlement(database kvstore.Database, key kvstore.Key, unsettled uint64) *Request {
	never := GuardedWrite{If: IfVersion, Version: math.MaxInt64}
	return &Request{Op: OpGuardedWrite, Key: key, Guarded: &Guarded{Database: database, Write: never, Settles: unsettled}}
}

// Listening says which change of a guarded key a client waits for.
type Listening struct {
	// Version and Exists are the LatestWrite and the Exists of the value that the client has seen.
	Version uint64
	Exists  bool
	// Rivals is equal for the clients that take the same elements, and 0 for those that take none.
	Rivals uint64
	Waited time.Duration // for how long the client has waited
}

// BlocksOthers reports whether other requests may wait for the transaction of a request, because it holds, reserves or pauses keys. g may be nil.
func (g *Guarded) BlocksOthers(op Op) bool {
	return g != nil && g.Step != nil && (op.IsWrite() || g.Step.Losses > 0 || g.Pauses || g.Step.Is(WaitStep))
}

// GuardedPage is the result of an OpGuardedList: the keys that exist, in the order of the store. It shows or omits each key
// as a read during the request could.
type GuardedPage struct {
	Items   []GuardedItem
	Through kvstore.GuardedKey // the last key that the page covers; it need not be among the items, nor in their database
	Done    bool               // the partition has no more keys

	// Counted says that the page has the number of the partition's Keys in place of Items. The number has each write that was
	// acknowledged before the request. It includes the expired keys that the owners have not removed yet.
	Counted bool
	Keys    uint64
}

// GuardedItem is a guarded key with its value. The value has its data only with ListOptions.Data.
type GuardedItem struct {
	Key   kvstore.GuardedKey
	Value GuardedValue
}
