package client

import (
	"fmt"
	"math"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/kv"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// Option sets an option of one request.
type Option func(*request)

// Overwrite replaces all versions that a quorum has stored, without a context. The
// last write wins. Concurrent writes can still leave siblings.
func Overwrite() Option { return func(r *request) { r.overwrite = true } }

// WithR sets the number of replicas that must answer a read, 1 to N. The default is the
// configuration of the nodes.
func WithR(n int) Option {
	return func(r *request) {
		r.reject(checkReplicas("r", n))
		r.r = uint32(n)
	}
}

// WithW sets the number of replicas that must store a write, 1 to N. The default is the
// configuration of the nodes.
func WithW(n int) Option {
	return func(r *request) {
		r.reject(checkReplicas("w", n))
		r.w = uint32(n)
	}
}

// maxReplicas limits r and w in the client, which does not know N. The nodes check N.
const maxReplicas = 1 << 8

func checkReplicas(name string, n int) error {
	if n < 1 || n > maxReplicas {
		return fmt.Errorf("%s is %d; it must be between 1 and N, the number of replicas of a key", name, n)
	}
	return nil
}

// WithTTL makes the value of a put end after d, which is at most 100 years. Then the key reads as
// deleted, and what the value replaced does not come back. A later put without this option has a value
// that never ends. The time begins when a node gets the put.
func WithTTL(d time.Duration) Option {
	return func(r *request) {
		r.reject(kv.CheckTTL(d))
		r.lifetime.TTL = d
	}
}

// WithExpires makes the value of a put end at t, like WithTTL. The clocks of the nodes decide. A zero t
// means never, so that a put can keep the Expires of a Version.
func WithExpires(t time.Time) Option {
	return func(r *request) {
		if s := t.Unix(); !t.IsZero() && (s <= 0 || s >= math.MaxInt64/int64(time.Second)) { // no node would accept it
			r.reject(fmt.Errorf("the value would end at %v; it must end in the future and within 100 years", t))
		}
		r.lifetime.Expires = t
	}
}

// WithCursor makes [Client.Keys] begin at *cursor, and keeps *cursor where the list is. Another list of
// the same prefix continues there, and repeats up to a page of keys. An empty cursor means the beginning, and
// also the end.
func WithCursor(cursor *string) Option { return func(r *request) { r.cursor = cursor } }

// WithTimeout sets the time limit of the request, 1 ms to 60 s. The default is
// Config.Timeout. An earlier deadline of the context applies as well.
func WithTimeout(d time.Duration) Option {
	return func(r *request) {
		if d < minTimeout || d > maxTimeout {
			r.reject(fmt.Errorf("the timeout is %v; it must be between %v and %v", d, minTimeout, maxTimeout))
		}
		r.timeout = d
	}
}

// Strict lets only owners of the key vote in the quorum.
func Strict() Option {
	return func(r *request) { r.quorum = dynamov1.QuorumKind_QUORUM_KIND_STRICT }
}

// Sloppy lets fallbacks vote in place of owners that cannot be reached, even if the nodes
// are configured for strict quorums.
func Sloppy() Option {
	return func(r *request) { r.quorum = dynamov1.QuorumKind_QUORUM_KIND_SLOPPY }
}

// BlockingRepair makes a read wait until R owners durably store what it returns. If R+R >
// N, a later read of this kind never returns an older state. Only owners vote, as with
// Strict.
func BlockingRepair() Option { return func(r *request) { r.blocking = true } }

// WithSeen makes a read return at least what seen covers, whichever nodes answer. Otherwise it fails with
// ErrStale at its time limit. seen is the context of an earlier read or write of the key, also by another
// program, which can pass it as text: see [Context] and [ParseContext]. A nil context covers nothing. A
// [Session] does this by itself.
func WithSeen(seen *Context) Option { return func(r *request) { r.seen = seen } }

// ReportQuorum stores the quorum of the request in to, even if the request fails.
func ReportQuorum(to *QuorumMet) Option { return func(r *request) { r.report = to } }

// WithIdempotencyKey names a write, so that it is executed only once if you repeat it with
// the same key. The key is a write ID of 32 hexadecimal digits, or any text of 1 to 255
// bytes, which is hashed. Without this option the client chooses a random ID for each write
// and uses it for its own retries. Use the option to repeat a write whose outcome is
// Unknown.
func WithIdempotencyKey(key string) Option {
	return func(r *request) {
		w, err := version.WriteIDFrom(key)
		r.reject(err)
		r.writeID, r.named = w, true
	}
}

// WithRequestID names the request in logs and traces of the nodes, and in its error. The
// name has 1 to 64 of the characters A-Z a-z 0-9 . _ -. Without this option the node
// chooses a name if the request fails.
func WithRequestID(name string) Option {
	return func(r *request) {
		if !id.ValidRequestID(name) {
			r.reject(fmt.Errorf("the request ID is %q; it must have 1 to %d of the characters A-Z a-z 0-9 . _ -", name, id.MaxRequestIDBytes))
			return
		}
		r.requestID = name
	}
}
