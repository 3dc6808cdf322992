package lss

import (
	"runtime"

	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// group is a list of frames that the flusher writes to one segment with one write.
type group struct {
	segment     *segment
	start       uint32 // offset of the group in the segment
	buf         []byte // the frames
	sync        bool   // a commit waits until the group is durable
	spaceWanted bool   // a commit waits for the space that the group occupies in memory
	endsSegment bool   // the group is the last one of its segment
	flushing    bool   // the flusher writes the group; no more frames are added
	done        []completion
}

// acceptsMore reports whether frames can be added to the group. The size of a group is
// limited so that buffers stay small.
func (g *group) acceptsMore() bool { return !g.flushing && !g.endsSegment && len(g.buf) < groupBytes }

// completion is a committed batch whose done function the flusher must call.
type completion struct {
	err  error // set if the batch has already failed
	done func(error)
}

// urgent reports whether the flusher must write the group without waiting for more
// frames.
func (g *group) urgent() bool {
	return g.sync || g.spaceWanted || g.endsSegment || len(g.done) > 0 || len(g.buf) >= flushBytes
}

// runFlusher writes groups until the engine closes.
func (e *Engine) runFlusher() {
	defer close(e.flushed)
	var durable position // the log is durable up to here
	name := ""           // of the segment of durable
	dirty := false       // there are writes after the last sync
	for {
		g := e.nextGroup()
		if g == nil {
			return
		}
		if len(g.buf) > 0 {
			setDurablePosition(g.buf, g.segment.seed, g.start, durable)
			_, _ = g.segment.file.WriteAt(g.buf, int64(g.start)) // a failure is recorded by e.disk
			dirty = true
		}
		end := g.start + uint32(len(g.buf))
		if (g.sync || g.endsSegment) && dirty {
			_ = g.segment.file.SyncData() // a failure is recorded by e.disk
			dirty = false
			if g.segment.id != durable.segment {
				name = segmentName(g.segment.id)
			}
			durable = position{g.segment.id, end}
			_ = e.marks.Set(synced.Mark{Name: name, End: uint64(end)}) // a failure is recorded by e.disk
		}
		e.completeGroup(g, end)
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

// completeGroup removes a written group from the queue and calls its done functions.
func (e *Engine) completeGroup(g *group, end uint32) {
	failure := e.failed()
	s := g.segment
	s.grow(int64(end))
	s.written.Store(end)
	e.mu.Lock()
	e.queue[0] = nil
	e.queue = e.queue[1:]
	e.buffered -= len(g.buf)
	if cap(g.buf) <= keptBuffer && len(e.spareBuffers) < keptBuffers {
		e.spareBuffers = append(e.spareBuffers, g.buf[:0])
	}
	if g.endsSegment {
		s.flushed = true
		e.files.signal()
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
