package badger

import (
	"errors"
	"fmt"
	"time"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// collector collects garbage of the value log, and then removes old tombstones. It owns
// the goroutine that does both.
type collector struct {
	library    *library
	admit      storage.Background
	lowOnSpace func() bool // may be nil
	stop       chan struct{}
	exited     chan struct{}
	entries    int64 // entries that the last sweep has counted; 0 before the first one
}

// newCollector starts a collector.
func newCollector(l *library, o Options) *collector {
	c := &collector{library: l, admit: o.Background, lowOnSpace: o.LowOnSpace, stop: make(chan struct{}), exited: make(chan struct{})}
	go c.run(o.Collect)
	return c
}

// close ends the collector. A file that is being rewritten is finished first.
func (c *collector) close() {
	close(c.stop)
	<-c.exited
}

func (c *collector) run(ticks <-chan time.Time) {
	defer close(c.exited)
	if ticks == nil {
		ticker := time.NewTicker(gcInterval)
		defer ticker.Stop()
		ticks = ticker.C
	}
	var spaceChecks <-chan time.Time
	if c.lowOnSpace != nil {
		ticker := time.NewTicker(storage.SpaceCheckInterval)
		defer ticker.Stop()
		spaceChecks = ticker.C
	}
	for {
		select {
		case <-c.stop:
			return
		case <-ticks:
			c.finish(errors.Join(c.collect(), c.sweep()))
		case <-spaceChecks:
			if c.mustReclaim() {
				c.finish(c.reclaim())
			}
		}
	}
}

// finish ends a piece of background work. An error stops the engine.
func (c *collector) finish(err error) {
	if err != nil {
		c.library.log.Errorf("%v", err)
	}
	c.admit.Done()
}

// collect rewrites files of the value log, one at a time, until none has enough garbage
// or the disk is too full. badger decides during the call whether there is such a file.
// So the cost of a rewrite is admitted after it, before the next one.
func (c *collector) collect() error {
	for cost := 0; c.admit.Step(cost, c.stop); cost = rewriteBytes {
		l := c.library
		if err := checkSpace(l.disk, l.dir, rewriteBytes); err != nil {
			l.log.Warningf("garbage collection has to wait: %v", err)
			return nil
		}
		err := l.db.RunValueLogGC(gcRatio)
		if errors.Is(err, badger.ErrNoRewrite) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("garbage collection failed: %w", err)
		}
	}
	return nil
}
