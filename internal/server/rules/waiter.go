package rules

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// maxWaitReads limits the gets that waiting reads execute at a time. One write can wake all waiters, whose gets would
// otherwise fill the queue of its shard.
const maxWaitReads = 256

// WaitingClient describes a client that wants to watch or wait.
type WaitingClient struct {
	// Watches is true for a watch, and false for a read that waits.
	Watches bool
	// Conn is a comparable value that stands for the client's connection. It is nil for the program that embeds the node.
	Conn any
	// MostOnConn limits the waiters with the same Conn. 0 means no such limit.
	MostOnConn int
	// Check returns a *Refused if the client has lost its right to read. nil means that it needs none.
	Check func(context.Context) error
	// Encoding is the format in which a watch gets its rows from Waiter.Encoded. With nil they stay in the Batch.
	Encoding Encoding
}

// WaiterStats has the figures of a node's watches and waiting reads.
type WaiterStats struct {
	Watches, Reads int    // at present
	Bytes          int64  // of the answers that they share at present
	Refused        uint64 // because of a limit, since the start
	Resets         uint64 // of watches that had a cursor, since the start
}

// waiters has the slots of waiting clients and their parts of the budget. Other requests use none of them, and waiters use no others.
type waiters struct {
	mostConns int
	turns     *semaphore.Weighted // see maxWaitReads
	own       *Memory             // of requests and answers that are not shared
	answers   *sharedAnswers
	copies    *Memory // of shared answers, in the buffers of connections
	resets    atomic.Uint64

	mu    sync.Mutex  // guards the fields below
	conns map[any]int // number of waiters, above 0
	stats WaiterStats // without Bytes and Resets
}

// newWaiters returns the waiters of a node with a limit of client connections. They leave a tenth of these to other clients,
// because the node closes only idle connections for new ones.
func newWaiters(connections int, budget *Budget) *waiters {
	return &waiters{
		mostConns: max(1, connections*9/10), turns: semaphore.NewWeighted(maxWaitReads),
		own: budget.NewMemory(MaxHeldBytes), answers: newSharedAnswers(budget), copies: budget.NewMemory(maxCopiedBytes), conns: map[any]int{},
	}
}

// check returns why there is no slot for a client, or nil. The caller holds w.mu.
func (w *waiters) check(c *WaitingClient) error {
	onConn := w.conns[c.Conn]
	needsConn := c.Conn != nil && onConn == 0
	var why string
	switch {
	case w.stats.Watches+w.stats.Reads >= MaxWatchers:
		why = fmt.Sprintf("the node has reached its limit of %d watches and waiting reads; use another node", MaxWatchers)
	case needsConn && len(w.conns) >= w.mostConns:
		why = fmt.Sprintf("watches and waiting reads have reached their limit of %d connections; "+
			"use another node, or raise max-connections and the open file limit", w.mostConns)
	case c.MostOnConn > 0 && onConn >= c.MostOnConn:
		why = fmt.Sprintf("the connection has reached its limit of %d calls that watch or wait; use another connection, or the method Stream", c.MostOnConn)
	default:
		return nil
	}
	return &Refused{Code: contract.CodeOverloaded, Message: why}
}

// count adds 1 or -1 to the counts for a client. The caller holds w.mu.
func (w *waiters) count(c *WaitingClient, change int) {
	if c.Watches {
		w.stats.Watches += change
	} else {
		w.stats.Reads += change
	}
	if c.Conn == nil {
		return
	}
	w.conns[c.Conn] += change
	if w.conns[c.Conn] == 0 {
		delete(w.conns, c.Conn)
	}
}

// Stats returns the figures of the waiters.
func (w *Watches) Stats() WaiterStats {
	w.waiters.mu.Lock()
	defer w.waiters.mu.Unlock()
	s := w.waiters.stats
	s.Bytes, s.Resets = w.waiters.answers.memory.Held(), w.waiters.resets.Load()
	return s
}

// Waiter is a watch or a waiting read that has a slot. Only one goroutine at a time may use it.
type Waiter struct {
	*Watches
	client    WaitingClient
	dismissed <-chan struct{} // see Watches.Dismiss
	held      int64           // bytes of waiters.own
	answer    *sharedAnswer   // the latest one; nil if that is not shared
}

// Admit gives a client a slot, or returns a *Refused. The caller must close the waiter once, after it has sent the last answer.
func (w *Watches) Admit(c WaitingClient) (*Waiter, error) {
	w.waiters.mu.Lock()
	defer w.waiters.mu.Unlock()
	if err := w.waiters.check(&c); err != nil {
		w.waiters.stats.Refused++
		return nil, err
	}
	w.waiters.count(&c, 1)
	return &Waiter{Watches: w, client: c, dismissed: w.groups.choose()}, nil
}

// Close releases the slot and the memory.
func (w *Waiter) Close() {
	w.dropAnswer()
	w.waiters.own.Release(w.held)
	w.waiters.mu.Lock()
	defer w.waiters.mu.Unlock()
	w.waiters.count(&w.client, -1)
}

// Reserve reserves n bytes until Close, and reports whether there were enough.
func (w *Waiter) Reserve(n int64) bool {
	if !w.waiters.own.Grow(0, w.held, n) {
		return false
	}
	w.held += n
	return true
}

// checkAccess returns a *Refused if the client has lost its right. It must follow the read, so that the client gets nothing
// that was written after the loss.
func (w *Waiter) checkAccess(ctx context.Context) error {
	if w.client.Check == nil {
		return nil
	}
	return w.client.Check(ctx)
}

// Next returns the next batch of a watch, and releases the previous one. If the code of the result is not CodeOK, there is
// none. It returns a *Refused if the query is not valid, or if the client has lost its right.
func (w *Waiter) Next(ctx context.Context, l Limits, q WatchQuery) (*Batch, clientop.Result, error) {
	w.dropAnswer()
	credit := credit{of: w.waiters.answers.memory}
	defer credit.release()
	for {
		b, r, err := w.nextBatch(ctx, l, q)
		if err == nil {
			err = w.checkAccess(ctx)
		}
		if err != nil || b == nil {
			return nil, r, err
		}
		if b, ok := w.shareRows(b, &credit); ok {
			if b.Reset && q.Cursor != "" {
				w.waiters.resets.Add(1)
			}
			return b, clientop.Result{Code: r.Code}, nil // r would keep this waiter's copy of the rows in memory
		}
		if !credit.await(ctx) {
			return nil, clientop.NotExecuted(contract.CodeOverloaded), nil
		}
		q.Wait = false
	}
}

// Await executes a get of an ordinary or a guarded key with do, and again whenever the key may have changed. It returns the
// first result that has changed or has failed, or else the latest one when the time is over. It returns a *Refused if the client
// has lost its right.
func (w *Waiter) Await(ctx context.Context, q *clientop.Request, wait Wait, do func(*clientop.Request) clientop.Result) (clientop.Result, error) {
	credit := credit{of: w.waiters.answers.memory}
	defer credit.release()
	for {
		r, err := w.awaitChange(ctx, q, wait, do)
		if err != nil || w.shareValues(q.Key, &r, &credit) {
			return r, err
		}
		if !credit.await(ctx) {
			return clientop.NotExecuted(contract.CodeOverloaded), nil
		}
		wait.For = 0
	}
}
