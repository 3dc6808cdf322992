package lss

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// worker is a goroutine that runs a function each time it is signalled.
type worker struct {
	wake  chan struct{} // has a capacity of one
	quit  chan struct{} // closed by stop
	ended chan struct{} // closed when the goroutine has ended
}

func newWorker() worker {
	return worker{wake: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{})}
}

// signal makes the worker run its function at least once more.
func (w *worker) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run calls turn after each signal, until stop is called.
func (w *worker) run(turn func()) {
	defer close(w.ended)
	for {
		select {
		case <-w.quit:
			return
		case <-w.wake:
			turn()
		}
	}
}

// stopping reports whether stop was called.
func (w *worker) stopping() bool {
	select {
	case <-w.quit:
		return true
	default:
		return false
	}
}

// stop ends the worker and waits until it has ended.
func (w *worker) stop() {
	close(w.quit)
	<-w.ended
}

// fileManager prepares the next segment, seals full segments, and closes and reuses the
// files of segments that nobody reads.
type fileManager struct {
	worker

	// free has the names of the files that new segments can reuse. Only the
	// fileManager's goroutine uses it, and Open and Close while that goroutine does not
	// run.
	free []string

	// manifestMu is held from the change of the segments until the manifest is written.
	manifestMu sync.Mutex

	mu       sync.Mutex    // guards released
	released []*segmentSet // sets without references, whose segments were not yet checked
}

// addReleased takes a set whose last reference was released.
func (m *fileManager) addReleased(s *segmentSet) {
	m.mu.Lock()
	m.released = append(m.released, s)
	m.mu.Unlock()
	m.signal()
}

func (m *fileManager) takeReleased() []*segmentSet {
	m.mu.Lock()
	defer m.mu.Unlock()
	sets := m.released
	m.released = nil
	return sets
}

// manageFiles is the function that the fileManager runs after each signal.
func (e *Engine) manageFiles() {
	e.releaseUnused()
	e.prepareNext()
	e.seal()
}

// releaseUnused closes the files of segments that are in no set, and recycles those of
// retired segments.
func (e *Engine) releaseUnused() {
	for _, s := range e.closeUnused() {
		if s.retired {
			e.recycle(s.id, s.fileBytes.Load())
		}
	}
}

// closeUnused closes the files of segments that are in no set, and returns these
// segments, oldest first.
func (e *Engine) closeUnused() []*segment {
	var unused []*segment
	e.mu.Lock()
	for _, s := range e.files.takeReleased() {
		for _, s := range s.byID {
			if s.setCount--; s.setCount == 0 {
				unused = append(unused, s)
			}
		}
	}
	e.mu.Unlock()
	slices.SortFunc(unused, func(a, b *segment) int { return int(a.id) - int(b.id) })
	for _, s := range unused {
		_ = s.file.Close() // a failure is recorded by e.disk
	}
	return unused
}

// recycle keeps the file of a removed segment for reuse, or removes it if there are
// enough. The manifest must not list the segment any more.
func (e *Engine) recycle(id uint32, fileBytes int64) {
	e.remove(hintName(id))
	if e.merger.lowOnSpace.Load() { // the node cannot see the space in these files, and would stay full
		for _, name := range e.files.free {
			e.remove(name)
		}
		e.files.free = nil
	} else if len(e.files.free) < maxFree && fileBytes <= 2*int64(e.o.SegmentBytes) {
		if err := e.folder.fs.Rename(e.folder.join(segmentName(id)), e.folder.join(freeName(id))); err == nil {
			e.files.free = append(e.files.free, freeName(id))
		}
		return
	}
	e.remove(segmentName(id))
}

// remove removes a file that is no longer needed, if it exists. An error is only
// logged, because the next start tries again.
func (e *Engine) remove(name string) {
	if err := e.folder.fs.Remove(e.folder.join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		e.o.Logger.Warn("cannot remove an unused file", "file", name, "error", err)
	}
}

// prepareNext creates the segment that follows the active one, if there is none.
func (e *Engine) prepareNext() {
	e.mu.Lock()
	wanted := e.next == nil && e.failed() == nil
	id := e.nextID
	if wanted {
		e.nextID++
	}
	e.mu.Unlock()
	if !wanted {
		return
	}
	s, err := e.createSegment(id)
	if err != nil {
		e.disk.Fail(err)
		return
	}
	e.files.manifestMu.Lock()
	defer e.files.manifestMu.Unlock()
	e.writeManifest(s)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.next = s
	e.flusher.SpaceFreed()
}

// createSegment creates an empty segment and makes it durable. The caller must add it
// to the manifest.
func (e *Engine) createSegment(id uint32) (*segment, error) {
	f, reused, err := e.newSegmentFile(e.folder.join(segmentName(id)))
	if err != nil {
		return nil, err
	}
	u := manifestEntry{id: id, salt: rand.Uint64()}
	s := &segment{manifestEntry: u, seed: logframe.NewSalt(u.salt), file: f, size: logframe.SegmentHeaderBytes}
	s.written.Store(logframe.SegmentHeaderBytes)
	if err := e.initSegmentFile(s, reused); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return s, nil
}

// newSegmentFile opens the file of a new segment. It renames a free file, or creates
// one.
func (e *Engine) newSegmentFile(name string) (f vfs.File, reused bool, err error) {
	if last := len(e.files.free) - 1; last >= 0 {
		if err := e.folder.fs.Rename(e.folder.join(e.files.free[last]), name); err != nil {
			return nil, false, err
		}
		e.files.free, reused = e.files.free[:last], true
	} else {
		f, err := e.folder.fs.Create(name, "")
		if err != nil {
			return nil, false, err
		}
		if err := f.Close(); err != nil {
			return nil, false, err
		}
	}
	f, err = e.folder.fs.OpenReadWrite(name, "")
	return f, reused, err
}

// initSegmentFile writes the header of a new segment and makes it durable. It fills a
// new file with zeros.
func (e *Engine) initSegmentFile(s *segment, reused bool) error {
	size := int64(e.o.SegmentBytes)
	if reused {
		if info, err := s.file.Stat(); err == nil {
			size = info.Size()
		}
	} else if err := fillZeros(s.file, size); err != nil {
		return err
	}
	s.fileBytes.Store(size)
	if _, err := s.file.WriteAt(appendSegmentHeader(nil, s.id, s.salt), 0); err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	return e.folder.sync()
}

// fillZeros writes size zeros to f.
func fillZeros(f io.WriterAt, size int64) error {
	zeros := make([]byte, min(size, zeroBytes))
	for off := int64(0); off < size; off += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), size-off)], off); err != nil {
			return err
		}
	}
	return nil
}

// writeManifest writes the manifest with the current segments, and with more if it is
// not nil. The caller must hold manifestMu.
func (e *Engine) writeManifest(more *segment) {
	if err := e.folder.replace(manifestName, e.manifest(more).encode()); err != nil {
		e.disk.Fail(err)
	}
}

// manifest returns the manifest that writeManifest writes.
func (e *Engine) manifest(more *segment) manifest {
	e.mu.RLock()
	defer e.mu.RUnlock()
	m := make(manifest, 0, len(e.segments.byID)+2)
	for _, s := range append(slices.Collect(maps.Values(e.segments.byID)), e.next, more) {
		if s == nil {
			continue
		}
		u := s.manifestEntry
		if s.flushed {
			u.end = s.size
		}
		m = append(m, u)
	}
	slices.SortFunc(m, func(a, b manifestEntry) int { return int(a.id) - int(b.id) })
	return m
}

// seal writes the hint files of full segments, and then the manifest with their ends.
func (e *Engine) seal() {
	full := e.fullSegments()
	if len(full) == 0 || e.failed() != nil {
		return
	}
	for _, s := range full {
		e.writeHint(s)
	}
	e.files.manifestMu.Lock()
	e.writeManifest(nil)
	e.files.manifestMu.Unlock()
	e.merger.signal()
}

// fullSegments returns the segments that are full and not sealed, oldest first.
func (e *Engine) fullSegments() []*segment {
	e.mu.RLock()
	defer e.mu.RUnlock()
	var full []*segment
	for _, s := range e.segments.byID {
		if s.flushed && !s.sealed {
			full = append(full, s)
		}
	}
	slices.SortFunc(full, func(a, b *segment) int { return int(a.id) - int(b.id) })
	return full
}

// writeHint writes the hint file of a full segment, and marks the segment as sealed.
func (e *Engine) writeHint(s *segment) {
	h := newHint(s.id, s.salt, s.size, s.records)
	f := newFilter(h.records)
	if err := e.folder.replace(hintName(s.id), h.encode()); err != nil {
		e.disk.Fail(err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	s.filter, s.records, s.sealed = f, nil, true
}

// closeFiles seals the active segment and closes all files. No goroutine of the engine
// may run any more.
func (e *Engine) closeFiles() {
	if len(e.active.records) > 0 {
		e.active.flushed = true
	}
	e.seal()
	_ = e.next.close()
	e.segments.release()
	e.releaseUnused()
}
