package dynamo

import (
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// Package store defines the types that nodes and clients share, with their fields and methods.
type (
	// Store reads and writes keys. A [*Node] implements it, and so does a client. See [store.Store].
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
	_ GuardedStore = (*Node)(nil)
	_ RowStore     = (*Node)(nil)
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

// Modify returns a function for [Node.Update] that merges the siblings with resolve, and passes the result to change.
// See [store.Modify].
func Modify(resolve Resolver, change func(value []byte) ([]byte, error)) func(siblings []Version) ([]byte, error) {
	return store.Modify(resolve, change)
}

// LastWriteWins is a [Resolver] that keeps the latest value and drops the others. See [store.LastWriteWins].
func LastWriteWins(siblings []Version) ([]byte, error) { return store.LastWriteWins(siblings) }

// Union returns a [Resolver] for values that are sets, whose elements are separated by separator. See [store.Union].
func Union(separator string) Resolver { return store.Union(separator) }

// Option sets an option of one request. Nodes and clients take the same options, which package [store] describes in full.
type Option = store.Option

// Overwrite makes a write replace all values that a quorum has stored, without a context. See [store.Overwrite].
func Overwrite() Option { return store.Overwrite() }

// Latest makes a read return only the newest sibling, with a context that covers all. See [store.Latest].
func Latest() Option { return store.Latest() }

// WithR sets the number of replicas that must answer a read. See [store.WithR].
func WithR(n int) Option { return store.WithR(n) }

// WithW sets the number of replicas that must store a write. See [store.WithW].
func WithW(n int) Option { return store.WithW(n) }

// WithTTL makes the value of a put, or a changed counter, set or map, expire after d. See [store.WithTTL].
func WithTTL(d time.Duration) Option { return store.WithTTL(d) }

// WithExpires makes the value of a put expire at t, unless t is zero. See [store.WithExpires].
func WithExpires(t time.Time) Option { return store.WithExpires(t) }

// WithTimeout sets the timeout of the request, instead of Config.RequestTimeout. See [store.WithTimeout].
func WithTimeout(d time.Duration) Option { return store.WithTimeout(d) }

// Strict lets only owners of the key vote in the quorum. See [store.Strict].
func Strict() Option { return store.Strict() }

// Sloppy lets fallbacks vote in place of owners that cannot be reached. See [store.Sloppy].
func Sloppy() Option { return store.Sloppy() }

// LocalQuorum makes the request need a quorum only in the datacentre of its node. See [store.LocalQuorum].
func LocalQuorum() Option { return store.LocalQuorum() }

// EachQuorum makes the request need a strict quorum in each datacentre. See [store.EachQuorum].
func EachQuorum() Option { return store.EachQuorum() }

// WithRequestID names the request in its error. See [store.WithRequestID].
func WithRequestID(name string) Option { return store.WithRequestID(name) }

// BlockingRepair makes a read return only when R owners have durably stored its result. See [store.BlockingRepair].
func BlockingRepair() Option { return store.BlockingRepair() }

// WithSeen makes a read return at least what seen covers. See [store.WithSeen].
func WithSeen(seen *Context) Option { return store.WithSeen(seen) }

// ReportQuorum makes the request set *to, whether it succeeds or fails. See [store.ReportQuorum].
func ReportQuorum(to *QuorumMet) Option { return store.ReportQuorum(to) }

// WithCursor makes Keys begin at *cursor, and keeps *cursor where the list is. See [store.WithCursor].
func WithCursor(cursor *string) Option { return store.WithCursor(cursor) }

// WithIdempotencyKey names a write, so that you can retry a put or delete. A retried increment can still count twice.
// See [store.WithIdempotencyKey].
func WithIdempotencyKey(key string) Option { return store.WithIdempotencyKey(key) }

// IfMissing makes the write of a guarded key succeed only if the key does not exist. See [store.IfMissing].
func IfMissing() Option { return store.IfMissing() }

// IfExists makes the write of a guarded key succeed only if the key exists. See [store.IfExists].
func IfExists() Option { return store.IfExists() }

// IfVersion makes the write of a guarded key succeed only if the key has this version. See [store.IfVersion].
func IfVersion(version uint64) Option { return store.IfVersion(version) }

// WithDatabase sets the database of a guarded key, from 0 to 15, instead of 1. See [store.WithDatabase].
func WithDatabase(n int) Option { return store.WithDatabase(n) }

// KeepExpiry makes the change of a guarded key keep the expiry time of the old value. See [store.KeepExpiry].
func KeepExpiry() Option { return store.KeepExpiry() }

// Settle makes an Update merge the siblings that concurrent writers have left. See [store.Settle].
func Settle(resolve Resolver) Option { return store.Settle(resolve) }

// WithProgress makes a watch mark the end of its list, and each new cursor. See [store.WithProgress].
func WithProgress() Option { return store.WithProgress() }

// WaitWhile makes Get wait while the key has the values of an earlier result. See [store.WaitWhile].
func WaitWhile(last *GetResult, most time.Duration) Option { return store.WaitWhile(last, most) }
