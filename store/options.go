package store

import (
	"fmt"
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/request"
)

// Option sets an option of one request, to a node or through a client. The request fails with [ErrInvalidRequest] if
// the argument of an option is invalid, or if the option does not fit the operation.
type Option func(*options)

// options is the request that an option changes.
type options = request.Request[Context, QuorumMet, Version]

// Overwrite makes a write replace all values that a quorum has stored, without a context. Use it for data where the
// last write may win. Concurrent writes through different nodes can still leave siblings.
func Overwrite() Option { return func(o *options) { o.Overwrite = true } }

// Latest makes a read return only the newest sibling, by the clocks of the nodes. Its context covers all siblings, so a
// write with it also replaces those that the read has left out. Use it for data where the last write may win.
func Latest() Option { return func(o *options) { o.Latest = true } }

// WithR sets the number of replicas that must answer a read, from 1 to the cluster's N, instead of its R.
func WithR(n int) Option {
	return func(o *options) {
		o.Reject(checkReplicas("r", n))
		o.R = n
	}
}

// WithW sets the number of replicas that must store a write, from 1 to the cluster's N, instead of its W.
func WithW(n int) Option {
	return func(o *options) {
		o.Reject(checkReplicas("w", n))
		o.W = n
	}
}

// maxReplicas limits r and w in an option, which does not know N. The node checks N.
const maxReplicas = 1 << 8

func checkReplicas(name string, n int) error {
	if n < 1 || n > maxReplicas {
		return fmt.Errorf("%s is %d; it must be between 1 and N, the number of replicas of a key", name, n)
	}
	return nil
}

// WithTTL makes the value of a put expire after d, its time to live, of 1 ms to 100 years. The TTL begins when a node gets the put.
// Then the key reads as deleted, and what the value replaced does not come back. A later put without this option has a
// value that never expires.
//
// For a [Counter], [Set] or [Map], each change makes the whole key expire after d, in the same step. A change without this
// option keeps the expiry.
func WithTTL(d time.Duration) Option {
	return func(o *options) {
		o.Reject(contract.CheckTTL(d))
		o.Lifetime.TTL = d
	}
}

// WithExpires makes the value of a put expire at t, like [WithTTL]. The clocks of the nodes decide. A zero t means never,
// so that a put can keep the Expires of a [Version], and an Update or a [Guarded.Change] can remove the expiry.
func WithExpires(t time.Time) Option {
	return func(o *options) {
		if s := t.Unix(); !t.IsZero() && (s <= 0 || s >= math.MaxInt64/int64(time.Second)) { // no node would accept it
			o.Reject(fmt.Errorf("the value would expire at %v; it must expire in the future and within 100 years", t))
		}
		o.Lifetime.Expires, o.Permanent = t, t.IsZero()
	}
}

// WithTimeout sets the timeout of the request, from 1 ms to 60 s, instead of the RequestTimeout of a node or the Timeout
// of a client. An earlier deadline of the context still applies.
func WithTimeout(d time.Duration) Option {
	return func(o *options) {
		o.Reject(contract.CheckTimeout(d))
		o.Timeout = d
	}
}

// Strict lets only owners of the key vote in the quorum, whatever the nodes are configured for.
func Strict() Option { return func(o *options) { o.Quorum = clientop.QuorumStrict } }

// Sloppy lets fallbacks vote in place of owners that cannot be reached, whatever the nodes are configured for.
// A list, range or count can then miss keys without an error.
func Sloppy() Option { return func(o *options) { o.Quorum = clientop.QuorumSloppy } }

// LocalQuorum makes the request need a quorum only in the datacentre of the node that gets it, even if the nodes are
// configured for a quorum in each one. Then only owners vote; otherwise the configuration says whether fallbacks do.
func LocalQuorum() Option { return func(o *options) { o.Quorum = clientop.QuorumLocal } }

// EachQuorum makes the request need a strict quorum in each datacentre, so that a write survives the loss of one. The
// request takes as long as the link between them, and fails while one is cut off. If datacentres do not have their own
// copies, it is the same as [Strict].
func EachQuorum() Option { return func(o *options) { o.Quorum = clientop.QuorumEach } }

// WithRequestID names the request in its error, and for a client also in logs and traces of the nodes. The name has 1 to
// 64 of the characters A-Z a-z 0-9 . _ -. Without this option a node chooses a name if the request of a client fails.
func WithRequestID(name string) Option {
	return func(o *options) {
		if !id.ValidRequestID(name) {
			o.Reject(fmt.Errorf("the request ID is %q; it must have 1 to %d of the characters A-Z a-z 0-9 . _ -", name, id.MaxRequestIDBytes))
			return
		}
		o.RequestID = name
	}
}

// BlockingRepair makes a read return only when R owners have durably stored its result. So a read that starts after
// another one has ended finds at least the same state, whichever node coordinates it, if their R add up to more than N
// and the layout does not change. Only owners vote, as with [Strict]. Without this option, owners that are behind are
// repaired after the read has returned.
func BlockingRepair() Option { return func(o *options) { o.Repair = clientop.RepairBlocking } }

// WithSeen makes a read return at least what seen covers, whichever nodes answer. So the caller reads its own writes,
// and never an older state than before. The read fails with [ErrStale] if the nodes that can be reached miss something
// until its timeout.
//
// seen is the context of an earlier read or write of the key. Another program can pass it as text: see [ParseContext].
// A nil context covers nothing.
func WithSeen(seen *Context) Option { return func(o *options) { o.Seen = seen } }

// ReportQuorum makes the request set *to, whether it succeeds or fails.
func ReportQuorum(to *QuorumMet) Option { return func(o *options) { o.Report = to } }

// WithCursor makes Keys begin at *cursor, and keeps *cursor where the list is. Another list of the same prefix continues
// there, and repeats up to a page of keys. An empty cursor means the beginning, and also the end.
//
// [Collection.Range] and [Collection.Watch] take it too.
func WithCursor(cursor *string) Option { return func(o *options) { o.Cursor = cursor } }

// WithIdempotencyKey names a write, so that nodes can recognize a retry of it. Use a new idempotency key for each write,
// and the same one to retry a put or delete promptly after the outcome [Unknown]. Do not retry an increment after Unknown:
// it can count twice, even with the same idempotency key. docs/errors.md says what may be retried.
//
// The key has 1 to 255 bytes. A retry must have the same value, context and TTL or expiry time; otherwise it is a new write.
// Without this option a write has a random ID, which a client uses for its own retries.
func WithIdempotencyKey(key string) Option {
	return func(o *options) {
		w, err := version.WriteIDFrom(key)
		o.Reject(err)
		o.WriteID, o.Repeat = w, clientop.RepeatNamed
	}
}

// WaitWhile makes Get wait while the key has the values of an earlier result, for at most a minute. Get returns as soon as they
// have changed or expired, and otherwise returns them again when the time is over. The timeout begins after it. A nil result
// stands for a key that does not exist.
func WaitWhile(last *GetResult, most time.Duration) Option {
	return func(o *options) {
		o.Reject(contract.CheckWait(most))
		if o.Wait = (&request.Wait{For: most}); last == nil {
			return
		}
		o.Seen = last.Context
		for _, v := range last.Values {
			o.Wait.Tag = contract.AddToTag(o.Wait.Tag, v.Data, nanosecondsOf(v.Timestamp), nanosecondsOf(v.Expires))
		}
	}
}

func nanosecondsOf(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}
