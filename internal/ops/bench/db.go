package bench

import (
	"context"
	"errors"
)

// DB is the database under test. Many goroutines call its methods. They return nil for a
// success, ErrNotFound if the key to read does not exist, or another error. If the kind of
// that error is known, it is a *Failure.
type DB interface {
	// Get reads a key.
	Get(ctx context.Context, key string) error
	// Put overwrites a key, whatever it contains. It must not keep value.
	Put(ctx context.Context, key string, value []byte) error
	// Modify reads a key, and replaces only the versions that it has read. It must not keep
	// value.
	Modify(ctx context.Context, key string, value []byte) error
	// Delete deletes a key, whatever it contains.
	Delete(ctx context.Context, key string) error
}

// New returns a load on db.
func New(db DB, o Options) *Load {
	return newLoad(o, func(ctx context.Context, c *caller, op Op, i uint64) error {
		key := keyName(c.opts.Prefix, i)
		switch op {
		case OpGet:
			return db.Get(ctx, key)
		case OpModify:
			return db.Modify(ctx, key, c.value())
		case opClean:
			return db.Delete(ctx, key)
		default:
			return db.Put(ctx, key, c.value())
		}
	})
}

// NewFunc returns a load whose only operation is do, on uniformly random keys. Each caller has an index below o.Callers. do
// must not keep value.
func NewFunc(do func(ctx context.Context, caller int, key string, value []byte) error, o Options) *Load {
	o.Workload = only("", OpPut)
	o.Distribution = o.Workload.Distribution
	return newLoad(o, func(ctx context.Context, c *caller, _ Op, i uint64) error {
		return do(ctx, c.index, keyName(c.opts.Prefix, i), c.value())
	})
}

// ErrNotFound means that a key does not exist. It is not counted as a failure.
var ErrNotFound = errors.New("bench: the key is not found")

// Failure is an error of an operation, with its kind.
type Failure struct {
	Kind string // one word, such as timeout; errors are counted by kind
	Err  error
}

func (f *Failure) Error() string { return f.Kind + ": " + f.Err.Error() }

func (f *Failure) Unwrap() error { return f.Err }

// The kinds of failures without an answer of a node.
const (
	KindUnreachable = "unreachable" // no node accepts a connection
	KindConnection  = "connection"  // the connection was lost during a request
)

// The kinds of errors that are no *Failure.
const (
	KindTimeout = "timeout"
	KindOther   = "other"
)

// KindOverloaded is the kind of error of a node that refuses an operation because it has too
// much work. Fill repeats such operations.
const KindOverloaded = "overloaded"

// kindOf returns the kind of an error.
func kindOf(err error) string {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Kind
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return KindTimeout
	}
	return KindOther
}
