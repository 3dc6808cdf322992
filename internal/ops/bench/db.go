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

// ErrNotFound means that a key does not exist. It is not counted as a failure.
var ErrNotFound = errors.New("bench: the key is not found")

// Failure is an error of an operation, with its kind.
type Failure struct {
	Kind string // one word, such as timeout; errors are counted by kind
	Err  error
}

func (f *Failure) Error() string { return f.Kind + ": " + f.Err.Error() }

func (f *Failure) Unwrap() error { return f.Err }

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
