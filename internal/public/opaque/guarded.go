package opaque

import (
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// MaxDatabase is the highest database of guarded keys, as in the node.
const MaxDatabase = 15

// ConditionKind says when a guarded key is written. The numbers are those of the gRPC API and of the node.
type ConditionKind uint8

// The kinds of conditions.
const (
	Always ConditionKind = iota
	IfMissing
	IfExists
	IfVersion
)

// Condition is the condition of a write of a guarded key.
type Condition struct {
	Kind    ConditionKind
	Version uint64 // of IfVersion; above 0
}

// GuardedOptions is what the options for guarded keys have set.
type GuardedOptions struct {
	Database   uint8 // 0: the default
	If         Condition
	KeepExpiry bool
}

// GuardedOp is the operation of a GuardedRequest.
type GuardedOp uint8

// The operations.
const (
	GuardedGet GuardedOp = iota
	GuardedPut
	GuardedDelete
	// These two are for keys of any type. They fail with ErrKeyNotFound if the key does not exist.
	GuardedGetExpiry
	GuardedSetExpiry
)

// GuardedRequest is a request for a guarded key, whose options fit its operation.
type GuardedRequest struct {
	Op        GuardedOp
	Database  uint8 // 0: the default
	If        Condition
	Value     []byte // the caller's memory
	Lifetime  contract.Lifetime
	Timeout   time.Duration // 0: the default
	RequestID string
	Wait      *Wait // of a get; may be nil
	// Losses is how often the caller has lost with this change. With Present it wants the value if it loses again.
	Losses  uint32
	Present bool
	// Hedged lets a client send a write with IfVersion to several nodes. One copy at most takes effect, but the caller may get
	// the lost condition of another copy, with the outcome Unknown.
	Hedged bool
}

// GuardedResult is what a guarded key has. After a successful write it has only the version.
type GuardedResult struct {
	Version uint64 // 0: the key does not exist
	Data    []byte // the caller may change it
	Expires int64  // in Unix nanoseconds; 0: never
	// Left is the time until then. GuardedGetExpiry returns only these two.
	Left time.Duration
}

// GuardedKey reads and writes a guarded key. The node and the client each implement it.
type GuardedKey interface {
	// Do executes a request. A read of a key that does not exist is a success. After an error the result means nothing, except
	// that a lost condition with GuardedRequest.Present may return what the key has.
	Do(ctx context.Context, q *GuardedRequest) (*GuardedResult, error)
	// Closed returns a channel that is closed when the node has stopped or the client is closed.
	Closed() <-chan struct{}
}

// Guarded is the content of a store.Guarded.
type Guarded[Option any] struct {
	Key     GuardedKey
	Options []Option // of each request
}

// CheckGuarded returns the error of an invalid option, or of one that fits no request for guarded keys.
func (o *Options[_, _, _]) CheckGuarded() error {
	switch {
	case o.Err != nil:
		return o.Err
	case o.R != 0 || o.W != 0 || o.Quorum != QuorumDefault || o.Blocking || o.Report != nil:
		return errors.New("WithR, WithW, Strict, Sloppy, LocalQuorum, EachQuorum, BlockingRepair and ReportQuorum " +
			"do not apply to guarded keys; a majority of the owners decides each request")
	case o.Overwrite || o.Latest || o.Seen != nil || o.Settle != nil:
		return errors.New("the options Overwrite, Latest, WithSeen and Settle do not apply to guarded keys, which have no siblings")
	case o.Wait != nil:
		return errors.New("WaitWhile does not apply to guarded keys; use Guarded.Wait")
	case o.Named:
		return errors.New("WithIdempotencyKey does not apply to guarded keys; if the outcome of a write is unknown, read the key")
	}
	return o.Lifetime.Check()
}

// CheckGuardedList is CheckGuarded for a list of guarded keys.
func (o *Options[_, _, _]) CheckGuardedList() error {
	if o.If.Kind != Always || o.KeepExpiry || o.Lifetime != (contract.Lifetime{}) {
		return errors.New("conditions, WithTTL, WithExpires and KeepExpiry are only allowed for writes")
	}
	return o.CheckGuarded()
}
