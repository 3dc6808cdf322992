package calls

import (
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// AnswerMargin is how long before the deadline of its context a request usually ends. So the caller gets the node's error,
// which says how many replicas have answered.
const AnswerMargin = 5 * time.Millisecond

// ContextErr is ctx.Err, but reports a deadline as soon as it has passed. ctx itself does that a moment later.
func ContextErr(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && ctx.Err() == nil && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}

// sendBy executes a request whose context has a deadline. If that ends the request, the error wraps context.DeadlineExceeded.
// Usually the node has given up shortly before, so the context has not ended yet.
func (s *Store) sendBy(ctx context.Context, deadline time.Time, q *Request) (Result, error) {
	allowed := time.Until(deadline)
	r, err := s.sender.Send(ctx, q)
	if !store.IsTemporary(err) {
		return r, err
	}
	left, isTheLimit := time.Until(deadline), allowed <= s.timeoutOf(q)
	timedOut := errors.Is(err, store.ErrTimeout) && left <= allowed/10 // the margin of a read that must cover a context
	gaveUp := timedOut || errors.Is(err, store.ErrStale)               // a node searches until shortly before the limit
	if left <= min(AnswerMargin, allowed/10) || isTheLimit && gaveUp {
		addCause(err, context.DeadlineExceeded)
	}
	return r, err
}

// addCause lets errors.Is find a further cause in the error of a request. Both may be nil.
func addCause(err, cause error) {
	if e, ok := errors.AsType[*store.Error](err); ok && cause != nil && !errors.Is(e, cause) {
		e.Cause = errors.Join(e.Cause, cause)
	}
}
