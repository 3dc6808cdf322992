package lss

import (
	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// group is a list of frames that the flusher writes to one segment with one write.
type group struct {
	logframe.Group
	segment *segment
}

func (e *Engine) newFlusher() *groupcommit.Flusher[group] {
	return groupcommit.New(groupcommit.Options[group]{
		Lock: &e.mu, FlushBytes: logframe.FlushBytes, GroupBytes: logframe.GroupBytes, Failed: e.failed,
		New: e.newGroup, Write: e.writeGroup, Written: e.completeGroup,
	})
}

func (e *Engine) newGroup() group {
	s := e.active
	return group{logframe.Group{Start: logframe.Position{Segment: s.id, Off: s.size}, Salt: s.seed, Frames: e.spareBuffers.Take()}, s}
}

func (e *Engine) writeGroup(g *groupcommit.Group[group]) {
	s, end := g.Content.segment, g.Content.End()
	if e.writer.Write(s.file, &g.Content.Group, g.Sync) {
		_ = e.marks.Set(synced.Mark{Name: segmentName(s.id), End: uint64(end)}) // a failure is recorded by e.disk
	}
	s.grow(int64(end))
	s.written.Store(end)
}

func (e *Engine) completeGroup(g *groupcommit.Group[group]) {
	e.spareBuffers.Keep(g.Content.Frames)
	if g.Sealed {
		g.Content.segment.flushed = true
		e.files.signal()
	}
}
