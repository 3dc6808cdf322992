package grouped

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
)

const (
	// flushBytes is how much data is buffered before it gets a transaction, if no
	// commit waits.
	flushBytes = 1 << 20
	// groupBytes is the size of a full group. A transaction keeps its pages in memory
	// until it ends, and all its commits wait for the whole transaction. A larger batch
	// becomes a group of its own.
	groupBytes = 8 << 20
	// writeBytes is the memory that a write needs in addition to its key and value: the
	// slice headers in the batch and in the overlay.
	writeBytes = 120
)

// Engine implements storage.Engine.
type Engine struct {
	name    string // of the library, for errors and the log
	o       storage.Options
	library Library
	calls   storage.CallTracker
	failure storage.Failure
	commits atomic.Uint64
	close   func() error

	mu           sync.Mutex // guards the fields below
	overlay      overlay
	flusher      *groupcommit.Flusher[group]
	lastGroup    uint64 // number of the newest group
	applyTimes   histogram.Histogram
	transactions uint64 // completed transactions
}

var _ storage.Engine = (*Engine)(nil)

// New returns an engine that uses l. The engine closes l. Of the options, it uses
// Logger, which is required, OnFailure and Buckets.
func New(name string, l Library, o storage.Options) *Engine {
	o.Logger = o.Logger.With("engine", name)
	e := &Engine{
		name:       name,
		o:          o,
		library:    l,
		overlay:    newOverlay(),
		applyTimes: histogram.New(o.Buckets),
	}
	e.flusher = e.newFlusher()
	e.close = sync.OnceValue(e.shutDown)
	go e.flusher.Run()
	return e
}

// Fail stops the engine because of an error that the caller found. It returns the first
// failure of the engine.
func (e *Engine) Fail(err error) error {
	if err = fmt.Errorf("%s: %w", e.name, err); e.failure.Set(storage.AsFailure(err)) {
		e.o.ReportFailure(err)
	}
	return e.failure.Err()
}

// Get implements kvstore.Store.
func (e *Engine) Get(key []byte) ([]byte, error) {
	if err := e.calls.BeginRead(e.failure.Err); err != nil {
		return nil, err
	}
	defer e.calls.End()
	e.mu.Lock()
	i, ok := e.overlay.tree.Get(write{key: key})
	e.mu.Unlock()
	if ok {
		if i.removed {
			return nil, kvstore.ErrNotFound
		}
		return i.value, nil
	}
	value, found, err := e.library.Get(key)
	switch {
	case err != nil:
		return nil, e.Fail(err)
	case !found:
		return nil, kvstore.ErrNotFound
	}
	return value, nil
}

// pair is a result of a scan.
type pair struct{ key, value []byte }

// Scan implements kvstore.Store.
func (e *Engine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if err := e.calls.BeginRead(e.failure.Err); err != nil {
		return nil, err
	}
	defer e.calls.End()
	if to != nil && bytes.Compare(from, to) >= 0 {
		return nil, nil
	}
	var found []pair
	budget := storage.NewBudget(limit)
	if err := e.stream(from, to, func(key, value []byte) bool {
		if budget.Spent() {
			next = key
			return false
		}
		budget.Take(key, value)
		found = append(found, pair{key, value})
		return true
	}); err != nil {
		return nil, e.Fail(err)
	}
	for i, p := range found {
		if !f(p.key, p.value) && i+1 < len(found) {
			return found[i+1].key, nil
		}
	}
	return next, nil
}

// Stream implements storage.Streamer.
func (e *Engine) Stream(from, to []byte, f func(key, value []byte) bool) error {
	if err := e.calls.BeginRead(e.failure.Err); err != nil {
		return err
	}
	defer e.calls.End()
	if err := e.stream(from, to, f); err != nil {
		return e.Fail(err)
	}
	return nil
}

func (e *Engine) stream(from, to []byte, f func(key, value []byte) bool) error {
	e.mu.Lock()
	over := e.overlay.copy()
	snapshot, err := e.library.Snapshot()
	e.mu.Unlock()
	if err != nil {
		return err
	}
	defer snapshot.Close()
	return over.merge(snapshot, from, to, f)
}

// Commit implements storage.Engine.
func (e *Engine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	if err := e.calls.Begin(); err != nil {
		done(err)
		return
	}
	defer e.calls.End()
	e.commits.Add(1)
	if completed, err := e.submit(append([]kvstore.Write(nil), batch...), d, done); completed {
		done(err)
	}
}

// submit adds a batch to the overlay and the queue. If completed is true, the caller
// must call done with err. Otherwise the flusher calls done.
func (e *Engine) submit(batch []kvstore.Write, d kvstore.Durability, done func(error)) (completed bool, err error) {
	size := sizeOf(batch)
	e.mu.Lock()
	defer e.mu.Unlock()
	if err = e.flusher.WaitForSpace(size, nil); err == nil && len(batch) > 0 {
		g := &e.flusher.Add(size).Content
		g.batches = append(g.batches, batch)
		e.overlay.apply(batch, g.number)
	}
	return !e.flusher.Complete(d, err, done), err
}

func sizeOf(batch []kvstore.Write) int {
	size := 0
	for _, w := range batch {
		size += len(w.Key) + len(w.Value) + writeBytes
	}
	return size
}

// Stats implements storage.Engine.
func (e *Engine) Stats() storage.Stats {
	if err := e.calls.Begin(); err != nil {
		return storage.Stats{}
	}
	defer e.calls.End()
	stats := e.library.Stats()
	e.mu.Lock()
	defer e.mu.Unlock()
	stats.MemoryBytes += int64(e.flusher.Buffered())
	stats.Commits = e.commits.Load()
	stats.Fsyncs, stats.FsyncTimes = e.transactions, e.applyTimes
	stats.Stalls, stats.Stalled = e.flusher.Stalls().Count, e.flusher.Stalls().Spent
	return stats
}

// Close implements storage.Engine.
func (e *Engine) Close() error { return e.close() }

func (e *Engine) shutDown() error {
	e.calls.Close()
	e.flusher.Close()
	if err := e.library.Close(); err != nil {
		return e.Fail(err)
	}
	return e.failure.Err()
}
