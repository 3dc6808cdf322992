package storage

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// AsFailure returns err as an error that wraps ErrFailed, or nil if err is nil.
func AsFailure(err error) error {
	if err == nil || errors.Is(err, ErrFailed) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrFailed, err)
}

// ReportFailure logs the cause of an engine's failure, and calls OnFailure.
func (o Options) ReportFailure(cause error) {
	o.Logger.Error("storage engine has failed; it writes nothing more to the disk", "error", cause)
	if o.OnFailure != nil {
		o.OnFailure(AsFailure(cause))
	}
}

// Failure keeps the first failure of an engine. The zero value has none.
type Failure struct{ first atomic.Pointer[error] }

// Set notes a failure, and reports whether it is the first one.
func (f *Failure) Set(err error) bool { return f.first.CompareAndSwap(nil, &err) }

// Err returns the first failure, or nil.
func (f *Failure) Err() error {
	if err := f.first.Load(); err != nil {
		return *err
	}
	return nil
}
