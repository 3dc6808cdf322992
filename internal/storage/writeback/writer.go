package writeback

import (
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// growthSteps is the number of steps in which a file grows to the size of a segment.
const growthSteps = 128

// writer writes the files of a log. Only the flusher uses it, except for fileBytes.
type writer struct {
	log       *Log
	prepared  bool
	file      vfs.File // of the segment that is being written; nil before its first frame
	frames    logframe.Writer
	fileBytes [segmentFiles]atomic.Int64
}

func (w *writer) write(g *groupcommit.Group[logframe.Group]) {
	l, end := w.log, logframe.Position{Segment: g.Content.Start.Segment, Off: g.Content.End()}
	if !w.prepared && l.HasBegun() {
		w.prepared = true
		l.check(l.o.Prepare())
		l.check(l.folder().save(state{first: l.o.First, salt: l.salt}))
	}
	if w.file == nil && len(g.Content.Frames) > 0 {
		l.check(w.open(end.Segment))
	}
	if w.file == nil {
		return
	}
	w.grow(end)
	if w.frames.Write(w.file, &g.Content, g.Sync) {
		l.check(l.o.Marks.Set(markOf(end)))
	}
	if g.Sealed {
		w.close()
	}
}

// open opens the file of a segment. It reuses that of an earlier segment, unless a large batch has made it too large.
func (w *writer) open(segment uint32) (err error) {
	d, size := w.log.folder(), &w.fileBytes[segment%segmentFiles]
	if n := size.Load(); n > 0 && n <= w.fullBytes() {
		w.file, err = d.FS.OpenReadWrite(d.join(fileOf(segment)), "")
		return err
	}
	size.Store(0)
	if w.file, err = d.FS.Create(d.join(fileOf(segment)), ""); err != nil {
		return err
	}
	// If another program fills the disk, this space lets the node work until it notices that. Not all file systems can reserve it.
	_ = w.file.Preallocate(0, int64(w.log.o.SegmentBytes))
	return vfs.SyncDir(d.FS, d.Path)
}

// grow writes zeros behind a group that extends the file. The next syncs then need no change of the file system's metadata, which
// costs more than their data.
func (w *writer) grow(end logframe.Position) {
	size := &w.fileBytes[end.Segment%segmentFiles]
	from := int64(end.Off)
	if from <= size.Load() {
		return
	}
	step := int64(w.log.o.SegmentBytes) / growthSteps
	zeros := make([]byte, max(0, min(step, w.fullBytes()-from)))
	_, err := w.file.WriteAt(zeros, from)
	w.log.check(err)
	size.Store(from + int64(len(zeros)))
}

// fullBytes returns the size of a segment that uses all its space.
func (w *writer) fullBytes() int64 {
	return int64(w.log.o.SegmentBytes + w.log.o.ContinuedBytes)
}

func (w *writer) close() {
	if w.file != nil {
		w.log.check(w.file.Close())
		w.file = nil
	}
}
