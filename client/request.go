package client

import (
	"fmt"
	"sync/atomic"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
)

// op is the operation of a request.
type op uint8

const (
	opGet op = iota
	opPut
	opDelete
	opList
	opCollections
	opFields // reads a counter, set or map
	opUpdate // changes one
	opGetExpiry
	opSetExpiry
	opRange
	opWatch
	opGuardedGet
	opGuardedPut
	opGuardedDelete
	opGuardedList
	opGuardedGetExpiry
	opGuardedSetExpiry
)

// String returns the name of the operation for error messages.
func (o op) String() string {
	return [...]string{
		opGet: "get", opPut: "put", opDelete: "delete", opList: "list", opFields: "get", opUpdate: "update", opGetExpiry: "get", opSetExpiry: "update",
		opGuardedGet: "guarded_get", opGuardedPut: "guarded_write", opGuardedDelete: "guarded_write", opGuardedList: "guarded_list",
		opGuardedGetExpiry: "guarded_get", opGuardedSetExpiry: "guarded_write", opRange: "range", opWatch: "watch", opCollections: "list",
	}[o]
}

// writes reports whether the operation can change a key, so that its failure has an outcome.
func (o op) writes() bool {
	return o == opPut || o == opDelete || o == opUpdate || o == opSetExpiry ||
		o == opGuardedPut || o == opGuardedDelete || o == opGuardedSetExpiry
}

// lists reports whether the operation returns a page of keys.
func (o op) lists() bool { return o == opList || o == opCollections || o == opGuardedList }

// isGuarded reports whether the operation is about guarded keys.
func (o op) isGuarded() bool { return o >= opGuardedGet }

// answeredBy reports whether the reply is one to this operation.
func (o op) answeredBy(r *dynamov1.Reply) bool {
	switch o {
	case opGet:
		return r.GetGot() != nil
	case opList, opCollections, opGuardedList:
		return r.GetKeys() != nil
	case opRange:
		return r.GetRange() != nil || r.GetCounted() != nil
	case opWatch:
		return r.GetWatch() != nil
	case opFields:
		return r.GetFields() != nil
	case opUpdate:
		return r.GetUpdated() != nil
	case opGuardedGet:
		return r.GetGuardedGot() != nil
	case opGuardedPut, opGuardedDelete:
		return r.GetGuardedWritten() != nil
	case opGetExpiry, opSetExpiry, opGuardedGetExpiry, opGuardedSetExpiry:
		return r.GetExpiry() != nil
	case opPut, opDelete:
	}
	return r.GetWritten() != nil
}

// request is one request. Only its attempts change after the first one has begun.
type request struct {
	op          op
	key         []byte // or the prefix of a list
	value       []byte
	context     []byte   // encoded, with Seen; empty if there is none. A write replaces it, and the result of a read covers it
	page        string   // the cursor of this page of a list
	values      bool     // the page has the contents of its keys
	names       [][]byte // that the reply to opFields must have; none: all
	update      *dynamov1.UpdateRequest
	rows        *dynamov1.Request   // has the operation of opRange and opWatch
	updateBytes int                 // of update
	condition   *dynamov1.Condition // of the write of a guarded key
	once        bool                // the write must not be executed twice: it adds to a number, or is for a guarded key
	hedged      bool                // the write of a guarded key goes to the next node after hedgeAfter
	via         *node               // gets the first attempt, unless it is nil
	onlyVia     bool                // no other node gets one
	deadline    time.Time
	trace       string // W3C traceparent; empty if there is none

	wrap.Options
	attempts
}

// attempts is the state of the attempts of a request. Only the goroutine of the caller changes it. Links
// read abandoned, and send to answers.
type attempts struct {
	answers          chan *attempt // capacity maxOpen, so that a sender never blocks
	timer            *time.Timer
	first            attempt           // memory for the first attempt; most requests need only one
	abandoned        atomic.Bool       // the caller has returned, so queued attempts must not be sent
	unanswered       int               // number of attempts without an answer
	latest           *attempt          // the one that was sent last; nil once it has its answer
	waiting          []*attempt        // those of a waiter that were queued
	late             int               // attempts that a node has refused because their time to begin was over
	tried            []*node           // in order, since the latest pause
	next             time.Time         // when handleTimer runs if there is no answer
	pausing          bool              // the request waits until next, and no attempt is open
	pauses           int               // number of pauses so far
	timedOut         bool              // the latest attempt has timed out
	askedAnother     bool              // another coordinator was asked because a quorum was not met
	possiblyExecuted bool              // a node may have executed the write
	stale            bool              // a node misses a write that the context covers
	breakerOpen      bool              // the latest failure from a node has named an open breaker
	last             error             // why the latest attempt failed
	noMajority       *dynamov1.Failure // the latest one with this reason; nil if there was none
	choosy           bool              // set during pick: skip the nodes that guarded requests avoid
	failureID        string            // the request ID in the latest failure from a node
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
		option(&r.Options)
	}
	return r
}

// quorum returns the kind of quorum as the messages have it.
func (r *request) quorum() dynamov1.QuorumKind {
	switch r.Quorum {
	case opaque.QuorumStrict:
		return dynamov1.QuorumKind_QUORUM_KIND_STRICT
	case opaque.QuorumSloppy:
		return dynamov1.QuorumKind_QUORUM_KIND_SLOPPY
	case opaque.QuorumLocal:
		return dynamov1.QuorumKind_QUORUM_KIND_LOCAL
	case opaque.QuorumEach:
		return dynamov1.QuorumKind_QUORUM_KIND_EACH
	default:
		return dynamov1.QuorumKind_QUORUM_KIND_UNSPECIFIED
	}
}

// reportQuorum stores the quorum of the request if the caller has asked for it.
func (r *request) reportQuorum(replicas, fallbacks, required uint32) {
	if r.Report == nil {
		return
	}
	*r.Report = QuorumMet{Replicas: int(replicas), Required: int(required)}
	if r.op.writes() {
		r.Report.Hinted = int(fallbacks)
	} else {
		r.Report.Fallbacks = int(fallbacks)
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
	case r.Named:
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
	id        uint64 // in its link, whose mutex guards it; 0 before it is sent
	repeat    dynamov1.RepeatKind
	beginBy   time.Time     // after which the node must not begin a write, because the client asks the next one
	sent      time.Time     // zero if it was not sent
	timeout   time.Duration // that the node has got
	throttled bool          // the throttle refused it, and it was not sent
	reply     *dynamov1.Reply
	err       error // set instead of reply if the connection failed
}

// check returns an error if the request is invalid in a way that needs no node to detect.
func (r *request) check() *Error {
	if err := r.checkOptions(); err != nil {
		return invalid("%v", err)
	}
	if r.Collection != nil {
		return r.checkRow()
	}
	if r.op.lists() && len(r.key) > id.MaxKeyBytes {
		return invalid("the prefix has %d bytes; keys have at most %d", len(r.key), id.MaxKeyBytes)
	}
	if r.op.lists() {
		return nil
	}
	return r.checkSizes()
}

// checkOptions returns an error if an option does not fit the operation.
func (r *request) checkOptions() error {
	switch r.op {
	case opGet:
		return r.Check(opaque.Get)
	case opFields, opGetExpiry:
		return r.Check(opaque.Read)
	case opPut, opUpdate:
		return r.Check(opaque.Write)
	case opSetExpiry:
		return r.Check(opaque.SetExpiry)
	case opDelete:
		return r.Check(opaque.Delete)
	case opList, opCollections:
		if r.values {
			return r.Check(opaque.ListValues)
		}
		return r.Check(opaque.List)
	case opRange, opWatch:
		return r.Check(opaque.ListValues)
	case opGuardedList:
		return r.CheckGuardedList()
	case opGuardedGet, opGuardedPut, opGuardedDelete, opGuardedGetExpiry, opGuardedSetExpiry: // package store has checked them
	}
	return nil
}

// checkSizes returns an error if no node would accept the key or the value.
func (r *request) checkSizes() *Error {
	switch {
	case len(r.key) == 0:
		return invalid("the key is empty; it must have 1 to %d bytes", id.MaxKeyBytes)
	case len(r.key) > id.MaxKeyBytes:
		return &Error{Kind: ErrTooLarge, Detail: fmt.Sprintf("the key has %d bytes; it must have 1 to %d", len(r.key), id.MaxKeyBytes)}
	case r.valueBytes() > id.MaxValueBytes:
		return &Error{Kind: ErrTooLarge, Detail: fmt.Sprintf("the value has %d bytes; the limit is %d", r.valueBytes(), id.MaxValueBytes)}
	}
	return nil
}

func invalid(format string, args ...any) *Error {
	return &Error{Kind: ErrInvalidRequest, Detail: fmt.Sprintf(format, args...)}
}

// margin returns the time for the node's answer to arrive, if this much is left of the request's time.
func (r *request) margin(left time.Duration) time.Duration {
	most := maxMargin
	if hasSeen := len(r.context) > 0 && (!r.op.writes() || r.op == opUpdate); hasSeen {
		most = maxSeenMargin
	}
	return min(most, left/10)
}

// valueBytes returns the size of what a write sends.
func (r *request) valueBytes() int { return len(r.value) + r.updateBytes }

// size returns the approximate bytes of the request in a message.
func (r *request) size() int {
	n := r.rows.SizeVT()
	if r.Collection != nil {
		n += len(*r.Collection)
	}
	return n + len(r.key) + len(r.page) + r.valueBytes() + len(r.context) + len(r.RequestID) + len(r.trace) + 64
}
