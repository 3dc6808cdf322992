package contract

import "errors"

// The kinds of errors. Package store and the root package describe them.
var (
	ErrKeyNotFound     = errors.New("key not found")
	ErrQuorum          = errors.New("quorum not met")
	ErrTimeout         = errors.New("timeout")
	ErrOverloaded      = errors.New("overloaded")
	ErrNotReady        = errors.New("node not ready")
	ErrStopped         = errors.New("node stopped")
	ErrAlreadyStarted  = errors.New("node already started")
	ErrJoinRefused     = errors.New("join refused")
	ErrChangeRefused   = errors.New("change refused")
	ErrInvalidConfig   = errors.New("invalid configuration")
	ErrInvalidRequest  = errors.New("invalid request")
	ErrInvalidContext  = errors.New("invalid context")
	ErrTooLarge        = errors.New("too large")
	ErrTooManySiblings = errors.New("too many siblings")
	ErrClockTooLong    = errors.New("clock too long")
	ErrStorageFull     = errors.New("storage full")
	ErrUnsupported     = errors.New("not supported by all nodes")
	ErrStale           = errors.New("stale")
	ErrUnauthenticated = errors.New("unauthenticated")
	ErrForbidden       = errors.New("forbidden")
	ErrWrongType       = errors.New("wrong type")
	ErrNotNumber       = errors.New("not a number")
	ErrConditionFailed = errors.New("condition failed")
	ErrNoMajority      = errors.New("no majority")
)

// Code says how a request ended. Its Info says how the APIs report it. make docs copies the comments
// of the codes into docs/errors.md.
type Code uint8

// The codes of executed requests. Nodes send these numbers to each other, so a new code
// comes last, and peer.proto has it too.
const (
	_ Code = iota
	CodeOK
	// CodeNotFound means that the key was never written, is deleted, or its value has expired. A later write can
	// use the context of the result.
	CodeNotFound
	// CodeQuorum means that too few replicas can be reached. Retry, if the outcome allows it.
	CodeQuorum
	// CodeTimeout means that the time limit has passed. Retry, if the outcome allows it.
	CodeTimeout
	// CodeOverloaded means that the node has reached a limit on requests, on memory for their bodies, or on writes that it
	// keeps for unreachable nodes (hints). Nothing was done. Retry with exponential backoff.
	CodeOverloaded
	// CodeTooManySiblings means that the key would have more than 100 siblings. Each put without a context
	// adds one. Overwrite the key, or read it and write the merged value with the context of the read.
	CodeTooManySiblings
	// CodeSetTooLarge means that the siblings of the key would have more than 32 MiB together, or a set or map
	// more than 10,000 members or fields. Merge the siblings, or remove members or fields.
	CodeSetTooLarge
	// CodeClockTooLong means that the vector clock of the key has 1,000 entries, which is too long for another
	// sibling. Read the key, and write the merged value with the context of the read. In a counter, set or map, an entry does not
	// count while a total, member or field that was written with it exists. The nodes remove the other entries in the background,
	// and their status shows what delays the removal.
	CodeClockTooLong
	// CodeNotReady means that the node does not know yet which nodes store the key, its disk hangs, or its datacentre is leaving. A request
	// that depends on a TTL also gets this code if it has waited in vain for the node to compare its clock with its peers.
	// So does a write without a deadline that may have waited while the node stalled.
	// Nothing was written. Ask another node.
	CodeNotReady
	// CodeStopped means that the node is stopping. Ask another node.
	CodeStopped
	// CodeRefused means that a cluster change is not possible, or the node cannot join that cluster.
	// The message says why.
	CodeRefused
	// CodeStorageFull means that too few nodes have space for the write. Reads and deletes still work. Retry
	// when there is space.
	CodeStorageFull
	// CodeWrongClock means that the node's clock is more than 10 s off, so the key would expire at the wrong
	// time. Nothing was written. Ask another node.
	CodeWrongClock
	// CodeUnsupported means that a member may run a release that does not support the operation. Nothing was
	// written. Upgrade all nodes, and start or remove those that are down.
	CodeUnsupported
	// CodeStale means that no reachable node has a write that the client has already seen. Retry the
	// read, or accept an older state by reading without a session, WithSeen or Dynamo-Seen.
	CodeStale
	// CodeWrongType means that the key is a value, a set or a map, and the request is for another type.
	// Nothing was written.
	CodeWrongType
	// CodeNotNumber means that the value is not a 64-bit integer, or would not be one after the change.
	// Nothing was written.
	CodeNotNumber
	// CodeConditionFailed means that a guarded key was not written, because it exists, is missing or has another
	// version. The answer has its current version.
	CodeConditionFailed
	// CodeNoMajority means that the node reaches at most half of the owners of a guarded key. If the outcome
	// allows a retry, ask another node, which may be on the larger side of a network partition.
	CodeNoMajority

	// Codes is the largest of these codes plus one.
	Codes = iota
)

// The codes of requests that are refused before their execution. They exist only in the
// APIs for clients.
const (
	// CodeInvalidRequest means that the key, a parameter, a header or their combination is invalid, or the
	// body arrived too slowly.
	CodeInvalidRequest = Code(Codes) + iota
	// CodeInvalidContext means that the context is malformed or belongs to another key.
	CodeInvalidContext
	// CodeTooLarge means that the value is too large; over HTTP the node then closes the connection. In Go and
	// gRPC it also means that the key is too long.
	CodeTooLarge
	// CodeUnauthenticated means that the nodes have users, and the client's name, secret or certificate is
	// missing or wrong.
	CodeUnauthenticated
	// CodeForbidden means that the user lacks a right, which the message names. A browser also gets this code
	// if the origin of its page is not allowed.
	CodeForbidden
)

// CodeInfo says how the APIs for clients report a code.
type CodeInfo struct {
	// Name is the code in the HTTP API, in metrics, in traces and in benchmark reports. The
	// gRPC API has it in upper case, as a dynamov1.Reason.
	Name       string
	Err        error // in the Go APIs; nil for a success
	HTTPStatus int
	// RetryAfter means that the same request may succeed soon. The HTTP response then has
	// the header Retry-After.
	RetryAfter bool
	GRPCStatus uint32 // a codes.Code of gRPC
	// Message is for people. rules.Explain replaces {replicas} and {outcome}.
	Message string
}

// The status codes of gRPC. Its package for them imports net, which the laboratory must not carry into the browser.
const (
	grpcInvalidArgument    = 3
	grpcDeadlineExceeded   = 4
	grpcNotFound           = 5
	grpcPermissionDenied   = 7
	grpcResourceExhausted  = 8
	grpcFailedPrecondition = 9
	grpcUnimplemented      = 12
	grpcInternal           = 13
	grpcUnavailable        = 14
	grpcUnauthenticated    = 16
)

// replaceSiblings is the advice for a put that would add too many or too large siblings.
const replaceSiblings = "to replace them, put with overwrite (HTTP: ?overwrite, Go: Overwrite()), " +
	"or read the key and write the merged value with the context of the read"

var infos = [...]CodeInfo{ //nolint:gochecknoglobals // a table that is never written
	0: {
		Name: "unknown", HTTPStatus: 500, GRPCStatus: grpcInternal,
		Message: "unexpected result unknown",
	},
	CodeOK: {Name: "ok", HTTPStatus: 200},
	CodeNotFound: {
		Name: "not_found", Err: ErrKeyNotFound, HTTPStatus: 404, GRPCStatus: grpcNotFound,
		Message: "the key is not found",
	},
	CodeQuorum: {
		Name: "quorum", Err: ErrQuorum, HTTPStatus: 503, GRPCStatus: grpcUnavailable,
		Message: "{replicas}, and no more can be reached{outcome}",
	},
	CodeTimeout: {
		Name: "timeout", Err: ErrTimeout, HTTPStatus: 504, GRPCStatus: grpcDeadlineExceeded,
		Message: "{replicas} in time{outcome}",
	},
	CodeOverloaded: {
		Name: "overloaded", Err: ErrOverloaded, HTTPStatus: 503, RetryAfter: true, GRPCStatus: grpcResourceExhausted,
		Message: "the node is overloaded; retry with exponential backoff",
	},
	CodeTooManySiblings: {
		Name: "too_many_siblings", Err: ErrTooManySiblings, HTTPStatus: 409, GRPCStatus: grpcFailedPrecondition,
		Message: "the key has too many siblings, because each put without a context adds one; " + replaceSiblings,
	},
	CodeSetTooLarge: {
		Name: "set_too_large", Err: ErrTooManySiblings, HTTPStatus: 409, GRPCStatus: grpcFailedPrecondition,
		Message: "the siblings of the key are too large in total, and each put without a context adds one; " + replaceSiblings,
	},
	CodeClockTooLong: {
		Name: "clock_too_long", Err: ErrClockTooLong, HTTPStatus: 409, GRPCStatus: grpcFailedPrecondition,
		Message: "the clock of the key is too long for another sibling; read the key, and write the merged value with the context of the read",
	},
	CodeNotReady: {
		Name: "not_ready", Err: ErrNotReady, HTTPStatus: 503, RetryAfter: true, GRPCStatus: grpcUnavailable,
		Message: "the node is not ready: it has no layout yet, has not compared its clock for a key with a TTL, or its datacentre is leaving; /health says what it waits for",
	},
	CodeStopped: {
		Name: "stopped", Err: ErrStopped, HTTPStatus: 503, RetryAfter: true, GRPCStatus: grpcUnavailable,
		Message: "the node is stopping",
	},
	CodeRefused: {
		Name: "refused", Err: ErrJoinRefused, HTTPStatus: 500, GRPCStatus: grpcInternal,
		Message: "unexpected result refused", // only Join and changes of the cluster have this code, and a text of their own
	},
	CodeStorageFull: {
		Name: "storage_full", Err: ErrStorageFull, HTTPStatus: 507, GRPCStatus: grpcResourceExhausted,
		Message: "too few nodes have space for this write{outcome}; reads and deletes still work",
	},
	CodeWrongClock: {
		Name: "wrong_clock", Err: ErrNotReady, HTTPStatus: 503, RetryAfter: true, GRPCStatus: grpcUnavailable,
		Message: "the clock of this node is wrong, so the key would expire at the wrong time; use another node, or set the clock",
	},
	CodeUnsupported: {
		Name: "unsupported", Err: ErrUnsupported, HTTPStatus: 501, GRPCStatus: grpcUnimplemented,
		Message: "some members may run a release that does not support this operation; upgrade all nodes, and start or remove those that are down",
	},
	CodeStale: {
		Name: "stale", Err: ErrStale, HTTPStatus: 503, RetryAfter: true, GRPCStatus: grpcUnavailable,
		Message: "the reachable nodes lack a write that this client has seen; retry, or read without what it has seen",
	},
	CodeWrongType: {
		Name: "wrong_type", Err: ErrWrongType, HTTPStatus: 409, GRPCStatus: grpcFailedPrecondition,
		Message: "the key has the wrong type for this operation: it is a value, a set or a map",
	},
	CodeNotNumber: {
		Name: "not_a_number", Err: ErrNotNumber, HTTPStatus: 409, GRPCStatus: grpcFailedPrecondition,
		Message: "the value is not a 64-bit integer, or the result would not be one",
	},
	CodeConditionFailed: {
		Name: "condition_failed", Err: ErrConditionFailed, HTTPStatus: 412, GRPCStatus: grpcFailedPrecondition,
		Message: "the condition does not hold for the guarded key; nothing was written",
	},
	CodeNoMajority: {
		Name: "no_majority", Err: ErrNoMajority, HTTPStatus: 503, RetryAfter: true, GRPCStatus: grpcUnavailable,
		Message: "a guarded key needs more than half of its owners, and this node reaches too few of them{outcome}",
	},
	// The error of a refused request has its own message.
	CodeInvalidRequest:  {Name: "invalid_request", Err: ErrInvalidRequest, HTTPStatus: 400, GRPCStatus: grpcInvalidArgument},
	CodeInvalidContext:  {Name: "invalid_context", Err: ErrInvalidContext, HTTPStatus: 400, GRPCStatus: grpcInvalidArgument},
	CodeTooLarge:        {Name: "too_large", Err: ErrTooLarge, HTTPStatus: 413, GRPCStatus: grpcInvalidArgument},
	CodeUnauthenticated: {Name: "unauthenticated", Err: ErrUnauthenticated, HTTPStatus: 401, GRPCStatus: grpcUnauthenticated},
	CodeForbidden:       {Name: "forbidden", Err: ErrForbidden, HTTPStatus: 403, GRPCStatus: grpcPermissionDenied},
}

// Info returns how the APIs report c. A code that does not exist has the name unknown.
func (c Code) Info() CodeInfo {
	if int(c) >= len(infos) {
		c = 0
	}
	return infos[c]
}

// String returns the name of c.
func (c Code) String() string { return c.Info().Name }

// CodeOf returns the first code whose Err is in the chain of err, or zero if there is none.
func CodeOf(err error) Code {
	return find(func(i *CodeInfo) bool { return errors.Is(err, i.Err) })
}

// CodeNamed returns the code with this name, or zero if there is none.
func CodeNamed(name string) Code {
	return find(func(i *CodeInfo) bool { return i.Name == name })
}

func find(match func(*CodeInfo) bool) Code {
	for c := range infos {
		if match(&infos[c]) {
			return Code(c)
		}
	}
	return 0
}
