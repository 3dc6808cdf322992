package client

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/store"
)

// The kinds of errors of requests, for errors.Is. Package [store] describes them in full.
var (
	ErrKeyNotFound     = store.ErrKeyNotFound     // the key does not exist or is deleted
	ErrQuorum          = store.ErrQuorum          // too few replicas can be reached
	ErrTimeout         = store.ErrTimeout         // too few replicas answered in time
	ErrOverloaded      = store.ErrOverloaded      // there are too many requests; this one was not executed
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
	ErrUnauthenticated = store.ErrUnauthenticated // Config.User, Config.Secret or the certificate is missing or wrong
	ErrForbidden       = store.ErrForbidden       // the user lacks a right for the key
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

// The kinds of errors of the client itself.
var (
	// ErrInvalidConfig means that the configuration has faults. The error lists all of them.
	ErrInvalidConfig = contract.ErrInvalidConfig
	// ErrOtherCluster means that the client reaches no node of its cluster, and that another cluster answers at one of their
	// addresses. If the cluster was rebuilt, create a new client.
	ErrOtherCluster = errors.New("another cluster has the address")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("client closed")
)
