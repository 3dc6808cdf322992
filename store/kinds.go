package store

import "github.com/dynamo-kv/dynamo/internal/model/contract"

// The kinds of errors of requests, for errors.Is.
var (
	// ErrKeyNotFound means that the key does not exist or is deleted. The result that comes with it has a context for
	// a later write.
	ErrKeyNotFound = contract.ErrKeyNotFound
	// ErrQuorum means that too few replicas can be reached. *QuorumError says how many.
	ErrQuorum = contract.ErrQuorum
	// ErrTimeout means that the time limit passed before enough replicas answered, or before a client could reach a
	// node.
	ErrTimeout = contract.ErrTimeout
	// ErrOverloaded means that the nodes or the client have too many requests. The request was not executed.
	ErrOverloaded = contract.ErrOverloaded
	// ErrNotReady means that an embedded node is not started or has no layout yet, or that its clock is too wrong for
	// a write with WithTTL or WithExpires. A client asks another node instead.
	ErrNotReady = contract.ErrNotReady
	// ErrStopped means that the node is stopped. If the storage of an embedded node has failed, the error wraps that
	// failure too.
	ErrStopped = contract.ErrStopped
	// ErrInvalidRequest means that a key, an option or a combination of options is not allowed. The request was not
	// executed.
	ErrInvalidRequest = contract.ErrInvalidRequest
	// ErrInvalidContext means that a context belongs to another key, or that a token is malformed.
	ErrInvalidContext = contract.ErrInvalidContext
	// ErrTooLarge means that the value is larger than the setting max-value-bytes of the nodes, or that the key has more
	// than 2048 bytes.
	ErrTooLarge = contract.ErrTooLarge
	// ErrTooManySiblings means that the key has 100 siblings, or 32 MiB of them. Each put with a nil context adds one.
	// Put with Overwrite, or read the key and write the merged value with the context of the read.
	//
	// For a set or a map it means that it would have more than 10,000 members or fields, or more than 32 MiB.
	ErrTooManySiblings = contract.ErrTooManySiblings
	// ErrClockTooLong means that the key's clock is too long for another sibling. Read the key, and write the merged
	// value with the context of the read.
	ErrClockTooLong = contract.ErrClockTooLong
	// ErrStorageFull means that too few nodes have space for a write. Reads and deletes still work.
	ErrStorageFull = contract.ErrStorageFull
	// ErrUnsupported means that some nodes may run a release that does not know the operation. Upgrade all nodes.
	// Nodes that are down count too.
	ErrUnsupported = contract.ErrUnsupported
	// ErrStale means that the nodes that can be reached miss a write that the caller has seen, according to WithSeen or
	// to a Session. Retry the read later, or read without the Session or WithSeen.
	ErrStale = contract.ErrStale
	// ErrWrongType means that the key has another type than the operation: it is a value, a set or a map.
	ErrWrongType = contract.ErrWrongType
	// ErrNotNumber means that a value to which a Counter or a Map should add is not an integer of 64 bits, or that the
	// result would not be one.
	ErrNotNumber = contract.ErrNotNumber
	// ErrConditionFailed means that a guarded key was not written, because the condition of the write does not hold.
	// *ConditionError has the present version of the key.
	ErrConditionFailed = contract.ErrConditionFailed
	// ErrNoMajority means that at most half of the owners of a guarded key can be reached.
	ErrNoMajority = contract.ErrNoMajority
	// ErrUnauthenticated means that the nodes have users, and that the client is none of them: its name, secret or
	// certificate is missing or wrong.
	ErrUnauthenticated = contract.ErrUnauthenticated
	// ErrForbidden means that the user of a client lacks a right for the key. The error names it.
	ErrForbidden = contract.ErrForbidden
)
