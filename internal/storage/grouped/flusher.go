package grouped

import (
	"runtime"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// group is a list of batches for one transaction.
type group struct {
	number      uint64
	batches     [][]core.Write
	bytes       int  // size of its batches
	spaceWanted bool // a commit waits for the space that the group occupies
	flushing    bool // the flusher applies the group; no more batches are added
	done        []completion
}

// completion is a committed batch whose done function the flusher must call.
type completion struct {
	err  error // set if the batch has already failed
	done func(error)
}

// urgent reports whether the flusher must apply the group without waiting for more
// batches.
func (g *group) urgent() bool { return g.spaceWanted || len(g.done) > 0 || g.bytes >= flushBytes }

// openGroup returns the group that gets a batch of this size. It creates one if the
// last group is full.
func (e *Engine) openGroup(size int) *group {
	if n := len(e.queue); n > 0 {
		g := e.queue[n-1]
		if !g.flushing && (size == 0 || g.bytes == 0 || g.bytes+size <= groupBytes) {
			return g
		}
	}
	e.lastGroup++
	g := &group{number: e.lastGroup}
	e.queue = append(e.queue, g)
	return g
}

// runFlusher applies groups until the engine closes.
func (e *Engine) runFlusher() {
	defer close(e.flushed)
	for {
		g := e.nextGroup()
		if g == nil {
			return
		}
		began := time.Now()
		if len(g.batches) > 0 && e.failure.Err() == nil {
			if err := e.library.Apply(g.batches); err != nil {
				_ = e.Fail(err) // completeGroup reads the failure
			}
		}
		e.completeGroup(g, time.Since(began))
	}
}

// nextGroup waits for the next group. It returns nil if the engine closes and the queue
// is empty. It yields the processor once, so that concurrent commits can join the
// group.
func (e *Engine) nextGroup() *group {
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.queue) == 0 || len(e.queue) == 1 && !e.queue[0].urgent() && !e.closing {
		if e.closing {
			return nil
		}
		e.work.Wait()
	}
	e.mu.Unlock()
	runtime.Gosched()
	e.mu.Lock()
	g := e.queue[0]
	g.flushing = true
	return g
}

// completeGroup removes an applied group from the queue and calls its done functions.
// After a failure the batches stay in the overlay, because committed batches must stay
// visible.
func (e *Engine) completeGroup(g *group, took time.Duration) {
	failure := e.failure.Err()
	e.mu.Lock()
	e.queue[0] = nil
	e.queue = e.queue[1:]
	e.buffered -= g.bytes
	if failure == nil && len(g.batches) > 0 {
		e.overlay.removeGroup(g)
		e.transactions++
		e.applyTimes.Observe(took)
	}
	e.spaceFreed.Broadcast()
	e.mu.Unlock()
	for _, c := range g.done {
		if failure != nil {
			c.err = failure
		}
		c.done(c.err)
		e.pendingCompletions.Add(-1)
	}
}
