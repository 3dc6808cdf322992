package dynamo

import (
	"context"
	"errors"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/store"
)

// The kinds of errors of requests, for errors.Is. Package [store] describes them in full.
var (
	ErrKeyNotFound     = store.ErrKeyNotFound     // the key does not exist or is deleted
	ErrQuorum          = store.ErrQuorum          // too few replicas can be reached
	ErrTimeout         = store.ErrTimeout         // too few replicas answered in time
	ErrOverloaded      = store.ErrOverloaded      // there are too many requests; this one was not executed
	ErrNotReady        = store.ErrNotReady        // the node is not started, has no layout yet, or has a wrong clock
	ErrStopped         = store.ErrStopped         // the node is stopped
	ErrInvalidRequest  = store.ErrInvalidRequest  // a key, an option or a combination of options is not allowed
	ErrInvalidContext  = store.ErrInvalidContext  // a context belongs to another key, or a token is malformed
	ErrTooLarge        = store.ErrTooLarge        // the value or the key is too large
	ErrTooManySiblings = store.ErrTooManySiblings // the key has 100 siblings or 32 MiB, or a set or map is full
	ErrClockTooLong    = store.ErrClockTooLong    // the key's clock is too long for another sibling
	ErrStorageFull     = store.ErrStorageFull     // too few nodes have space for a write
	ErrUnsupported     = store.ErrUnsupported     // some nodes may run a release that does not know the operation
	ErrStale           = store.ErrStale           // the nodes miss a write that the caller has seen
	ErrWrongType       = store.ErrWrongType       // the key has another type than the operation
	ErrNotNumber       = store.ErrNotNumber       // the value or the sum is not an integer of 64 bits
	ErrConditionFailed = store.ErrConditionFailed // the condition of a write does not hold for the guarded key
	ErrNoMajority      = store.ErrNoMajority      // at most half of the owners of a guarded key can be reached
)

// The function of [store.Guarded.Change] returns one of these in place of a new value.
var (
	ErrUnchanged = store.ErrUnchanged // leaves the key as it is
	ErrDelete    = store.ErrDelete    // deletes the key
)

// The kinds of errors of a [store.Lock].
var (
	ErrLocked   = store.ErrLocked   // somebody else holds the lock
	ErrLockLost = store.ErrLockLost // the lock was not renewed in time, or its key was deleted or replaced
)

// ErrBreakerOpen is a cause of ErrQuorum or ErrTimeout: the node has an open circuit breaker for an owner of the key.
// See [store.ErrBreakerOpen].
var ErrBreakerOpen = store.ErrBreakerOpen

// The kinds of errors of other calls to a node.
var (
	// ErrAlreadyStarted means that Start was called before.
	ErrAlreadyStarted = contract.ErrAlreadyStarted
	// ErrJoinRefused means that the node cannot become a member of that cluster.
	ErrJoinRefused = contract.ErrJoinRefused
	// ErrChangeRefused means that a change of the cluster is not possible. The error says why.
	ErrChangeRefused = contract.ErrChangeRefused
	// ErrInvalidConfig means that the configuration has faults. The error lists all of them.
	ErrInvalidConfig = contract.ErrInvalidConfig
)

// refused returns the error of a request that was not executed.
func refused(op clientop.Op, err error) *Error {
	e := &Error{Op: op.String(), Kind: ErrInvalidRequest, Outcome: outcomeOf(op, clientop.NotWritten), Detail: err.Error()}
	if r, ok := errors.AsType[*rules.Refused](err); ok {
		e.Kind = r.Code.Info().Err
	}
	return e
}

// outcomeOf returns the outcome of a failed request. Only writes have one.
func outcomeOf(op clientop.Op, o clientop.Outcome) Outcome {
	switch {
	case !op.IsWrite():
		return ""
	case o == clientop.Unknown:
		return Unknown
	}
	return NotWritten
}

// failed returns the error of a result, or nil if it is a success. ctx is the caller's.
func failed(ctx context.Context, op clientop.Op, r clientop.Result) *Error {
	if r.Code == contract.CodeOK {
		return nil
	}
	e := &Error{Op: op.String(), Kind: r.Code.Info().Err, Outcome: outcomeOf(op, r.Outcome), Detail: rules.Explain(op, r)}
	switch r.Code {
	case contract.CodeQuorum, contract.CodeTimeout:
		if !op.IsGuarded() { // their requests count no replicas
			e.Cause = &QuorumError{Acknowledged: r.Acknowledged, Required: r.Required, Outcome: e.Outcome, FallbacksOnly: r.IsFallbacksOnly()}
		}
	case contract.CodeConditionFailed:
		e.Cause = &ConditionError{Version: r.Guarded.Version}
	case contract.CodeNotFound:
		e.Detail = "" // Kind says the same
	default:
	}
	if r.Code == contract.CodeTimeout && ctx.Err() != nil {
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
