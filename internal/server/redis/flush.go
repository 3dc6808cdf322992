package redis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/auditlog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxFlushDeletes limits the deletes that one FLUSHDB runs at the same time, so that other clients get their turns.
	maxFlushDeletes = 64

	// FLUSHDB tries each request flushTries times, because it takes long enough to meet the failure of a node.
	flushTries = 4
	flushPause = 250 * time.Millisecond

	// flushSpaceWait is how long FLUSHDB waits for disk space. It is longer than the tombstones of guarded keys stay.
	flushSpaceWait = 5 * time.Minute
	// flushIdlePause is the shortest pause after a pass in which all deletes have lacked space.
	flushIdlePause = 2 * time.Second
)

// These errors end a flush of database 1, which Redis clients share with locks and with the other interfaces.
var (
	errOtherValues = errors.New("FLUSHDB has deleted what Redis clients have written, but database 1 still has values from other interfaces, " +
		"from a restore or import, or from release 0.10 or older; delete these with DEL, or keep the cache in a database from 2 to 15")
	errWritersUnknown = errors.New("FLUSHDB is not supported in database 1 until the members have agreed on the message format of this release; " +
		"finish the upgrade, or keep the cache in a database from 2 to 15")
)

// flushDB replies when all keys are deleted, also with ASYNC: in Redis no later command sees them. It goes on if the client disconnects.
func flushDB(c *call, args [][]byte) {
	switch {
	case len(args) > 2, len(args) == 2 && !syntax.Is(args[1], "sync") && !syntax.Is(args[1], "async"):
		c.fail(syntax.ErrSyntax)
	case !c.allows(c.session.server.needs.write.In(c.database), ""):
	case c.sharesDatabase() && c.session.server.Runner.Agreed() < core.FormatFromRedis:
		// No value records its writer yet, and nodes of the older release do not know the condition of the deletes.
		c.unsupported(refusal.Flush, refusal.Loud+" "+errWritersUnknown.Error())
	default:
		c.inBackground(c.awaitFlush)
	}
}

// sharesDatabase reports whether the call's database is the one that locks and the other interfaces use by default.
func (c *call) sharesDatabase() bool { return c.database == kvstore.DefaultDatabase }

// awaitFlush waits for a flush that begins after the call.
func (c *call) awaitFlush() {
	logger, from := c.session.server.Logger, c.observed.sender
	auditlog.Record(logger, from, auditlog.Flush, "database", c.database.Number())
	queue := &c.session.server.flushes[c.database]
	backend := c.newObservedBackend()
	err := queue.share(func() error { return c.flush(context.WithoutCancel(c.session.ctx), backend) })
	switch {
	case err == nil:
		auditlog.RecordEnd(logger, from, auditlog.Flush, auditlog.Done, "", "database", c.database.Number())
	case errors.Is(err, errOtherValues):
		auditlog.RecordEnd(logger, from, auditlog.Flush, auditlog.Done, err.Error(), "database", c.database.Number())
		c.countRefusal(c.command.Name, refusal.Flush) // frameworks ignore the reply, so the operator must hear of it
		c.fail(refusal.Loud + " " + err.Error())
	default:
		auditlog.RecordEnd(logger, from, auditlog.Flush, auditlog.Unknown, err.Error(), "database", c.database.Number())
		c.failWith(contract.CodeTimeout, false, fmt.Sprintf("ERR FLUSHDB has not deleted all keys (%v); send it again", err))
	}
	if copies := queue.copies.Load(); copies > 0 {
		c.session.wroteGuarded(&clientop.Result{Acknowledged: int(copies)})
	}
}

// flushQueue runs one flush of a database at a time. Clients repeat FLUSHDB when it takes longer than their timeout, and
// concurrent flushes would each delete all keys.
type flushQueue struct {
	copies atomic.Int64 // that the latest delete has, for WAIT

	mu      sync.Mutex
	running *sharedFlush // nil: none
	next    *sharedFlush // it waits for running; nil: none
}

// sharedFlush is one flush of a database.
type sharedFlush struct {
	done chan struct{}
	err  error // is set before done is closed
}

// share waits for the running flush, and then calls flush once for all callers that have waited.
func (q *flushQueue) share(flush func() error) error {
	f, previous, isNew := q.join()
	if !isNew {
		<-f.done
		return f.err
	}
	if previous != nil {
		<-previous.done
	}
	f.err = flush()

	q.mu.Lock()
	q.running = q.next
	q.next = nil
	q.mu.Unlock()
	close(f.done)
	return f.err
}

// join returns the flush that serves a call. If it is new, the caller must run it after previous, which may be nil.
func (q *flushQueue) join() (f, previous *sharedFlush, isNew bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.running == nil:
		q.running = &sharedFlush{done: make(chan struct{})}
		return q.running, nil, true
	case q.next == nil:
		// The call cannot share the running flush, which may have passed the place of a key that was written since.
		q.next = &sharedFlush{done: make(chan struct{})}
		return q.next, q.running, true
	}
	return q.next, nil, false
}

// flush deletes the keys of the call's database. It takes several passes if the disks are full.
func (c *call) flush(ctx context.Context, backend rules.Backend) error {
	progressed := time.Now()
	for {
		began := time.Now()
		var pass flushPass
		switch err := c.flushOnce(ctx, backend, &pass); {
		case err != nil:
			return err
		case pass.lacksSpace.Load():
		case pass.hasKept.Load():
			return errOtherValues
		default:
			return nil
		}
		// The tombstones of small values have used up the reserve of a full disk. Their removal frees more than they took.
		pause := flushPause
		if pass.hasDeleted.Load() {
			progressed = time.Now()
		} else {
			pause = max(flushIdlePause, time.Since(began))
		}
		if time.Since(progressed) > flushSpaceWait {
			return contract.CodeStorageFull.Info().Err
		}
		if err := c.pauseFlush(pause); err != nil {
			return err
		}
	}
}

// flushPass is the result of one pass over the keys.
type flushPass struct{ hasDeleted, hasKept, lacksSpace atomic.Bool }

// flushOnce deletes the keys page by page. It skips those that lack the space for a tombstone, because later ones may free some.
func (c *call) flushOnce(ctx context.Context, backend rules.Backend, pass *flushPass) error {
	q := rules.KeysQuery{Database: c.database, Timeout: rules.KeysTimeout, ForDelete: true, OnlyFromRedis: c.sharesDatabase()}
	for {
		var page rules.KeysPage
		listed, err := c.retryForFlush(pass, func() (r clientop.Result, err error) {
			page, r, err = rules.ListKeys(ctx, backend, q)
			return r, err
		})
		if page.LeftOut {
			pass.hasKept.Store(true)
		}
		if listed {
			err = c.deleteAll(ctx, backend, page.Keys, pass)
		}
		if err != nil || !listed || page.Cursor == "" {
			return err
		}
		q.Cursor = page.Cursor
	}
}

// deleteAll deletes keys whatever their versions are. Otherwise a concurrent EXPIRE would save the old content of its key.
func (c *call) deleteAll(ctx context.Context, backend rules.Backend, keys [][]byte, pass *flushPass) error {
	deletes, failed := errgroup.WithContext(ctx)
	deletes.SetLimit(maxFlushDeletes)
	for _, key := range keys {
		if failed.Err() != nil {
			break
		}
		deletes.Go(func() error {
			deleted, err := c.retryForFlush(pass, func() (clientop.Result, error) { return c.deleteGuarded(ctx, backend, key, pass), nil })
			if deleted {
				pass.hasDeleted.Store(true)
			}
			return err
		})
	}
	return deletes.Wait()
}

func (c *call) deleteGuarded(ctx context.Context, backend rules.Backend, key []byte, pass *flushPass) clientop.Result {
	s := c.session.server
	q := &clientop.Request{Op: clientop.OpGuardedWrite, Key: kvstore.NewKey(key), Guarded: &clientop.Guarded{Database: c.database}}
	q.Connection, q.ArrivedAfter = c.connection(), c.arrivedAfter
	q.Background = true
	if c.sharesDatabase() {
		q.Guarded.Write.If = clientop.IfFromRedis // another interface may have written the key since the list
	}
	r := backend.Do(ctx, q, s.Limits.DefaultTimeout(q))
	if r.Code == contract.CodeOK {
		s.flushes[c.database].copies.Store(int64(max(1, r.Acknowledged)))
	}
	if r.Code == contract.CodeConditionFailed {
		// A Redis client may have written the key since the condition has failed. Its value came after the flush.
		if r.Guarded.Exists() && !r.Guarded.FromRedis {
			pass.hasKept.Store(true)
		}
		r.Code = contract.CodeOK
	}
	return r
}

// retryForFlush repeats a request until it succeeds, lacks space, the node stops or the tries are used up. It notes a lack of space in
// the pass, and does not return that as an error.
func (c *call) retryForFlush(pass *flushPass, request func() (clientop.Result, error)) (succeeded bool, err error) {
	for try := 1; ; try++ {
		r, err := request()
		switch {
		case err != nil || r.Code == contract.CodeOK:
			return err == nil, err
		case r.Code == contract.CodeStorageFull:
			// Each full owner promises only a few deletes a second. In a flood of them, no majority would promise the same one.
			pass.lacksSpace.Store(true)
			return false, c.pauseFlush(flushPause)
		case try == flushTries || r.Code == contract.CodeStopped:
			return false, r.Code.Info().Err
		}
		if err := c.pauseFlush(flushPause); err != nil {
			return false, err
		}
	}
}

// pauseFlush waits for some time, or fails when the node stops.
func (c *call) pauseFlush(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-c.session.server.stopped:
		return contract.CodeStopped.Info().Err
	}
}
