package rules

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// MaxWatchers limits the watchers of a node, with the reads that wait.
	MaxWatchers = 20_000
	// stepTimeout is the timeout of one read of a watch. It leaves the time to give up two owners.
	stepTimeout = 10 * time.Second
	// watchPause is the average pause after a read has failed. It is random, because many watchers fail together.
	watchPause = time.Second
	// comparePause is the pause between two pages of a comparison of replicas, for which no client waits.
	comparePause = 5 * time.Millisecond
)

// Watches runs the watches of a node's clients, and their reads that wait. It is safe for concurrent use.
type Watches struct {
	backend   Backend
	subscribe func(ring.Position) (changed <-chan struct{}, cancel func())
	waiters   *waiters
	reads     singleflight.Group // watchers with the same cursor share their next batch
	stopping  <-chan struct{}
	groups    dismissal
	// Stop ends all watches with CodeStopped. It is idempotent.
	Stop func()
}

// NewWatches returns the watches of a backend. subscribe returns a channel that its next notice for a topic closes.
// connections is the node's limit of client connections. budget may be nil.
func NewWatches(b Backend, subscribe func(ring.Position) (changed <-chan struct{}, cancel func()), connections int, budget *Budget) *Watches {
	stopping := make(chan struct{})
	return &Watches{
		backend: b, subscribe: subscribe, waiters: newWaiters(connections, budget), stopping: stopping, groups: newDismissal(),
		Stop: sync.OnceFunc(func() { close(stopping) }),
	}
}

// WatchQuery asks for the next changes of a collection.
type WatchQuery struct {
	Collection string
	Prefix     []byte // of the sort keys
	Cursor     string // of the previous batch; empty: the watch begins with a list
	Wait       bool   // for up to clientop.WatchInterval, if nothing has changed
	// R and Quorum apply to lists. With a sloppy quorum, these come from one replica.
	R      int
	Quorum clientop.Quorum
	// OnlyCurrent says that the client of a stream gets only the cursors of batches that are current.
	OnlyCurrent bool

	resumes bool // as in clientop.Watch
}

// Batch has the next states of rows. Several watchers may get the same one, so it must not be changed.
type Batch struct {
	contract.WatchState
	Rows   []Row
	Cursor string
	Bytes  int // approximate
}

// cursorScope returns what the cursors of a query are valid for.
func (q *WatchQuery) cursorScope() string {
	return strconv.Itoa(len(q.Collection)) + ":" + q.Collection + string(q.Prefix)
}

// request returns the request for one step.
func (q *WatchQuery) request(w clientop.Watch) *clientop.Request {
	return &clientop.Request{Op: clientop.OpWatch, Watch: &w, Options: clientop.Options{R: q.R, Quorum: q.Quorum}}
}

// watch checks a query, and returns its first read.
func (q *WatchQuery) watch(l Limits) (w clientop.Watch, err error) {
	w.Collection, err = l.CollectionOf(q.Collection)
	err = cmp.Or(err, checkLength("the prefix", len(q.Prefix), 0), l.Check(q.request(w)))
	if err != nil || q.Cursor == "" {
		return clientop.Watch{Collection: w.Collection, Prefix: q.Prefix, OnlyCurrent: q.OnlyCurrent}, err
	}
	body, ok := contract.DecodeCursor(q.Cursor, q.cursorScope())
	if w.Cursor, err = decodeWatchCursor(body); !ok || err != nil || !isWithin(w.Cursor, string(q.Prefix)) {
		return w, Invalidf("the cursor is damaged, or belongs to another collection or prefix; use it as it was returned")
	}
	w.Prefix, w.OnlyCurrent, w.Resumes = q.Prefix, q.OnlyCurrent, q.resumes
	return w, nil
}

// outcome is a batch, or the result of the read that has failed.
type outcome struct {
	batch  *Batch
	result clientop.Result
}

func failedWith(code contract.Code) outcome { return outcome{result: clientop.NotExecuted(code)} }

// nextBatch returns the next batch of a watch. If the code of the result is not CodeOK, there is none. A query that is not valid
// returns a *Refused.
func (w *Waiter) nextBatch(ctx context.Context, l Limits, q WatchQuery) (*Batch, clientop.Result, error) {
	watch, err := q.watch(l)
	if err != nil {
		return nil, clientop.Result{}, err
	}
	o, scope := failedWith(contract.CodeTimeout), q.cursorScope()
	if q.Cursor == "" || len(watch.Cursor.Listed) > 0 { // a list that has begun earlier may lack what this client has written
		o = w.read(ctx, watch, &q)
		return o.batch, o.result, nil
	}
	select {
	case shared := <-w.reads.DoChan(fmt.Sprintln(q.Cursor, q.Wait, q.R, q.Quorum, q.OnlyCurrent, q.resumes, scope), func() (any, error) {
		return w.read(context.WithoutCancel(ctx), watch, &q), nil
	}):
		o = shared.Val.(outcome)
	case <-w.dismissed:
		o = failedWith(contract.CodeStopped)
	case <-ctx.Done():
	}
	return o.batch, o.result, nil
}

// read reads until there is something to tell, or the time to wait is over.
func (w *Watches) read(ctx context.Context, watch clientop.Watch, q *WatchQuery) outcome {
	interval := time.NewTimer(clientop.WatchInterval)
	defer interval.Stop()
	for !w.isStopping() {
		changed, cancelPrefix := w.subscribe(watch.Collection.PrefixTopic(watch.Prefix))
		anyChanged, cancelAny := w.subscribe(watch.Collection.Position()) // for sources that do not tell prefixes apart
		cancel := func() {
			cancelPrefix()
			cancelAny()
		}
		request := q.request(watch)
		r := w.backend.Do(ctx, request, stepTimeout)
		e := r.Events
		if r.Code != contract.CodeOK || !q.Wait || watch.Idle || hasNews(e) {
			cancel()
			return outcome{batchOf(e, q.cursorScope(), request.WithCounts), r}
		}
		watch.Cursor = e.Cursor
		var nextPage <-chan time.Time
		if e.Comparing {
			nextPage = time.After(comparePause)
		}
		select {
		case <-changed:
		case <-anyChanged:
		case <-nextPage:
		case <-interval.C:
			watch.Idle = true
		case <-w.stopping:
		case <-ctx.Done():
			watch.Idle = true
		}
		cancel()
	}
	return failedWith(contract.CodeStopped)
}

// hasNews reports whether a client should get the result of a step at once.
func hasNews(e *clientop.Events) bool {
	return e.Listing || !e.Current || len(e.Items) > 0 || e.Improved
}

func (w *Watches) isStopping() bool {
	select {
	case <-w.stopping:
		return true
	default:
		return false
	}
}

// batchOf returns events as clients see them, or nil if there are none. A list has no deleted rows.
func batchOf(e *clientop.Events, scope string, withCounts bool) *Batch {
	if e == nil {
		return nil
	}
	state := contract.WatchState{
		Reset: e.Reset, Listed: e.Listing && len(e.Cursor.Listed) == 0, Progress: !e.Listing && !e.Current, Current: e.Current,
		Owners: e.Owners, CutOff: e.CutOff,
	}
	if len(e.Interim.Sources) > 0 {
		state.Interim = contract.EncodeCursor(encodeWatchCursor(e.Interim), scope)
	}
	b := &Batch{WatchState: state, Cursor: contract.EncodeCursor(encodeWatchCursor(e.Cursor), scope)}
	now := time.Now().UnixNano()
	for _, it := range e.Items {
		if c := contentOf(it.Set, false, withCounts, now); c.Type != types.None || !e.Listing {
			b.Rows, b.Bytes = append(b.Rows, Row{it.Key, c}), b.Bytes+it.Key.Len()+c.Size()
		}
	}
	return b
}

// Stream calls send with each batch of a watch, and with nil for each later read that fails. It returns when send returns false or
// ctx ends, and returns why if the first read fails or the node stops.
func (w *Waiter) Stream(ctx context.Context, l Limits, q WatchQuery, send func(*Batch, clientop.Result) bool) (clientop.Result, error) {
	q.resumes = q.OnlyCurrent
	for begun := false; ; begun = true {
		b, r, err := w.Next(ctx, l, q)
		switch {
		case err != nil, b == nil && (!begun || r.Code == contract.CodeStopped):
			return r, err
		case ctx.Err() != nil || !send(b, r):
			return clientop.Result{Code: contract.CodeOK}, nil //nolint:nilerr // the client has left
		case b != nil:
			q.Cursor, q.Wait, q.resumes = b.Cursor, b.Current, false
		default:
			q.Wait = false
			w.pause(ctx, nil, watchPause/2+rand.N(watchPause))
		}
	}
}

// pause waits for a time or a notice. It returns false if ctx has ended or the node stops.
func (w *Watches) pause(ctx context.Context, changed <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-changed:
	case <-t.C:
	case <-ctx.Done():
	case <-w.stopping:
	}
	return ctx.Err() == nil && !w.isStopping()
}
