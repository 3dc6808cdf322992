package store

import (
	"errors"
	"slices"
)

// ErrBreakerOpen is a cause of [ErrQuorum] or [ErrTimeout] in a request for a single key, and errors.Is finds it. It
// means that the node that answered has an open or half-open circuit breaker for an owner of the key, because several
// calls to that owner have failed in a row. The node's message names them. Retries are unlikely to help until one is back.
//
// An open breaker alone fails no request: the node asks a fallback instead, or the owner itself if no other node is left.
var ErrBreakerOpen = errors.New("circuit breaker open")

// IsTemporary reports whether the cause of an error may pass by itself, so that the same request can succeed later.
// These are the kinds [ErrQuorum], [ErrTimeout], [ErrOverloaded], [ErrNotReady], [ErrStale] and [ErrNoMajority].
//
// A write with such an error may have been stored. Retry it if [IsRetryable] says so, or if it is a put or delete and each
// attempt has the same [WithIdempotencyKey]. After [Unknown], do not retry an increment, and read a guarded key first.
func IsTemporary(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains([]error{ErrQuorum, ErrTimeout, ErrOverloaded, ErrNotReady, ErrStale, ErrNoMajority}, e.Kind)
}

// IsRetryable reports whether an error is temporary, and repeating the call as it is does no harm: it was a read, or a
// write with the outcome [NotWritten]. Pause before each retry, and stop when your context has ended.
func IsRetryable(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Outcome != Unknown && IsTemporary(e)
}
