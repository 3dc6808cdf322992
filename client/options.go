package client

import (
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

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

// WithTimeout sets the timeout of the request, instead of Config.Timeout. See [store.WithTimeout].
func WithTimeout(d time.Duration) Option { return store.WithTimeout(d) }

// Strict lets only owners of the key vote in the quorum. See [store.Strict].
func Strict() Option { return store.Strict() }

// Sloppy lets fallbacks vote in place of owners that cannot be reached. See [store.Sloppy].
func Sloppy() Option { return store.Sloppy() }

// LocalQuorum makes the request need a quorum only in the datacentre of its node. See [store.LocalQuorum].
func LocalQuorum() Option { return store.LocalQuorum() }

// EachQuorum makes the request need a strict quorum in each datacentre. See [store.EachQuorum].
func EachQuorum() Option { return store.EachQuorum() }

// WithRequestID names the request in its error, and in logs and traces of the nodes. See [store.WithRequestID].
func WithRequestID(name string) Option { return store.WithRequestID(name) }

// BlockingRepair makes a read return only when R owners have durably stored its result. See [store.BlockingRepair].
func BlockingRepair() Option { return store.BlockingRepair() }

// WithSeen makes a read return at least what seen covers, as a [Session] does. See [store.WithSeen].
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
