package calls

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/request"
	"github.com/dynamo-kv/dynamo/store"
)

// Request is what a call asks for, and what a store.Option changes.
type Request = request.Request[store.Context, store.QuorumMet, store.Version]

// State is what a guarded key has, or when a key expires.
type State = request.State

// Result is the result of a request. Each operation sets only its own fields.
type Result struct {
	Values  []store.Version // of a get; none if the key does not exist
	Quorum  store.QuorumMet // of a get
	Context *store.Context  // of a get, put or delete; with Request.Remember also of a counter, set or map

	Type   types.Type // and Fields: of clientop.OpGetFields, as from types.ReadAs
	Fields []types.Field
	Number int64  // of clientop.OpUpdate
	State  *State // of a guarded key, an expiry or a clientop.Increment

	Keys    []string      // of a list without values
	Entries []store.Entry // of a list with values, a range or a watch
	Rows    int           // of clientop.OpCount
	Watch   contract.WatchState
	Next    string // the cursor after this page

	Attempts Attempts // of a write of an ordinary key, also after an error
}

// Sender executes requests. The node and the client each implement it.
type Sender interface {
	// Send executes a request that has passed Request.Check, and does not keep the pointer. The error is a *store.Error. A read
	// of a key that does not exist is a success, but a request for its expiry fails with ErrKeyNotFound. After an error the result
	// is empty, except for Attempts and as request.GuardedKey says.
	Send(ctx context.Context, q *Request) (Result, error)
	// Closed returns a channel that is closed when the node has stopped or the client is closed.
	Closed() <-chan struct{}
}

// Store has the calls of a node or a client. It is safe for concurrent use.
type Store struct {
	sender   Sender
	timeout  time.Duration // of a request without WithTimeout
	attempt  time.Duration // after which the sender sends a request or a message again
	requests sync.Pool     // of *Request
	locks    lockQueues
	receipts *receipts
}

// New returns the calls for a sender.
func New(sender Sender, timeout, attempt time.Duration) *Store {
	return &Store{
		sender: sender, timeout: timeout, attempt: attempt, requests: sync.Pool{New: func() any { return new(Request) }},
		locks: lockQueues{queues: map[lockName]*lockQueue{}}, receipts: newReceipts(),
	}
}

// newRequest returns a request, which the caller must recycle.
func (s *Store) newRequest(op clientop.Op, key string, options []store.Option) *Request {
	q := s.requests.Get().(*Request)
	for _, option := range options {
		option(q)
	}
	q.Op, q.Key, q.Context = op, key, q.Seen
	return q
}

func (s *Store) recycle(q *Request) {
	*q = Request{}
	s.requests.Put(q)
}

// send checks and executes a request.
func (s *Store) send(ctx context.Context, q *Request) (r Result, err error) {
	if err := q.Check(); err != nil {
		return Result{}, NotExecuted(q, store.ErrInvalidRequest, err.Error())
	}
	if isRetriedWrite(q) {
		r, err = s.sendWrite(ctx, q)
	} else {
		r, err = s.sendChecked(ctx, q)
	}
	if q.Remember != nil && r.Context != nil {
		q.Remember(r.Context)
	}
	return r, err
}

// sendChecked executes a request that has passed its checks.
func (s *Store) sendChecked(ctx context.Context, q *Request) (Result, error) {
	if deadline, ok := ctx.Deadline(); ok {
		return s.sendBy(ctx, deadline, q)
	}
	return s.sender.Send(ctx, q)
}

// NotExecuted returns the error of a request that has changed nothing.
func NotExecuted(q *Request, kind error, detail string) *store.Error {
	e := &store.Error{Op: q.Op.String(), Kind: kind, Detail: detail, RequestID: q.RequestID}
	if q.Op.IsWrite() {
		e.Outcome = store.NotWritten
	}
	return e
}

// ReportQuorum returns the quorum of a request with these numbers of replicas. It also stores it if the caller has asked for it.
func ReportQuorum[N int | uint32](q *Request, answered, fallbacks, required N) store.QuorumMet {
	met := store.QuorumMet{Replicas: int(answered), Fallbacks: int(fallbacks), Required: int(required)}
	if q.Op.IsWrite() {
		met.Hinted, met.Fallbacks = met.Fallbacks, 0
	}
	if q.Report != nil {
		*q.Report = met
	}
	return met
}

// applied returns what options set.
func applied(options []store.Option) *Request {
	q := new(Request)
	for _, option := range options {
		option(q)
	}
	return q
}

// timeoutOf returns the time limit of a request.
func (s *Store) timeoutOf(q *Request) time.Duration { return cmp.Or(q.Timeout, s.timeout) }

// pause waits after a number of tries that have failed. It returns false if ctx has ended.
func pause(ctx context.Context, tries int) bool {
	policy := backoff.Policy{Retries: math.MaxInt, Base: 20 * time.Millisecond, Factor: 2, Max: time.Second, Jitter: 0.2}
	d, _ := policy.Delay(tries, rand.New(rand.NewPCG(rand.Uint64(), 0)))
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
