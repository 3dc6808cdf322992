package dynamo

import (
	"context"
	"errors"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/kv"
	"github.com/dynamo-kv/dynamo/internal/rules"
)

// The kinds of errors, for errors.Is. The error of a request is an *Error.
var (
	// ErrKeyNotFound means that the key does not exist or is deleted. The result that comes
	// with it has a context for a later write.
	ErrKeyNotFound = kv.ErrKeyNotFound
	// ErrQuorum means that too few replicas can be reached. *QuorumError says how many.
	ErrQuorum = kv.ErrQuorum
	// ErrTimeout means that the time limit passed before enough replicas answered.
	// *QuorumError says how many did.
	ErrTimeout = kv.ErrTimeout
	// ErrOverloaded means that the node has too many requests. The request was not executed.
	// Try again later.
	ErrOverloaded = kv.ErrOverloaded
	// ErrNotReady means that the node is not started or has no layout yet, or that its clock is too
	// wrong for a write with WithTTL or WithExpires.
	ErrNotReady = kv.ErrNotReady
	// ErrStopped means that the node is stopped. If its storage has failed, the error wraps
	// that failure too.
	ErrStopped = kv.ErrStopped
	// ErrAlreadyStarted means that Start was called before.
	ErrAlreadyStarted = kv.ErrAlreadyStarted
	// ErrJoinRefused means that the node cannot become a member of that cluster.
	ErrJoinRefused = kv.ErrJoinRefused
	// ErrChangeRefused means that a change of the cluster is not possible. The error says why.
	ErrChangeRefused = kv.ErrChangeRefused
	// ErrInvalidConfig means that the configuration has faults. The error lists all of them.
	ErrInvalidConfig = kv.ErrInvalidConfig
	// ErrInvalidRequest means that a key, an option or a combination of options is not
	// allowed. The request was not executed.
	ErrInvalidRequest = kv.ErrInvalidRequest
	// ErrInvalidContext means that a context belongs to another key, or that a token is
	// malformed.
	ErrInvalidContext = kv.ErrInvalidContext
	// ErrTooLarge means that the value is larger than MaxValueBytes, or that the key has more
	// than 2048 bytes.
	ErrTooLarge = kv.ErrTooLarge
	// ErrTooManySiblings means that the key has 100 siblings, or 32 MiB of them. Read the
	// key, and write the merged value with the context of the read.
	ErrTooManySiblings = kv.ErrTooManySiblings
	// ErrClockTooLong means that the key's clock is too long for another sibling. Read the
	// key, and write the merged value with the context of the read.
	ErrClockTooLong = kv.ErrClockTooLong
	// ErrStorageFull means that too few nodes have space for a write. Reads and deletes
	// still work.
	ErrStorageFull = kv.ErrStorageFull
	// ErrUnsupported means that some nodes may run a release that does not know the operation,
	// such as a write with WithTTL. Upgrade all nodes. Nodes that are down count too.
	ErrUnsupported = kv.ErrUnsupported
	// ErrStale means that the nodes that can be reached miss a write that [WithSeen] says the caller has
	// seen. Try again later, or read without WithSeen.
	ErrStale = kv.ErrStale
	// ErrWrongType means that the key has another type than the operation: it is a value, a set or a map.
	ErrWrongType = kv.ErrWrongType
	// ErrNotNumber means that a value to which [Counter] or [Map] should add is not an integer of 64 bits, or that the
	// result would not be one.
	ErrNotNumber = kv.ErrNotNumber
)

// Outcome says whether a failed write may have been stored.
type Outcome = kv.Outcome

// The outcomes of a failed write.
const (
	// NotWritten means that no replica has stored the write, and none will.
	NotWritten = kv.NotWritten
	// Unknown means that a replica may have stored the write, so the value may still
	// appear. Read the key, or repeat the write with the same idempotency key.
	Unknown = kv.Unknown
)

// Error is the error of a request. Op is the operation. Kind is one of this package's
// errors or context.Canceled. Outcome is set for a failed write. Detail is a text, and
// Cause may be nil. errors.Is finds Kind and Cause.
type Error = kv.Error

// QuorumError says how many replicas had Acknowledged a failed request, and how many were
// Required. errors.As finds it in the errors that wrap ErrQuorum or ErrTimeout.
type QuorumError = kv.QuorumError

// refused returns the error of a request that was not executed.
func refused(op core.Op, err error) *Error {
	e := &Error{Op: op.String(), Kind: ErrInvalidRequest, Outcome: outcomeOf(op, core.NotWritten), Detail: err.Error()}
	if r, ok := errors.AsType[*rules.Refused](err); ok {
		e.Kind = r.Code.Info().Err
	}
	return e
}

// outcomeOf returns the outcome of a failed request. Only writes have one.
func outcomeOf(op core.Op, o core.Outcome) Outcome {
	switch {
	case !op.IsWrite():
		return ""
	case o == core.Unknown:
		return Unknown
	}
	return NotWritten
}

// failed returns the error of a result, or nil if it is a success. ctx is the caller's.
func failed(ctx context.Context, op core.Op, r core.Result) *Error {
	if r.Code == core.CodeOK {
		return nil
	}
	e := &Error{Op: op.String(), Kind: r.Code.Info().Err, Outcome: outcomeOf(op, r.Outcome), Detail: rules.Explain(op, r)}
	switch r.Code {
	case core.CodeQuorum, core.CodeTimeout:
		e.Cause = &QuorumError{Acknowledged: r.Acknowledged, Required: r.Required, Outcome: e.Outcome}
	case core.CodeNotFound:
		e.Detail = "" // Kind says the same
	default:
	}
	if r.Code == core.CodeTimeout && ctx.Err() != nil {
		e.Kind, e.Cause = endOf(ctx), errors.Join(ctx.Err(), e.Cause)
	}
	return e
}

// endOf returns the kind of error of a request that ended because its context did.
func endOf(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Canceled
	}
	return ErrTimeout
}
