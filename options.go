package dynamo

import (
	"cmp"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/kv"
	"github.com/dynamo-kv/dynamo/internal/rules"
)

// Option changes a request.
type Option func(*request)

// request is a request with its options.
type request struct {
	core.Request
	timeout  time.Duration // 0: the default for the size of the value
	lifetime kv.Lifetime   // of the value of a put
	met      *QuorumMet    // set at the end, if not nil
	cursor   *string       // of Keys; may be nil
	limits   rules.Limits
	err      error // the first error of an argument or option
}

// setErr stores the first error.
func (r *request) setErr(err error) { r.err = cmp.Or(r.err, err) }

// Overwrite makes a write replace all values that a quorum has stored, without a context.
// Concurrent writes through different nodes can still leave siblings.
func Overwrite() Option { return func(r *request) { r.Options.Overwrite = true } }

// WithR sets the number of replicas that must answer, from 1 to the cluster's N, instead of its R.
func WithR(n int) Option {
	return func(r *request) {
		r.setErr(r.limits.CheckReplicas("r", n))
		r.Options.R = n
	}
}

// WithW sets the number of replicas that must store the write, from 1 to the cluster's N, instead of
// its W.
func WithW(n int) Option {
	return func(r *request) {
		r.setErr(r.limits.CheckReplicas("w", n))
		r.Options.W = n
	}
}

// WithTTL makes the value of a put end after d, which is at most 100 years. Then the key reads as
// deleted, and what the value replaced does not come back. A later put without this option has a value
// that never ends.
func WithTTL(d time.Duration) Option {
	return func(r *request) {
		r.setErr(kv.CheckTTL(d))
		r.lifetime.TTL = d
	}
}

// WithExpires makes the value of a put end at t, like WithTTL. A zero t means never, so that a put can
// keep the Expires of a Version.
func WithExpires(t time.Time) Option { return func(r *request) { r.lifetime.Expires = t } }

// WithTimeout sets the timeout of the request, from 1 ms to 60 s, instead of
// Config.RequestTimeout. An earlier deadline of the context still applies.
func WithTimeout(d time.Duration) Option {
	return func(r *request) {
		r.setErr(rules.CheckTimeout(d))
		r.timeout = d
	}
}

// Strict makes only owners of the key count for the quorum, whatever Config.Quorum says.
func Strict() Option { return func(r *request) { r.Options.Quorum = core.QuorumStrict } }

// Sloppy lets fallbacks count in place of owners that cannot be reached, whatever Config.Quorum
// says.
func Sloppy() Option { return func(r *request) { r.Options.Quorum = core.QuorumSloppy } }

// BlockingRepair makes a read return only when R owners have durably stored its result. So a read
// that starts after another one has ended finds at least the same state, whichever node
// coordinates it, if their R add up to more than N and the layout does not change. Only owners
// count, as with Strict. Without this option, owners that are behind are repaired after the read
// has returned.
func BlockingRepair() Option {
	return func(r *request) { r.Options.Repair = core.RepairBlocking }
}

// WithSeen makes a read return at least what c covers, whichever nodes answer. So the caller reads its own
// writes and never an older state than before. The read fails with ErrStale if the nodes that can be
// reached miss something until its timeout. A nil c covers nothing.
func WithSeen(c *Context) Option {
	return func(r *request) {
		if c != nil && r.Op != core.OpGet {
			r.setErr(errors.New("WithSeen is only allowed for reads of a single key"))
			return
		}
		r.setContext(c)
	}
}

// QuorumMet says which replicas answered a request. Replicas is the number of nodes that stored
// the write or answered the read, and Required is the R or W of the request. Replicas is the lower one if
// no more could be reached, and Config.MinR or Config.MinW allowed that. Hinted (for writes) and
// Fallbacks (for reads) count those of them that acted for an owner.
type QuorumMet = kv.QuorumMet

// ReportQuorum makes the request set *to, whether it succeeds or fails.
func ReportQuorum(to *QuorumMet) Option { return func(r *request) { r.met = to } }

// WithCursor makes [Node.Keys] begin at *cursor, and keeps *cursor where the list is. Another list of
// the same prefix continues there, and repeats up to a page of keys. An empty cursor means the beginning, and also
// the end.
func WithCursor(cursor *string) Option { return func(r *request) { r.cursor = cursor } }

// WithIdempotencyKey names a write, so that repeating it with the same key has no further effect.
// A key of 32 hexadecimal digits is used as the write ID. Any other text of 1 to 255 bytes is
// hashed to one. Use a new key for each write. Repeat a write with its key after ErrTimeout or
// ErrQuorum.
func WithIdempotencyKey(key string) Option {
	return func(r *request) {
		w, err := rules.WriteIDFrom(key)
		r.setErr(err)
		r.Options.WriteID, r.Options.Repeat = w, core.RepeatNamed
	}
}
