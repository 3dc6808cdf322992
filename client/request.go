package client

import (
	"fmt"
	"sync/atomic"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/kv"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// op is the operation of a request.
type op uint8

const (
	opGet op = iota
	opPut
	opDelete
	opList
	opFields // reads a counter, set or map
	opUpdate // changes one
)

// String returns the name of the operation for error messages.
func (o op) String() string {
	return [...]string{"get", "put", "delete", "list", "get", "update"}[o]
}

// writes reports whether the operation can change a key, so that its failure has an outcome.
func (o op) writes() bool { return o == opPut || o == opDelete || o == opUpdate }

// answeredBy reports whether the reply is one to this operation.
func (o op) answeredBy(r *dynamov1.Reply) bool {
	switch o {
	case opGet:
		return r.GetGot() != nil
	case opList:
		return r.GetKeys() != nil
	case opFields:
		return r.GetFields() != nil
	case opUpdate:
		return r.GetUpdated() != nil
	case opPut, opDelete:
	}
	return r.GetWritten() != nil
}

// request is one request. Only its attempts change after the first one has begun.
type request struct {
	op          op
	key         []byte // or the prefix of a list
	value       []byte
	lifetime    kv.Lifetime // of the value
	context     []byte      // encoded; empty if there is none. A write replaces it, and the result of a read covers it
	seen        *Context    // see WithSeen; newRequest adds it to context
	cursor      *string     // see WithCursor; for lists only
	page        string      // the cursor of this page of a list
	names       [][]byte    // that the reply to opFields must have; none: all
	update      *dynamov1.UpdateRequest
	updateBytes int  // of update
	counts      bool // the update adds to a number, so it must not be executed twice
	overwrite   bool
	r, w        uint32
	quorum      dynamov1.QuorumKind
	blocking    bool
	writeID     version.WriteID
	named       bool          // writeID is that of WithIdempotencyKey, so the caller may have used it before
	timeout     time.Duration // 0 means the default; see Client.timeout
	deadline    time.Time
	requestID   string     // for the nodes' logs and traces; if empty, the node chooses one
	trace       string     // W3C traceparent; empty if there is none
	report      *QuorumMet // see ReportQuorum
	settle      Resolver   // see Settle; for updates only
	err         error      // the first invalid option

	attempts
}

// attempts is the state of the attempts of a request. Only the goroutine of the caller changes it. Links
// read abandoned, and send to answers.
type attempts struct {
	answers          chan *attempt // capacity maxOpen, so that a sender never blocks
	timer            *time.Timer
	first            attempt     // memory for the first attempt; most requests need only one
	abandoned        atomic.Bool // the caller has returned, so queued attempts must not be sent
	unanswered       int         // number of attempts without an answer
	latest           *attempt    // the one that was sent last; nil once it has its answer
	late             int         // attempts that a node has refused because their time to begin was over
	tried            []*node     // in order, since the latest pause
	next             time.Time   // when handleTimer runs if there is no answer
	pausing          bool        // the request waits until next, and no attempt is open
	pauses           int         // number of pauses so far
	timedOut         bool        // the latest attempt has timed out
	askedAnother     bool        // another coordinator was asked because a quorum was not met
	possiblyExecuted bool        // a node may have executed the write
	stale            bool        // a node misses a write that the context covers
	last             error       // why the latest attempt failed
	failureID        string      // the request ID in the latest failure from a node
}

// newRequest returns a request for the pool.
func newRequest() *request {
	r := &request{attempts: attempts{answers: make(chan *attempt, maxOpen), timer: time.NewTimer(time.Hour)}}
	r.timer.Stop()
	return r
}

// apply applies options to the request, and returns it.
func (r *request) apply(options []Option) *request {
	for _, option := range options {
		option(r)
	}
	return r
}

// reportQuorum stores the quorum of the request if the caller has asked for it.
func (r *request) reportQuorum(replicas, fallbacks, required uint32) {
	if r.report == nil {
		return
	}
	*r.report = QuorumMet{Replicas: int(replicas), Required: int(required)}
	if r.op.writes() {
		r.report.Hinted = int(fallbacks)
	} else {
		r.report.Fallbacks = int(fallbacks)
	}
}

// attempt returns a new attempt for node n.
func (r *request) attempt(n *node) *attempt {
	a := &r.first
	if a.request != nil {
		a = new(attempt) // the first one may still be in use
	}
	a.request, a.node = r, n
	switch {
	case r.named:
		a.repeat = dynamov1.RepeatKind_REPEAT_KIND_NAMED
	case r.op.writes() && (r.possiblyExecuted || r.unanswered > 0):
		a.repeat = dynamov1.RepeatKind_REPEAT_KIND_UNANSWERED
	}
	return a
}

// attempt is one request sent to one node. Its link answers it exactly once.
type attempt struct {
	request   *request
	node      *node
	repeat    dynamov1.RepeatKind
	beginBy   time.Time     // after which the node must not begin a write, because the client asks the next one
	sent      time.Time     // zero if it was not sent
	timeout   time.Duration // that the node has got
	throttled bool          // the throttle refused it, and it was not sent
	reply     *dynamov1.Reply
	err       error // set instead of reply if the connection failed
}

// reject records an invalid option. Only the first one is kept.
func (r *request) reject(err error) {
	if r.err == nil {
		r.err = err
	}
}

// check returns an error if the request is invalid in a way that needs no node to detect.
func (r *request) check() *Error {
	switch {
	case r.err != nil:
		return invalid("%v", r.err)
	case r.settle != nil:
		return invalid("Settle is only allowed for Update")
	case !r.op.writes() && r.overwrite:
		return invalid("Overwrite is only allowed for writes")
	case r.op != opPut && r.lifetime != kv.Lifetime{}:
		return invalid("WithTTL and WithExpires are only allowed for puts")
	case r.lifetime.Check() != nil:
		return invalid("%v", r.lifetime.Check())
	case (r.op == opFields || r.op == opUpdate) && (r.blocking || r.seen != nil):
		return invalid("BlockingRepair and WithSeen are only allowed for reads of values, and not for counters, sets and maps")
	case r.op != opList && r.cursor != nil:
		return invalid("WithCursor is only allowed for Keys")
	case r.op != opGet && r.seen != nil:
		return invalid("WithSeen is only allowed for reads of a single key")
	case r.op == opList:
		return r.checkList()
	case r.op != opGet && r.blocking:
		return invalid("BlockingRepair is only allowed for reads; W replicas have stored a write when it returns")
	case len(r.key) == 0:
		return invalid("the key is empty; it must have 1 to %d bytes", id.MaxKeyBytes)
	case len(r.key) > id.MaxKeyBytes:
		return &Error{Kind: ErrTooLarge, Detail: fmt.Sprintf("the key has %d bytes; it must have 1 to %d", len(r.key), id.MaxKeyBytes)}
	case r.valueBytes() > id.MaxValueBytes:
		return &Error{Kind: ErrTooLarge, Detail: fmt.Sprintf("the value has %d bytes; the limit is %d", r.valueBytes(), id.MaxValueBytes)}
	}
	return nil
}

// checkList returns an error if a list has options that do not fit.
func (r *request) checkList() *Error {
	switch {
	case len(r.key) > id.MaxKeyBytes:
		return invalid("the prefix has %d bytes; keys have at most %d", len(r.key), id.MaxKeyBytes)
	case r.blocking:
		return invalid("BlockingRepair is only allowed for reads of a single key")
	case r.report != nil:
		return invalid("ReportQuorum is not allowed for Keys, which needs many quorums")
	}
	return nil
}

func invalid(format string, args ...any) *Error {
	return &Error{Kind: ErrInvalidRequest, Detail: fmt.Sprintf(format, args...)}
}

// margin returns the time for the node's answer to arrive, if this much is left of the request's time.
func (r *request) margin(left time.Duration) time.Duration {
	most := maxMargin
	if r.op == opGet && len(r.context) > 0 {
		most = maxSeenMargin
	}
	return min(most, left/10)
}

// valueBytes returns the size of what a write sends.
func (r *request) valueBytes() int { return len(r.value) + r.updateBytes }

// size returns the approximate bytes of the request in a message.
func (r *request) size() int {
	return len(r.key) + len(r.page) + r.valueBytes() + len(r.context) + len(r.requestID) + len(r.trace) + 64
}
