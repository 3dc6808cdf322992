package runtime

import (
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

const (
	// A disk hangs if a call of the engine lasts for hangChecks checks. That is far longer than a sync of a busy disk, and
	// than clients wait. Counting checks instead of time leaves out the time in which the process was paused.
	hangChecks        = 15
	diskCheckInterval = time.Second

	// waitsForDisk is telemetry.ClusterStatus.WaitsFor while the disk hangs.
	waitsForDisk = "its disk, which hangs"
)

// watchedEngine is an Engine that knows whether its disk hangs. All calls of the runtime go through it, so it works for
// each engine, also for those that map their files into memory.
type watchedEngine struct {
	engine         Engine
	reads, commits runningCalls
	hangs          atomic.Bool
	fsyncs         uint64 // of the engine at the latest check that has asked for them

	stats        atomic.Pointer[storage.Stats] // the latest ones
	readingStats lock
}

func newWatchedEngine(e Engine) *watchedEngine {
	w := &watchedEngine{engine: e, readingStats: newLock()}
	w.stats.Store(new(storage.Stats))
	return w
}

// Get implements kvstore.Store.
func (w *watchedEngine) Get(key []byte) ([]byte, error) {
	defer w.reads.end(w.reads.begin())
	return w.engine.Get(key)
}

// GetEach implements kvstore.EachGetter. Each key counts as a read of its own.
func (w *watchedEngine) GetEach(keys [][]byte, f func(i int, value []byte, err error) bool) {
	group := w.reads.begin()
	kvstore.GetEach(w.engine, keys, func(i int, value []byte, err error) bool {
		group = w.reads.renew(group)
		return f(i, value, err)
	})
	w.reads.end(group)
}

// Scan implements kvstore.Store. Each pair counts as a read of its own.
func (w *watchedEngine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	group := w.reads.begin()
	next, err := w.engine.Scan(from, to, limit, func(key, value []byte) bool {
		group = w.reads.renew(group)
		return f(key, value)
	})
	w.reads.end(group)
	return next, err
}

// Commit implements Engine. A commit runs until the engine calls done.
func (w *watchedEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	group := w.commits.begin()
	w.engine.Commit(batch, d, func(err error) {
		w.commits.end(group)
		done(err)
	})
}

// Stats implements Engine. An engine may need its disk for them, so after countWait it returns the previous ones.
func (w *watchedEngine) Stats() storage.Stats {
	limit := time.NewTimer(countWait)
	defer limit.Stop()
	select {
	case w.readingStats <- struct{}{}:
	case <-limit.C:
		return *w.stats.Load()
	}
	read := make(chan struct{})
	go func() { // closing the engine waits for this call
		defer close(read)
		defer w.readingStats.unlock()
		w.stats.Store(new(w.engine.Stats()))
	}()
	select {
	case <-read:
	case <-limit.C:
	}
	return *w.stats.Load()
}

// check reports whether reads and commits hang. Commits may wait for any time while the engine completes fsyncs, because
// it is then busy with earlier commits or with compactions. Only watchDisk calls it.
func (w *watchedEngine) check() (reads, commits bool) {
	w.reads.check()
	w.commits.check()
	if late := w.commits.age > 0 && w.commits.age < hangChecks; late {
		if fsyncs := w.Stats().Fsyncs; fsyncs != w.fsyncs {
			w.fsyncs, w.commits.age = fsyncs, 1
		}
	}
	return w.reads.age >= hangChecks, w.commits.age >= hangChecks
}

// runningCalls finds calls that do not end, without a clock or a lock for each call. New calls join the open one of two
// groups. When the closed group is empty, a check lets the groups change places.
type runningCalls struct {
	open    atomic.Uint32   // 0 or 1
	running [2]atomic.Int64 // by group
	age     int             // checks in a row that found calls in the closed group; only the checking goroutine uses it
}

func (c *runningCalls) begin() (group uint32) {
	group = c.open.Load()
	c.running[group].Add(1)
	return group
}

func (c *runningCalls) end(group uint32) { c.running[group].Add(-1) }

// renew moves a call that has made progress to the open group.
func (c *runningCalls) renew(group uint32) uint32 {
	if group == c.open.Load() {
		return group
	}
	c.end(group)
	return c.begin()
}

func (c *runningCalls) check() {
	closed := 1 - c.open.Load()
	if c.running[closed].Load() > 0 {
		c.age++
		return
	}
	c.age = 0
	c.open.Store(closed)
}

// watchDisk announces when the disk begins and ceases to hang, until the runtime stops. Only the message to the peers
// needs Control. If the disk blocks that loop too, the peers miss its heartbeats.
func (r *Runtime) watchDisk() {
	ticker := time.NewTicker(diskCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-r.stop:
			return
		case <-ticker.C:
		}
		reads, commits := r.engine.check()
		hangs := reads || commits
		if r.engine.hangs.Swap(hangs) == hangs {
			continue
		}
		r.control.do(func(now core.Now, out *core.Out) { r.machine.AnnounceDisk(now, hangs, out) })
		r.announceStatus()
		if hangs {
			r.logger.Error("the disk hangs, so this node is not serving; check the disk and the kernel log",
				"reads", reads, "writes", commits, "waited", hangChecks*diskCheckInterval)
		} else {
			r.logger.Warn("the disk answers again")
		}
	}
}

// watchFiles stops the node when its files are gone, because it would acknowledge writes that no restart finds. It does not
// share the goroutine of watchDisk, which must go on while the disk hangs.
func (r *Runtime) watchFiles(check func() error) {
	ticker := time.NewTicker(diskCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-r.stop:
			return
		case <-ticker.C:
		}
		if err := check(); err != nil {
			r.fail(err)
			return
		}
	}
}

// StorageStats returns the counters of the engine, or earlier ones if the disk blocks it.
func (r *Runtime) StorageStats() storage.Stats {
	stats := r.engine.Stats()
	stats.Reads, stats.ReadTime = r.reads.gets.Load(), time.Duration(r.reads.getTime.Load())
	return stats
}

// Sync begins to sync all earlier commits. The engine itself reports a failure.
func (r *Runtime) Sync() { r.engine.Commit(nil, kvstore.Sync, func(error) {}) }
