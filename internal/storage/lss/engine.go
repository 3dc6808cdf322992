package lss

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Engine implements storage.Engine.
type Engine struct {
	o       Options
	disk    *vfs.FailStop
	folder  folder
	marks   *synced.Writer
	calls   storage.CallTracker
	commits atomic.Uint64
	merges  atomic.Uint64
	close   func() error

	mu           sync.RWMutex // guards the fields below, and the fields of segments that say so
	index        *index
	keyBytes     int64       // sum of the lengths of all keys in the index
	seq          uint64      // sequence number of the latest record
	segments     *segmentSet // all segments except next
	active       *segment    // commits are appended to it
	next         *segment    // becomes active when active is full; nil while it is created
	nextID       uint32
	flusher      *groupcommit.Flusher[group]
	spareBuffers logframe.Buffers
	damaged      uint64 // records found damaged since the engine was opened
	scrubStats   storage.Scrub

	writer   logframe.Writer // only the flusher uses it
	files    fileManager
	merger   merger
	scrubber scrubber
}

var _ storage.Engine = (*Engine)(nil)

// Commit implements storage.Engine.
func (e *Engine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	if err := e.calls.Begin(); err != nil {
		done(err)
		return
	}
	defer e.calls.End()
	e.commits.Add(1)
	var small [4]logframe.Write // avoids an allocation for small batches
	writes := small[:0]
	for _, w := range batch {
		x := logframe.Write{Key: string(w.Key), Value: w.Value}
		if w.Delete {
			x.Kind, x.Value = logframe.KindDelete, nil
		}
		writes = append(writes, x)
	}
	if n := int64(logframe.FrameBytes(writes)); n > logframe.MaxFrameBytes {
		e.disk.Fail(fmt.Errorf("a batch takes %d bytes in the log; the limit is %d bytes", n, int64(logframe.MaxFrameBytes)))
	}
	if completed, err := e.submit(writes, d, done); completed {
		done(err)
	}
}

// submit appends the writes to the log. If completed is true, the caller must call done
// with err. Otherwise the flusher calls done.
func (e *Engine) submit(writes []logframe.Write, d kvstore.Durability, done func(error)) (completed bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err = e.waitForSpace(logframe.FrameBytes(writes)); err == nil && len(writes) > 0 {
		for i := range writes {
			e.seq++
			writes[i].Seq = e.seq
		}
		e.append(writes, false)
	}
	return !e.flusher.Complete(d, err, done), err
}

// waitForSpace waits until size more bytes fit into the buffers and the active segment.
// It returns an error if the engine has failed.
func (e *Engine) waitForSpace(size int) error { return e.flusher.WaitForSpace(size, e.hasSpace) }

// hasSpace reports whether size more bytes fit, and switches to the next segment if
// necessary. If it returns false, it has woken the goroutine that will free space.
func (e *Engine) hasSpace(size int) bool {
	if int(e.active.size)+size <= e.o.SegmentBytes || e.active.size == logframe.SegmentHeaderBytes {
		return true // it fits, or it is larger than a segment and gets its own
	}
	if e.next == nil {
		e.files.signal()
		return false
	}
	e.rotate()
	return true
}

// rotate makes the next segment the active one. The flusher syncs the old segment
// before it writes to the new one.
func (e *Engine) rotate() {
	e.flusher.Seal()
	capacity := len(e.active.records) * 9 / 8 // the number of records in the last segment, and some more
	e.active, e.next = e.next, nil
	e.active.records = make([]logframe.Record, 0, capacity)
	e.setSegments(e.segments.with(e.active))
	e.files.signal()
}

// setSegments replaces the set of segments.
func (e *Engine) setSegments(segments map[uint32]*segment) {
	old := e.segments
	e.segments = newSegmentSet(segments, e.files.addReleased)
	if old != nil {
		old.release()
	}
}

// append appends a frame to the log and updates the index. If moved is true, the merger
// copies the records, and they keep their sequence numbers. A tombstone that the merger
// copies counts as live, because it is still needed.
func (e *Engine) append(writes []logframe.Write, moved bool) {
	s, g := e.active, &e.flusher.Add(logframe.FrameBytes(writes)).Content
	g.Append(writes)
	s.size = g.End()
	for i := range writes {
		r := writes[i].Record
		if len(s.records) == 0 {
			s.minSeq = r.Seq
		}
		s.minSeq = min(s.minSeq, r.Seq)
		s.records = append(s.records, r)
		if r.Kind == logframe.KindDelete {
			if moved {
				s.liveBytes += recordBytes(len(r.Key), 0)
				continue
			}
			if old, ok := e.index.Delete(r.Key); ok {
				e.keyBytes -= int64(len(r.Key))
				e.countGarbage(r.Key, old)
			}
			continue
		}
		current := locationOf(r, s.id)
		s.liveBytes += recordBytes(len(r.Key), current.valueBytes())
		if old, ok := e.index.Set(r.Key, current); ok {
			e.countGarbage(r.Key, old)
		} else {
			e.keyBytes += int64(len(r.Key))
		}
	}
}

// countGarbage counts the old record of a key as garbage.
func (e *Engine) countGarbage(key string, old location) {
	s := e.segments.byID[old.seg]
	replaced := recordBytes(len(key), old.valueBytes())
	s.liveBytes -= replaced
	s.replacedBytes += replaced
	if s.sealed && e.mergeable(s) {
		e.merger.signal()
	}
}

// failed returns the engine's failure, or nil if it has not failed.
func (e *Engine) failed() error { return storage.AsFailure(e.disk.Err()) }

// Get implements kvstore.Store.
func (e *Engine) Get(key []byte) (value []byte, err error) {
	if err := e.calls.BeginRead(e.failed); err != nil {
		return nil, err
	}
	defer e.calls.End()
	for {
		value, err := e.get(key)
		if err == errReplaced { //nolint:errorlint // errReplaced is never wrapped
			continue // the new record was written or moved a moment ago, so the loop ends
		}
		return value, err
	}
}

// errReplaced says that a record could not be read and is no longer the current one of
// its key. It was moved, or there is a newer record.
var errReplaced = errors.New("the record was moved or replaced")

// get looks a key up once. It returns errReplaced if the caller must try again.
func (e *Engine) get(key []byte) ([]byte, error) {
	e.mu.RLock()
	found, ok := e.index.Get(unsafeString(key))
	if !ok {
		e.mu.RUnlock()
		return nil, kvstore.ErrNotFound
	}
	if value, ok := e.bufferedValue(e.segments.byID[found.seg], found); ok {
		e.mu.RUnlock()
		return value, nil
	}
	set := e.segments.acquire()
	e.mu.RUnlock()
	defer set.release()
	return e.read(set, indexEntry{key: unsafeString(key), location: found})
}

// bufferedValue returns a value of segment s that the flusher has not yet written. The
// caller passes the segment, since the engine may have removed it after a scan began.
func (e *Engine) bufferedValue(s *segment, l location) ([]byte, bool) {
	if l.damaged() || l.off < s.written.Load() {
		return nil, false
	}
	for _, queued := range e.flusher.Groups() {
		if g := &queued.Content; g.segment.id == l.seg && l.off >= g.Start.Off && l.off < g.End() {
			at := l.off - g.Start.Off
			return append(make([]byte, 0, l.size), g.Frames[at:at+l.size]...), true
		}
	}
	panic("lss: a record is neither in its segment nor in the flusher's queue")
}

// read reads a value from its segment. If it cannot, it marks the key as damaged or stops the engine.
func (e *Engine) read(set *segmentSet, i indexEntry) ([]byte, error) {
	if i.damaged() {
		return nil, fmt.Errorf("%w: an earlier read found the record in segment %08x damaged", kvstore.ErrDamaged, i.seg)
	}
	value, err := set.byID[i.seg].read(i.location)
	if err != nil {
		if !e.markDamaged(i, err) {
			return nil, errReplaced
		}
		if failed := e.failed(); failed != nil {
			return nil, failed // the damage mark may not be stored
		}
		return nil, fmt.Errorf("%w: segment %08x, offset %d: %w", kvstore.ErrDamaged, i.seg, i.off, err)
	}
	return value, nil
}

// markDamaged writes a damage mark for a key, if the unreadable record is still its
// current one. The mark is a record of its own. So the old value does not return if the
// disk can read it again later, when other nodes have already replaced it. markDamaged
// returns false if the key has another record by now. If the cause may pass, it stops the engine instead.
func (e *Engine) markDamaged(i indexEntry, cause error) bool {
	if !errors.Is(cause, errChecksum) && !errors.Is(cause, errTruncated) {
		e.disk.Fail(fmt.Errorf("read %s at offset %d: %w", segmentName(i.seg), i.off, cause))
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	mark := []logframe.Write{{Key: strings.Clone(i.key), Kind: logframe.KindDamaged}}
	if e.waitForSpace(logframe.FrameBytes(mark)) != nil {
		return true
	}
	if current, ok := e.index.Get(i.key); !ok || current != i.location {
		return ok && current.damaged()
	}
	e.damaged++
	e.seq++
	mark[0].Seq = e.seq
	e.append(mark, false)
	e.o.OnDamage([]byte(i.key))
	e.o.Logger.Error("record is damaged; its key has no value until it is written again",
		"key", fmt.Sprintf("%q", i.key), "segment", segmentName(i.seg), "offset", i.off, "error", cause)
	return true
}

// Scan implements kvstore.Store. It skips damaged keys. If a record cannot be read because
// it was moved or replaced since the scan began, Scan returns the current value of its
// key.
func (e *Engine) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if err := e.calls.BeginRead(e.failed); err != nil {
		return nil, err
	}
	defer e.calls.End()
	if to != nil && bytes.Compare(from, to) >= 0 {
		return nil, nil
	}
	e.mu.Lock()
	index, set := e.index.Copy(), e.segments.acquire()
	e.mu.Unlock()
	defer set.release()
	budget := storage.NewBudget(limit)
	stopped := false
	index.Ascend(unsafeString(from), func(k string, l location) bool {
		i := indexEntry{key: k, location: l}
		switch {
		case to != nil && i.key >= unsafeString(to):
			return false
		case stopped, budget.Spent():
			next = []byte(i.key)
			return false
		}
		value, readErr := e.readForScan(set, i)
		if readErr == errReplaced { //nolint:errorlint // errReplaced is never wrapped
			value, readErr = e.Get([]byte(i.key))
		}
		if readErr != nil {
			if errors.Is(readErr, storage.ErrFailed) {
				err = readErr
			}
			return err == nil
		}
		key := []byte(i.key)
		budget.Take(key, value)
		stopped = !f(key, value)
		return true
	})
	return next, err
}

// readForScan reads the value of an index entry, from the flusher's queue if it is not
// written yet.
func (e *Engine) readForScan(set *segmentSet, i indexEntry) ([]byte, error) {
	if s := set.byID[i.seg]; !i.damaged() && i.off >= s.written.Load() {
		e.mu.RLock()
		value, ok := e.bufferedValue(s, i.location)
		e.mu.RUnlock()
		if ok {
			return value, nil
		}
	}
	return e.read(set, i)
}

// Close implements storage.Engine.
func (e *Engine) Close() error { return e.close() }

func (e *Engine) shutDown() error {
	e.calls.Close()
	e.merger.stop()
	e.scrubber.stop()
	e.flusher.Close()
	e.files.stop()
	e.closeFiles()
	_ = e.marks.Close() // a failure is recorded by e.disk
	if err := e.failed(); err != nil {
		return fmt.Errorf("lss: %w", err)
	}
	return nil
}
