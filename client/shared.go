package client

import "github.com/dynamo-kv/dynamo/store"

// Package store defines the types that nodes and clients share, with their fields and methods.
type (
	// Store reads and writes keys. A [*Client] implements it, and so does an embedded node. See [store.Store].
	Store = store.Store
	// GetResult is the result of a read: the siblings in Values, and a Context that covers them. See [store.GetResult].
	GetResult = store.GetResult
	// Version is one value of a key, with its bytes in Data. See [store.Version].
	Version = store.Version
	// Context covers the values of a key that a caller has seen. A write with it replaces them. See [store.Context].
	Context = store.Context
	// QuorumMet counts the nodes that answered a request. See [store.QuorumMet].
	QuorumMet = store.QuorumMet
	// VectorClock covers the write of a value, and the writes that it has seen. See [store.VectorClock].
	VectorClock = store.VectorClock
	// Ordering is the result of comparing two clocks. See [store.Ordering].
	Ordering = store.Ordering
	// Counter is a number to which many clients can add at the same time. See [store.Counter].
	Counter = store.Counter
	// Set is a set of members that many clients can change at the same time. See [store.Set].
	Set = store.Set
	// Map is a map from fields to values that many clients can change at the same time. See [store.Map].
	Map = store.Map
	// Expiry reads and changes when a key of any type expires. See [store.Expiry].
	Expiry = store.Expiry
	// Entry is a listed key with its content. See [store.Entry].
	Entry = store.Entry
	// KeyType is the type of a key. See [store.KeyType].
	KeyType = store.KeyType
	// GuardedStore is a Store with guarded keys. See [store.GuardedStore].
	GuardedStore = store.GuardedStore
	// Guarded is a key that only one of several concurrent writes can change. See [store.Guarded].
	Guarded = store.Guarded
	// GuardedValue is what a guarded key has. See [store.GuardedValue].
	GuardedValue = store.GuardedValue
	// Lock is a held lock that renews itself. See [store.Lock].
	Lock = store.Lock
	// ConditionError has the present version of a guarded key after a lost write. See [store.ConditionError].
	ConditionError = store.ConditionError
	// Error is the error of a request. errors.Is finds its Kind and its Cause. See [store.Error].
	Error = store.Error
	// QuorumError says how many replicas answered a failed request. See [store.QuorumError].
	QuorumError = store.QuorumError
	// Outcome says whether a failed write may have been stored. See [store.Outcome].
	Outcome = store.Outcome
	// Got is the result of GetMany for one key: Key, Result and Err. See [store.Got].
	Got = store.Got
	// Item is one write of PutMany or DeleteMany: Key, Value and Context. See [store.Item].
	Item = store.Item
	// Wrote is the result of PutMany or DeleteMany for one item: Key, Context and Err. See [store.Wrote].
	Wrote = store.Wrote
	// RowStore is a Store with collections. See [store.RowStore].
	RowStore = store.RowStore
	// Collection has rows, which are read in order and can be watched. See [store.Collection].
	Collection = store.Collection
	// Range says which rows are read. See [store.Range].
	Range = store.Range
	// Event is one step of a watch. See [store.Event].
	Event = store.Event
	// EventKind says what an Event means. See [store.EventKind].
	EventKind = store.EventKind
	// Session reads its own writes and never goes back in time, whichever nodes answer. It has the methods Get, Put,
	// Delete, Update, Counter, Set, Map, Forget, Collection and ForgetRows. See [store.Session].
	Session = store.Session
	// Resolver merges the siblings of a key to one value. See [store.Resolver].
	Resolver = store.Resolver
)

var (
	_ GuardedStore = (*Client)(nil)
	_ RowStore     = (*Client)(nil)
)

// The kinds of events.
const (
	EventReset       = store.EventReset       // drop all rows; a list of the present ones follows
	EventRow         = store.EventRow         // the state of a row
	EventDeleted     = store.EventDeleted     // a row was deleted or has expired
	EventListed      = store.EventListed      // the list after a reset is complete; needs WithProgress
	EventProgress    = store.EventProgress    // the cursor has advanced; needs WithProgress
	EventCurrent     = store.EventCurrent     // the watch has caught up
	EventUnavailable = store.EventUnavailable // no owner has answered, and the watch tries again
)

// The results of VectorClock.Compare.
const (
	Equal      = store.Equal      // both have seen the same writes
	Before     = store.Before     // the other clock has seen all writes of this one, and more
	After      = store.After      // this clock has seen all writes of the other one, and more
	Concurrent = store.Concurrent // each has seen writes that the other has not
)

// The types of keys.
const (
	TypeValue = store.TypeValue // also a counter
	TypeSet   = store.TypeSet
	TypeMap   = store.TypeMap
)

// The TTL of a [Lock].
const (
	DefaultLockTTL = store.DefaultLockTTL // without WithTTL
	MinLockTTL     = store.MinLockTTL     // the shortest one
)

// The outcomes of a failed write.
const (
	NotWritten = store.NotWritten // no replica has stored the write, and none will
	Unknown    = store.Unknown    // a replica may have stored the write, so the value may still appear
)

// ParseContext returns the context of a token, or nil if the token is empty. The error wraps ErrInvalidContext.
func ParseContext(token string) (*Context, error) { return store.ParseContext(token) }

// IsTemporary reports whether the cause of an error may pass by itself. See [store.IsTemporary].
func IsTemporary(err error) bool { return store.IsTemporary(err) }

// IsRetryable reports whether an error is temporary, and repeating the call does no harm. See [store.IsRetryable].
func IsRetryable(err error) bool { return store.IsRetryable(err) }

// Modify returns a function for [Client.Update] that merges the siblings with resolve, and passes the result to change.
// See [store.Modify].
func Modify(resolve Resolver, change func(value []byte) ([]byte, error)) func(siblings []Version) ([]byte, error) {
	return store.Modify(resolve, change)
}

// LastWriteWins is a [Resolver] that keeps the latest value and drops the others. See [store.LastWriteWins].
func LastWriteWins(siblings []Version) ([]byte, error) { return store.LastWriteWins(siblings) }

// Union returns a [Resolver] for values that are sets, whose elements are separated by separator. See [store.Union].
func Union(separator string) Resolver { return store.Union(separator) }
