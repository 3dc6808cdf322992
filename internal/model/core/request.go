package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Request is a client's request. The shell has checked its sizes and ranges. The machine
// that gets it may change the options, the context and the value.
type Request struct {
	Req ReqID          // for the shell; machines ignore it
	To  ResultReceiver // gets the result from the shell; machines ignore it
	Op  Op
	Key kvstore.Key
	// Prefetched is set by the shell when it has read the record of the key in advance. Machines ignore it.
	Prefetched bool

	// The arguments of the operations. Each has its own type, so nothing is decoded on the way.
	Value   []byte        // of OpPut
	Update  *types.Update // of OpUpdate; checked, and immutable
	Names   types.Names   // of an OpGet with Options.Typed; if it is not nil, the result may be an excerpt for these fields
	Restore *Restore      // of OpRestore
	Slice   []RestoredKey // of OpRestoreSlice; sorted, without duplicates, and immutable
	Range   *Range        // of OpSum, OpList and OpGuardedList
	List    *ListOptions  // of OpList, OpGuardedList and OpRange
	Watch   *Watch        // of OpWatch
	Guarded *Guarded      // of the operations on guarded keys
	Seeds   []string      // addresses, of OpJoin
	Change  *Change       // of OpChange

	// Increment makes an OpUpdate an OpHit, and an OpGuardedWrite an OpGuardedAdd.
	Increment *Increment

	// Context is what a write replaces. Of an OpGet it is what the client has seen, which the answer must
	// cover. An OpUpdate, and a write with Options.Previous, must find it before they begin.
	Context    version.Clock
	HasContext bool
	Options    Options
	Background bool          // it is part of a backup or restore, so it does not slow background work down
	Connection Connection    // that has sent it
	Arrived    time.Duration // Mono; when the shell received it, for metrics
	Deadline   time.Duration // Mono; at most id.MaxMessageAge away
	BeginBy    time.Duration // Mono after which a write must not begin; 0: its sender names no limit
	Trace      *Trace        // nil if the request is not traced
	Client     Client        // nil if the client cannot leave before the reply
	Timing     Timing        // where its time has gone; nobody changes it after the reply
}

// From returns the connection that has sent the request.
func (q *Request) From() Connection { return q.Connection }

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
func (q *Request) Collection() kvstore.Collection {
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

// Confirmation returns a write that changes nothing. It succeeds when W nodes store a state of the key that covers what a read has
// found. It is a transaction without steps.
func Confirmation(key kvstore.Key, found version.Clock) *Request {
	return &Request{Op: OpUpdate, Key: key, Update: &types.Update{Transaction: &types.Transaction{}}, Context: found, HasContext: true}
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

// NeedsClock reports whether a request must not begin unless the clock is right. For other changes of counters, sets and
// maps, that depends on whether the key has an expiry.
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
	After       kvstore.Key   // continue after this key; the zero key means the start
	Keys        bool          // whether the reply lists the keys
}

// RangeSum is the sum of a node's durable replicas in a Range, as far as one step reads.
type RangeSum struct {
	Sum   TreeHash // of the keys' hashes in the hash trees
	Keys  []kvstore.Key
	After kvstore.Key // the last key that was read
	More  bool        // whether the range has keys after that one
}

// Result is the result of a request.
type Result struct {
	Code    contract.Code
	Outcome Outcome // of a write
	// Contended says that a request for a guarded key has timed out while it waited for a transaction or another write.
	Contended bool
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
	// Unconfirmed is set after a get with Options.ForWrite, unless W owners have answered with all that it has found.
	// UnconfirmedItems has the items of Page for which that is so. For guarded keys, see Guarded.MayGuess.
	Unconfirmed      bool
	UnconfirmedItems []Item
	// Number is the result of OpUpdate; see types.Result.
	Number int64
	// WindowLeft is the time until the counter of an OpHit expires. Machines do not set it.
	WindowLeft time.Duration
	// Found is what a transaction has found before its first step, with contract.CodeOK or contract.CodeConditionFailed. It is nil if the key was
	// reserved for another transaction, and can be nil if the owner has answered a copy of the request.
	Found *types.Snapshot
	// Guarded is the result of OpGuardedGet and OpGuardedWrite, and GuardedPage that of OpGuardedList.
	Guarded     *GuardedValue
	GuardedPage *GuardedPage
	// Measured is for operators. The shell completes it from Request.Timing.
	Measured Measured
}

// Size returns the bytes of the values in a result, and of the keys in its page.
func (r *Result) Size() (n int) {
	switch {
	case r.Guarded != nil:
		return len(r.Guarded.Data)
	case r.Found != nil:
		return r.Found.Size()
	case r.Page != nil:
		return bytesOfItems(r.Page.Items)
	case r.Events != nil:
		return bytesOfItems(r.Events.Items)
	case r.GuardedPage != nil:
		for _, item := range r.GuardedPage.Items {
			n += len(item.Key.Bytes()) + len(item.Value.Data)
		}
		return n
	}
	return r.Set.DataBytes()
}

func bytesOfItems(items []Item) (n int) {
	for i := range items {
		n += items[i].Key.Len() + items[i].Set.DataBytes()
	}
	return n
}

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
func NotExecuted(code contract.Code) Result { return Result{Code: code, Outcome: NotWritten} }

// Database returns the database of the request's key, which is 0 unless the key is guarded.
func (q *Request) Database() uint8 {
	if q.Guarded == nil {
		return 0
	}
	return q.Guarded.Database
}
