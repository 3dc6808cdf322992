package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// errMalformed is the kind of error for a reply that the client does not understand.
var errMalformed = errors.New("malformed reply")

// outcome returns the outcome of a write that failed. It is empty for a read.
func (r *request) outcome() Outcome {
	switch {
	case !r.Op.IsWrite():
		return ""
	case r.possiblyExecuted || r.unanswered > 0:
		return Unknown
	}
	return NotWritten
}

// name returns the request ID that the nodes' logs have, or nothing if it is not known.
func (r *request) name() string {
	if r.RequestID != "" {
		return r.RequestID
	}
	return r.failureID
}

// ended returns the error of a request that ended because of its timeout, its context or
// Close.
func (c *Client) ended(ctx context.Context, r *request) *Error {
	why := calls.ContextErr(ctx)
	e := &Error{Op: r.Op.String(), Kind: ErrTimeout, Outcome: r.outcome(), Cause: errors.Join(why, r.last), RequestID: r.name()}
	switch {
	case c.ctx.Err() != nil:
		e.Kind = ErrClosed
	case errors.Is(ctx.Err(), context.Canceled):
		e.Kind = context.Canceled
	case r.stale:
		e.Kind, e.Detail = ErrStale, contract.CodeStale.Info().Message
	case r.unanswered == 0 && errors.Is(r.last, errFull):
		e.Kind, e.Detail = ErrOverloaded, r.last.Error()
	case r.unanswered > 0:
		e.Detail = "no node answered in time"
	case r.last != nil:
		e.Detail = r.last.Error()
	}
	if r.breakerOpen && errors.Is(e.Kind, ErrTimeout) {
		e.Cause = errors.Join(e.Cause, ErrBreakerOpen)
	}
	return e
}

// lost returns the error of a write that must not be executed twice, when the connection broke before the answer.
func lost(r *request) *Error {
	advice := "; the client does not retry an addition that may have counted"
	if r.Op.IsGuarded() {
		advice = "; the client does not retry a write of a guarded key that may have been executed, so read the key"
	}
	return &Error{Op: r.Op.String(), Kind: ErrTimeout, Outcome: Unknown, RequestID: r.name(), Detail: r.last.Error() + advice}
}

// inOtherCluster returns the error of a request that has found only nodes of another cluster.
func inOtherCluster(r *request, why error) *Error {
	detail := why.Error() + "; if the cluster was rebuilt, create a new client"
	return &Error{Op: r.Op.String(), Kind: ErrOtherCluster, Outcome: r.outcome(), Detail: detail, RequestID: r.name()}
}

// malformed returns the error for a reply that the client does not understand.
func malformed(r *request, err error) *Error {
	r.possiblyExecuted = true
	return &Error{Op: r.Op.String(), Kind: errMalformed, Outcome: r.outcome(), Detail: err.Error(), RequestID: r.name()}
}

// isFallbacksOnly reports whether a request has had its quorum, and has failed because no owner was in it.
func isFallbacksOnly(f *dynamov1.Failure) bool {
	return f.Reason == dynamov1.Reason_REASON_QUORUM && f.Required > 0 && f.Replicas >= f.Required
}

// failed returns the error for a failure that a node reported.
func failed(r *request, f *dynamov1.Failure) *Error {
	e := &Error{Op: r.Op.String(), Kind: kindOf(f.Reason), Outcome: r.outcome(), Detail: f.Message, RequestID: r.name()}
	if errors.Is(e, errMalformed) {
		e.Detail = fmt.Sprintf("the node reported the unknown reason %d: %s", f.Reason, f.Message)
	}
	switch {
	case f.Reason == dynamov1.Reason_REASON_CONDITION_FAILED:
		e.Cause = &ConditionError{Version: f.Version}
	case r.Op.IsGuarded(): // their requests count no replicas
	case f.Reason == dynamov1.Reason_REASON_QUORUM || f.Reason == dynamov1.Reason_REASON_TIMEOUT:
		e.Cause = &QuorumError{Acknowledged: int(f.Replicas), Required: int(f.Required), Outcome: e.Outcome, FallbacksOnly: isFallbacksOnly(f)}
	}
	if r.breakerOpen {
		e.Cause = errors.Join(e.Cause, ErrBreakerOpen)
	}
	calls.ReportQuorum(&r.Request, f.Replicas, f.Fallbacks, f.Required)
	return e
}

// kindOf returns the kind of error for the reason of a failure. A reason and its code have
// the same name.
func kindOf(r dynamov1.Reason) error {
	code := contract.CodeNamed(strings.ToLower(strings.TrimPrefix(r.String(), "REASON_")))
	return cmp.Or(code.Info().Err, errMalformed)
}
