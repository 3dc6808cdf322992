package client

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
)

// request is one request. Only its attempts change after the first one has begun.
type request struct {
	calls.Request
	key         []byte   // Key as bytes, in memory that is reused
	context     []byte   // Context, encoded; empty if there is none. A write replaces it, and the result of a read covers it
	earlier     []byte   // Earlier, encoded; empty if there is none
	names       [][]byte // Names as bytes
	update      *dynamov1.UpdateRequest
	updateBytes int   // of update
	once        bool  // the write must not be executed twice: it adds to a number, or is for a guarded key
	via         *node // gets the first attempt, unless it is nil
	onlyVia     bool  // no other node gets one
	deadline    time.Time
	trace       string // W3C traceparent; empty if there is none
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
	late             int               // doublings of an attempt's time, after nodes have refused attempts that they could not begin in time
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

	series     retry.Series // of a write that isInSeries; its times count from Client.created
	waitsQuiet bool         // the next attempt waits until next, because a node may still begin the previous one
	superseded *attempt     // has succeeded after a later attempt was sent; nil if there is none
}

// newRequest returns a request for the pool.
func newRequest() *request {
	r := &request{answers: make(chan *attempt, maxOpen), timer: time.NewTimer(time.Hour)}
	r.timer.Stop()
	return r
}

// attempt returns a new attempt for node n.
func (r *request) attempt(n *node) *attempt {
	a := &r.first
	if a.request != nil {
		a = new(attempt) // the first one may still be in use
	}
	a.request, a.node = r, n
	switch {
	case r.Repeat == clientop.RepeatNamed:
		a.repeat = dynamov1.RepeatKind_REPEAT_KIND_NAMED
	case r.Op.IsWrite() && (r.possiblyExecuted || r.unanswered > 0):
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
	number    uint8         // in the request's series; 0 if it is in none
	beginBy   time.Time     // after which the node must not begin a write, because the client asks the next one
	sent      time.Time     // zero if it was not sent
	timeout   time.Duration // that the node has got
	throttled bool          // the throttle refused it, and it was not sent
	reply     *dynamov1.Reply
	err       error // set instead of reply if the connection failed
}

// check returns an error if the request is invalid in a way that needs no node to detect.
func (r *request) check() *Error {
	if r.Collection != nil {
		return r.checkRow()
	}
	if r.Op.IsList() && len(r.key) > id.MaxKeyBytes {
		return invalid("the prefix has %d bytes; keys have at most %d", len(r.key), id.MaxKeyBytes)
	}
	if r.Op.IsList() {
		return nil
	}
	return r.checkSizes()
}

// checkRow returns an error if no node would accept the collection or the sort key.
func (r *request) checkRow() *Error {
	switch err := checkRowPart(contract.CollectionName, *r.Collection); {
	case err != nil:
		return err
	case !r.Op.HasPages():
		return cmp.Or(checkRowPart(contract.SortKey, r.key), r.checkSizes())
	case r.keyBytes() > maxRowsRequest:
		return &Error{Kind: ErrTooLarge, Detail: fmt.Sprintf("a bound, the prefix or the cursor is too long; sort keys have at most %d bytes", id.MaxSortKeyBytes)}
	}
	return nil
}

func checkRowPart[T string | []byte](what string, part T) *Error {
	switch err := contract.CheckRowPart(what, len(part), 1); {
	case err == nil:
		return nil
	case len(part) == 0:
		return invalid("%v", err)
	default:
		return &Error{Kind: ErrTooLarge, Detail: err.Error()}
	}
}

// maxRowsRequest is more bytes than any valid request for a range or a watch has.
const maxRowsRequest = 16 << 10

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
	if hasSeen := len(r.context) > 0 && (!r.Op.IsWrite() || r.Op.Base() == clientop.OpUpdate); hasSeen {
		most = maxSeenMargin
	}
	return min(most, left/10)
}

// valueBytes returns the size of what a write sends.
func (r *request) valueBytes() int { return len(r.Value) + r.updateBytes }

// keyBytes returns the size of the key or prefix, with the bounds and the cursor of a page.
func (r *request) keyBytes() int { return len(r.key) + len(r.From) + len(r.To) + len(r.At) }

// size returns the approximate bytes of the request in a message.
func (r *request) size() int {
	n := r.keyBytes()
	if r.Collection != nil {
		n += len(*r.Collection)
	}
	return n + r.valueBytes() + len(r.context) + len(r.earlier) + len(r.RequestID) + len(r.trace) + 64
}
