package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Op is the operation of a request.
type Op uint8

// The operations. A delete is a put of a tombstone.
const (
	_ Op = iota
	OpGet
	OpPut
	OpDelete
	// OpInspect reads this node's replica of the key and asks no other node. The node need
	// not own the key.
	OpInspect
	// OpInspectHint reads this node's hint for the key and asks no other node.
	OpInspectHint
	// OpSum computes the sum of this node's replicas in a range of the ring. The request has
	// a Range instead of a key, and the reply has a Sum.
	OpSum
	// OpJoin makes this node a member of the cluster of the request's Seeds. The reply comes
	// when identity, members and layout are durable, or at the deadline.
	OpJoin
	// OpChange changes the cluster. The request has a Change. The reply comes when the change is
	// decided, not when it is complete.
	OpChange
	// OpRestore writes several siblings in one step, as new versions. The request has a Restore.
	OpRestore
	// OpList reads the sibling sets in a part of a partition from a quorum. The request has a Range
	// and a List instead of a key, and the result has a Page.
	OpList
	// OpUpdate changes a counter, a set or a map. The request has an Update, and the result has a Number. A
	// transaction has Found instead, and ends with CodeRefused if it exceeds types.MaxWork.
	OpUpdate
	// OpGuardedGet reads a guarded key, OpGuardedWrite puts or deletes one if a condition holds, and OpGuardedList reads
	// those in a part of a partition. The request has a Guarded.
	OpGuardedGet
	OpGuardedWrite
	OpGuardedList
	// OpRestoreSlice is an OpRestore without a context for many keys of a partition. It succeeds only if all owners store all of
	// them. The request has a Slice, and the first of its keys.
	OpRestoreSlice
	// OpRange reads the next rows of a collection from a quorum. The request has a List with Rows, and the result has a Page.
	OpRange
	// OpWatch reads the next changes of a collection from one owner, and does not wait for any. The request has a Watch, and
	// the result has Events. Out.Changed then gets a topic of the watch when there may be more.
	OpWatch
	// OpLease asks the owners of a key to say when it changes, which Out.Changed then shows. Nothing is stored.
	OpLease

	// Ops is the largest operation plus one.
	Ops = iota
)

// String returns the operation's name in metrics and traces.
func (o Op) String() string {
	switch o {
	case OpGet:
		return "get"
	case OpPut:
		return "put"
	case OpDelete:
		return "delete"
	case OpInspect:
		return "inspect"
	case OpInspectHint:
		return "inspect_hint"
	case OpSum:
		return "sum"
	case OpJoin:
		return "join"
	case OpChange:
		return "change"
	case OpRestore:
		return "restore"
	case OpList:
		return "list"
	case OpUpdate:
		return "update"
	case OpGuardedGet:
		return "guarded_get"
	case OpGuardedWrite:
		return "guarded_write"
	case OpGuardedList:
		return "guarded_list"
	case OpRestoreSlice:
		return "restore_slice"
	case OpRange:
		return "range"
	case OpWatch:
		return "watch"
	case OpLease:
		return "lease"
	}
	return "unknown op"
}

// ClientOps returns the operations that metrics and the console count as requests of clients. The steps of watches, lists and
// restores are not among them: their number and their pace would hide the failures and latencies of the others.
func ClientOps() []Op {
	return []Op{OpGet, OpPut, OpDelete, OpUpdate, OpGuardedGet, OpGuardedWrite, OpRange}
}

// IsWrite reports whether the operation can change a key, so that its failure has an outcome.
func (o Op) IsWrite() bool {
	return o == OpPut || o == OpDelete || o.restores() || o == OpUpdate || o == OpGuardedWrite
}

func (o Op) restores() bool { return o == OpRestore || o == OpRestoreSlice }

// Quorum says whether fallbacks can vote in place of owners.
type Quorum uint8

// The kinds of quorum.
const (
	QuorumDefault Quorum = iota // as configured
	QuorumSloppy
	QuorumStrict
	// QuorumLocal is the kind of the settings, in the datacentre of the coordinator.
	QuorumLocal
	// QuorumEach is a strict quorum in each datacentre.
	QuorumEach
)

// Repair says when a read replies.
type Repair uint8

// The kinds of repair.
const (
	// RepairBackground replies at once and repairs stale owners afterwards.
	RepairBackground Repair = iota
	// RepairBlocking replies when R owners have durably stored the result. Fallbacks do not
	// vote, whatever Quorum says.
	RepairBlocking
)

// Repeat says whether a node may have executed a write before. Its coordinator then asks the owners first.
type Repeat uint8

// The kinds of repeats.
const (
	NoRepeat Repeat = iota
	// RepeatUnanswered: an earlier try has had no answer, and the client still waits for the outcome.
	RepeatUnanswered
	// RepeatNamed: the write has an idempotency key, so its client may have sent it any time before.
	RepeatNamed
)

// DefaultRepairBytes limits the memory for background read repair on a node. It is enough
// for some thousand repairs of usual sibling sets at once. Anti-entropy does the others.
const DefaultRepairBytes = 32 << 20

// Options has the options of a request. The zero value means the configured ones.
type Options struct {
	R, W      int // 0 means the configured number, or that of the owners if it is lower
	Quorum    Quorum
	Repair    Repair          // of a get; only the coordinator uses it
	Overwrite bool            // replace all that a quorum has stored
	Repeat    Repeat          // of a write with a WriteID
	WriteID   version.WriteID // if it is zero, the first node draws one
	// Expires is when the value of a put, or the key of an OpUpdate, expires, in Unix nanoseconds. 0 means never, but a
	// change of a counter, set or map then keeps the expiry of its key.
	Expires int64
	// Latest has a get return only the newest sibling. The context still covers all of them.
	Latest bool
	// OnlyExpiry says that the request reads or sets the expiry of a key of any type. An OpGuardedWrite then keeps the
	// value, has no condition, and ends with CodeNotFound if the key does not exist.
	OnlyExpiry bool
	// Previous has an overwrite read a quorum first, and return what it has replaced in Result.Set. An OpUpdate
	// returns the key as it was before the change.
	Previous bool
	// IfExists has a write that reads a quorum end with CodeNotFound if it finds nothing but tombstones. Older releases ignore it.
	IfExists bool
	// Typed has a get return the versions of a counter, set or map as they are stored, for package types. Otherwise
	// a counter reads as a value, and sets and maps have CodeWrongType. An OpRestore needs it to write sets and maps.
	Typed bool
	// ByClock says that a write depends on the clock of the node that has got the request: it is a delete because a time
	// has passed, or it follows this get. Then the node refuses it, or a get of a key with an end, if its clock is wrong.
	ByClock bool
	// FirstOwner has the first live owner execute a write, even if the node that has got the request is an owner too. Only
	// that node uses it.
	FirstOwner bool
}

// Request is a client's request. The shell has checked its sizes and ranges. The machine
// that gets it may change the options, the context and the value.
type Request struct {
	Req ReqID          // for the shell; machines ignore it
	To  ResultReceiver // gets the result from the shell; machines ignore it
	Op  Op
	Key Key
	// Prefetched is set by the shell when it has read the record of the key in advance. Machines ignore it.
	Prefetched bool

	// The arguments of the operations. Each has its own type, so nothing is decoded on the way.
	Value   []byte        // of OpPut
	Update  *types.Update // of OpUpdate; checked, and immutable
	Restore *Restore      // of OpRestore
	Slice   []RestoredKey // of OpRestoreSlice; sorted, without duplicates, and immutable
	Range   *Range        // of OpSum, OpList and OpGuardedList
	List    *ListOptions  // of OpList, OpGuardedList and OpRange
	Watch   *Watch        // of OpWatch
	Guarded *Guarded      // of the operations on guarded keys
	Seeds   []string      // addresses, of OpJoin
	Change  *Change       // of OpChange

	// Context is what a write replaces. Of an OpGet it is what the client has seen, which the answer must
	// cover. An OpUpdate, and a write with Options.Previous, must find it before they begin.
	Context    version.Clock
	HasContext bool
	Options    Options
	Background bool          // it is part of a restore, so its latency does not slow background work down
	Arrived    time.Duration // Mono; when the shell received it, for metrics
	Deadline   time.Duration // Mono; at most id.MaxMessageAge away
	BeginBy    time.Duration // Mono after which a write must not begin; 0: its sender names no limit
	Trace      *Trace        // nil if the request is not traced
	Client     Client        // nil if the client cannot leave before the reply
}

// Position returns the request's position on the ring.
func (q *Request) Position() ring.Position {
	switch {
	case q.Range != nil:
		return q.Range.First
	case q.Key.IsZero():
		return q.Collection().Position()
	}
	return q.Key.Position()
}

// Collection returns the collection that a request is about, or none. Of a slice it returns that of any row.
func (q *Request) Collection() Collection {
	if q.Op == OpRange {
		return q.List.Rows.Collection
	}
	if q.Op == OpWatch {
		return q.Watch.Collection
	}
	for i := range q.Slice {
		if c := q.Slice[i].Key.Collection(); !c.IsZero() {
			return c
		}
	}
	return q.Key.Collection()
}

// Size returns the bytes that a write has beside its key and context.
func (q *Request) Size() int {
	if q.Guarded != nil {
		return len(q.Guarded.Write.Value.Data)
	}
	return sizeOf(q.Value, q.Update, q.Restore)
}

// sizeOf returns the size of a write's argument in a message.
func sizeOf(value []byte, u *types.Update, r *Restore) int {
	switch {
	case u != nil:
		return u.Size()
	case r != nil:
		return len(r.Encoded)
	}
	return len(value)
}

// Format returns the format that all members must read before a request can begin.
func (q *Request) Format() Format {
	switch {
	case q.ListsCollections(), q.Update.IsTransaction():
		return FormatRounds
	case !q.Collection().IsZero():
		return FormatRows
	case q.Update != nil && q.Options.Expires != 0 && !q.Update.IsEnd():
		return FormatChangeTTL
	case q.Op == OpUpdate, q.Op.restores() && q.Options.Typed, q.Options.Previous:
		return FormatTypes
	case q.Options.Expires != 0 || q.Op.restores():
		return FormatExpiry
	}
	return FormatReleased
}

// NeedsClock reports whether a request must not begin unless the clock is right. For other changes of counters, sets and
// maps, that depends on whether the key has an end.
func (q *Request) NeedsClock() bool {
	if q.Update.IsTransaction() {
		return q.Update.Transaction.HasExpiry()
	}
	return q.Options.Expires != 0 || q.Op.restores() || q.Options.ByClock && q.Op != OpGet
}

// Client waits for the reply to a request.
type Client interface {
	// Begins reports whether the client still waits. It is called once, when the request is
	// about to start. If it returns false, the request is not executed.
	Begins() bool
}

// ResultReceiver receives the reply to a request.
type ResultReceiver interface {
	// Take is called once, from any goroutine. It does not block, and does not keep the
	// pointer. If it returns a Flusher, the caller flushes that after its last reply.
	Take(*Reply) Flusher
}

// Flusher sends the replies that its receivers have taken. Flush does not block.
type Flusher interface{ Flush() }

// Reply ends a Request.
type Reply struct {
	Request *Request
	Result  Result
	Detail  string    // of OpJoin and OpChange: why it was refused
	Notes   []string  // of OpChange: what the operator should know about it
	Sum     *RangeSum // of OpSum
}

// Range is a part of a partition.
type Range struct {
	First, Last ring.Position // both included
	After       Key           // continue after this key; the zero key means the start
	Keys        bool          // whether the reply lists the keys
}

// RangeSum is the sum of a node's durable replicas in a Range, as far as one step reads.
type RangeSum struct {
	Sum   TreeHash // of the keys' hashes in the hash trees
	Keys  []Key
	After Key  // the last key that was read
	More  bool // whether the range has keys after that one
}

// Result is the result of a request.
type Result struct {
	Code    Code
	Outcome Outcome // of a write
	// Acknowledged and Required are the votes that the request got and needed. If two
	// layouts are live, they are those of the layout that lacked the most votes. A request that has
	// succeeded with fewer than it needs had a reduced quorum.
	Acknowledged, Required int
	// Fallbacks is the number of fallbacks among Acknowledged. They have stored a write as a
	// hint, or answered a read from their hints.
	Fallbacks int
	// Unfilled is the number of owners among Fallbacks. They have answered a read before they had copied the partition.
	Unfilled int
	// Set has the merged siblings that a get found, including tombstones.
	Set version.Siblings
	// Context is for a later write of the client.
	Context version.Clock
	// Hint is the result of OpInspectHint, or nil if the node has no hint for the key.
	Hint *HintItem
	// Events is the result of OpWatch.
	Events *Events
	// Page is the result of OpList and OpRange. After an OpRestoreSlice that has failed, it has the sets that were sent.
	Page *Page
	// Number is the result of OpUpdate; see types.Result.
	Number int64
	// Found is what a transaction has found before its first step, with CodeOK or CodeConditionFailed. It is nil if the key was
	// reserved for another transaction, and can be nil if the owner has answered a copy of the request.
	Found *types.Snapshot
	// Guarded is the result of OpGuardedGet and OpGuardedWrite, and GuardedPage that of OpGuardedList.
	Guarded     *GuardedValue
	GuardedPage *GuardedPage
}

// Code says how a request ended. Package contract describes the codes.
type Code = contract.Code

// The codes of package contract.
const (
	CodeOK              = contract.CodeOK
	CodeNotFound        = contract.CodeNotFound
	CodeQuorum          = contract.CodeQuorum
	CodeTimeout         = contract.CodeTimeout
	CodeOverloaded      = contract.CodeOverloaded
	CodeTooManySiblings = contract.CodeTooManySiblings
	CodeSetTooLarge     = contract.CodeSetTooLarge
	CodeClockTooLong    = contract.CodeClockTooLong
	CodeNotReady        = contract.CodeNotReady
	CodeStopped         = contract.CodeStopped
	CodeRefused         = contract.CodeRefused
	CodeStorageFull     = contract.CodeStorageFull
	CodeWrongClock      = contract.CodeWrongClock
	CodeUnsupported     = contract.CodeUnsupported
	CodeStale           = contract.CodeStale
	CodeWrongType       = contract.CodeWrongType
	CodeNotNumber       = contract.CodeNotNumber
	CodeConditionFailed = contract.CodeConditionFailed
	CodeNoMajority      = contract.CodeNoMajority
	Codes               = contract.Codes

	CodeInvalidRequest = contract.CodeInvalidRequest
	CodeInvalidContext = contract.CodeInvalidContext
	CodeTooLarge       = contract.CodeTooLarge

	CodeUnauthenticated = contract.CodeUnauthenticated
	CodeForbidden       = contract.CodeForbidden
)

// Outcome says whether a write is stored.
type Outcome uint8

// The outcomes.
const (
	_          Outcome = iota
	NotWritten         // no replica has stored the write, and none will
	Written            // a quorum has stored the write durably
	Unknown            // a replica may have stored the write, so the value may appear later
)

// String returns the outcome's name in the APIs, or nothing for zero.
func (o Outcome) String() string {
	switch o {
	case NotWritten:
		return "not_written"
	case Written:
		return "written"
	case Unknown:
		return "unknown"
	}
	return ""
}

// NotExecuted returns the result of a request that has had no effect.
func NotExecuted(code Code) Result { return Result{Code: code, Outcome: NotWritten} }
