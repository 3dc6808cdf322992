package store

import (
	"errors"
	"fmt"
)

// Outcome says whether a failed write may have been stored.
type Outcome string

// The outcomes of a failed write.
const (
	// NotWritten means that no replica has stored the write, and none will.
	NotWritten Outcome = "not_written"
	// Unknown means that a replica may have stored the write, so the value may still appear. Read the key, or retry a
	// put or delete with the same idempotency key. Do not retry an increment, because it can count twice. A write of a
	// guarded key has no idempotency key.
	Unknown Outcome = "unknown"
)

// Error is the error of a request, or of another call to a node or a client. errors.Is finds Kind and Cause.
type Error struct {
	// Op is the operation: put, get, delete, update or list; guarded_get, guarded_write or guarded_list; start, join,
	// ready, subscribe or connect; or a change of the cluster.
	Op string
	// Kind is one of the errors of this package, of package dynamo or of package client, or context.Canceled.
	Kind error
	// Outcome says whether a write may have been stored. It is empty if the request was not a write.
	Outcome Outcome
	// Detail says what has happened and what to do. It is for people, and may change between releases.
	Detail string
	// Cause is the underlying error, such as a *QuorumError. It may be nil.
	Cause error
	// RequestID is the ID of the request in the log of the node that answered. It is empty if neither the client nor the
	// node has set one.
	RequestID string
}

// Error returns the operation, the kind, the detail and the request ID.
func (e *Error) Error() string {
	kind := e.Kind
	if e.Op == "update" && errors.Is(kind, ErrTooManySiblings) {
		kind = ErrTooLarge // sets and maps have no siblings, but programs test for that kind
	}
	s := "dynamo: " + e.Op + ": " + kind.Error()
	if e.Detail != "" {
		s += ": " + e.Detail
	}
	if e.RequestID != "" {
		s += " (request " + e.RequestID + ")"
	}
	return s
}

// Unwrap returns the kind, and the cause if there is one.
func (e *Error) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Kind}
	}
	return []error{e.Kind, e.Cause}
}

// ConditionError says what a guarded key had when the condition of a write failed. errors.As finds it in errors that wrap
// ErrConditionFailed.
type ConditionError struct {
	Version uint64 // the present version of the key; 0: it does not exist
}

// Error returns the version.
func (e *ConditionError) Error() string {
	if e.Version == 0 {
		return "the key does not exist"
	}
	return fmt.Sprintf("the key has version %d", e.Version)
}

// QuorumError says how many replicas answered a failed request. errors.As finds it in most
// errors that wrap ErrQuorum or ErrTimeout.
type QuorumError struct {
	Acknowledged int     // replicas that answered or stored the write
	Required     int     // the R or W of the request
	Outcome      Outcome // empty for a read
	// FallbacksOnly is set if enough replicas answered, but no owner of the key, so that nobody could
	// tell whether the key, member or field exists. Writes are still possible.
	FallbacksOnly bool
}

// Error returns the numbers and the outcome.
func (e *QuorumError) Error() string {
	s := fmt.Sprintf("%d of %d replicas", e.Acknowledged, e.Required)
	if e.FallbacksOnly {
		s += ", but no owner"
	}
	if e.Outcome != "" {
		s += ", " + string(e.Outcome)
	}
	return s
}
