package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Request is a client's request. The shell has checked its sizes and ranges. The machine
// that gets it may change the options, the context and the value.
type Request struct {
	Req ID             // for the shell; machines ignore it
	To  ResultReceiver // gets the result from the shell; machines ignore it
	Op  Op
	Key kvstore.Key
	// Prefetched is set by the shell when it has read the record of the key in advance. Machines ignore it.
	Prefetched bool

	// ExpectedBytes is the size of the value that an earlier get has omitted, or 0. The shard reserves it before the get begins.
	ExpectedBytes int
	// Allowance is the size of the largest value that the request may read. The shard sets it. 0: no ReadLimiter knows the request.
	Allowance int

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

	// TTL is the time to live from which Options.Expires was computed, or 0. Machines ignore it.
	TTL time.Duration

	// Increment makes an OpUpdate an OpHit, and an OpGuardedWrite an OpGuardedAdd.
	Increment *Increment

	// Earlier has the client's earlier writes of the key, which a delete or overwrite replaces in addition to its context.
	Earlier version.Clock
	// NodeRetries says that the client makes no attempt after Options.Attempt. So this node may number further ones.
	NodeRetries bool

	// Context is what a write replaces. Of an OpGet it is what the client has seen, which the answer must
	// cover. An OpUpdate, and a write with Options.Previous, must find it before they begin.
	Context    version.Clock
	HasContext bool
	Counts     version.Counts // of Context
	WithCounts bool           // the contexts for the client may have counts
	Options    Options
	Background bool          // it is part of a backup or restore, so it does not slow background work down
	Connection Connection    // that has sent it
	Arrived    time.Duration // Mono; when the shell received it, for metrics
	// ArrivedAfter is the core.Now.Resumed of a standstill during which the request has certainly not waited in a socket, or later.
	// It is 0 if the shell knows no such time.
	ArrivedAfter time.Duration
	Deadline     time.Duration // Mono; at most id.MaxMessageAge away
	BeginBy      time.Duration // Mono after which a write must not begin; 0: its sender names no limit
	Trace        *Trace        // nil if the request is not traced
	Client       Client        // nil if the client cannot leave before the reply
	Origin       Origin        // nil unless it has arrived over a connection of one client
	Timing       Timing        // where its time has gone; nobody changes it after the reply
}

// ID is a number by which the shell can recognize the reply to a request.
type ID uint64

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

// Overwrites reports whether the request is a put or delete that replaces all values.
func (q *Request) Overwrites() bool {
	return q.Options.Overwrite && (q.Op == OpPut || q.Op == OpDelete)
}

// Size returns the bytes that a write has beside its key and context.
func (q *Request) Size() int {
	if q.Guarded != nil {
		return len(q.Guarded.Write.Value.Data)
	}
	return ArgumentSize(q.Value, q.Update, q.Restore)
}

// ArgumentSize returns the size of a write's argument in a message.
func ArgumentSize(value []byte, u *types.Update, r *Restore) int {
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

// Database returns the database of the request's key, which is 0 unless the key is guarded.
func (q *Request) Database() kvstore.Database {
	if q.Guarded == nil {
		return 0
	}
	return q.Guarded.Database
}

// Connection identifies the connection of a client at one node. Connections take turns (package admission). Requests that the node
// makes by itself have 0.
type Connection uint64
