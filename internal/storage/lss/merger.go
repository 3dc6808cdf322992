package lss

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
)

// merger reclaims the space of replaced records, and scrubs when there is nothing to
// merge. One goroutine does both, because the engine has one background slot at a time.
type merger struct {
	worker
	lowOnSpace atomic.Bool
	spaceCheck *time.Timer // signals the merger; nil before the first check
}

// checkSpace notes whether the disk is low on space, and schedules the next check.
func (e *Engine) checkSpace() {
	if e.o.LowOnSpace == nil {
		return
	}
	m := &e.merger
	m.lowOnSpace.Store(e.o.LowOnSpace())
	if m.spaceCheck != nil {
		m.spaceCheck.Stop()
	}
	m.spaceCheck = time.AfterFunc(storage.SpaceCheckInterval, m.signal)
}

// mergeAndScrub is the function that the merger runs after each signal.
func (e *Engine) mergeAndScrub() {
	defer e.o.Background.Done()
	for again := true; again; {
		e.merge()
		again = e.scrub()
	}
}

// merge merges segments until none has enough garbage.
func (e *Engine) merge() {
	for !e.merger.stopping() {
		e.checkSpace()
		source, set := e.pickSource()
		if source == nil {
			return
		}
		ok := e.copyLive(source)
		set.release()
		if !ok {
			return
		}
		e.removeSegment(source)
		e.merges.Add(1)
	}
}

// mergeable reports whether a segment should be merged: it has enough garbage, or
// scrubbing found damage in it. The unused end of its file counts as garbage.
func (e *Engine) mergeable(s *segment) bool {
	// Unused ends do not count towards the lower threshold. Merged segments have them too, and would be merged forever.
	urgent := e.merger.lowOnSpace.Load() && s.replacedBytes*100 >= s.fileBytes.Load()*urgentMergeAt
	return s.sealed && (s.damaged || urgent || s.garbageBytes()*100 >= s.fileBytes.Load()*mergeAt)
}

// pickSource returns the mergeable segment with the largest share of garbage, and an
// acquired set that contains it. It returns nil if no segment is mergeable.
func (e *Engine) pickSource() (*segment, *segmentSet) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	var best *segment
	var share float64
	for _, s := range e.segments.byID {
		if !e.mergeable(s) {
			continue
		}
		if x := float64(s.garbageBytes()) / float64(s.fileBytes.Load()); best == nil || x > share {
			best, share = s, x
		}
	}
	if best == nil {
		return nil, nil
	}
	return best, e.segments.acquire()
}

// copyLive appends the live records of a segment to the log and waits until they are
// durable. It returns false if the engine has failed or closes.
func (e *Engine) copyLive(source *segment) bool {
	records, err := e.recordsOf(source)
	if err != nil {
		e.o.Logger.Error("cannot merge segment", "segment", segmentName(source.id), "error", err)
		e.disk.Fail(err)
		return false
	}
	var buf []byte
	for live := e.liveRecords(source, records); len(live) > 0; {
		n, size := nextStep(live)
		if e.merger.stopping() || !e.o.Background.Step(int(size), e.merger.quit) || e.failed() != nil {
			return false
		}
		var writes []logframe.Write
		writes, buf = e.readValues(source, live[:n], buf)
		if !e.appendLive(source, writes) {
			return false
		}
		live = live[n:]
	}
	done := make(chan error, 1)
	if completed, err := e.submit(nil, kvstore.Sync, func(err error) { done <- err }); completed {
		done <- err
	}
	return <-done == nil
}

// recordsOf returns the records of a sealed segment. It reads the hint file, or the
// whole segment if the hint file is damaged.
func (e *Engine) recordsOf(s *segment) ([]logframe.Record, error) {
	if h, ok := e.hintOf(s); ok {
		return h.records, nil
	}
	e.o.Logger.Warn("hint file is damaged; reading the whole segment", "segment", segmentName(s.id))
	b, err := e.folder.read(segmentName(s.id))
	if err != nil {
		return nil, err
	}
	found, _ := logframe.ParseFrames(b, s.seed, s.size)
	c, err := logframe.RecoverRecords(found, s.size)
	if err == nil && c.End < s.size {
		err = fmt.Errorf("%w: %s ends after %d of %d bytes", storage.ErrDamaged, segmentName(s.id), c.End, s.size)
	}
	return c.Records, err
}

// hintOf reads the hint file of a sealed segment. It returns false if the file is
// damaged.
func (e *Engine) hintOf(s *segment) (hint, bool) {
	h, err := e.folder.readHint(manifestEntry{id: s.id, salt: s.salt, end: s.size})
	return h, err == nil
}

// liveRecords returns the records that must be copied, in log order. It reuses the
// slice. The records come in key order, which makes the index lookups faster.
func (e *Engine) liveRecords(source *segment, records []logframe.Record) []logframe.Record {
	live := records[:0]
	for chunk := range slices.Chunk(records, mergeRecords) {
		e.mu.RLock()
		for _, r := range chunk {
			if e.isLive(source, &r) {
				live = append(live, r)
			}
		}
		e.mu.RUnlock()
	}
	slices.SortFunc(live, func(a, b logframe.Record) int { return cmp.Compare(a.Off, b.Off) })
	return live
}

// isLive reports whether a record must be copied when its segment is merged. It updates
// the record from the index, which knows whether the value was found damaged.
func (e *Engine) isLive(source *segment, r *logframe.Record) bool {
	current, ok := e.index.Get(r.Key)
	if r.Kind == logframe.KindDelete {
		return !ok && e.mayHideOlder(source, *r)
	}
	if !ok || current.seg != source.id || current.off != r.Off {
		return false
	}
	r.Kind, r.Size, r.Sum = logframe.KindSet, current.valueBytes(), current.sum
	if current.damaged() {
		r.Kind = logframe.KindDamaged
	}
	return true
}

// nextStep returns how many of the records the next step copies, and their size in
// bytes.
func nextStep(live []logframe.Record) (n int, size int64) {
	for n < len(live) && n < mergeRecords && size < mergeBytes {
		size += recordBytes(len(live[n].Key), live[n].Size)
		n++
	}
	return n, size
}

// readValues reads the values of records that are in log order. It reads neighbouring
// values with one system call, since a call for each value would be most of the cost of
// a merge. The values share the returned buffer. A value that cannot be read is marked
// as damaged and left out.
func (e *Engine) readValues(source *segment, live []logframe.Record, buf []byte) ([]logframe.Write, []byte) {
	writes := make([]logframe.Write, 0, len(live))
	buf = buf[:0]
	for len(live) > 0 {
		n, end := 1, live[0].Off+live[0].Size
		for n < len(live) && live[n].Off <= end+mergeGap {
			end = max(end, live[n].Off+live[n].Size)
			n++
		}
		from := len(buf)
		buf = slices.Grow(buf, int(end-live[0].Off))[:from+int(end-live[0].Off)]
		window := buf[from:]
		read, _ := source.file.ReadAt(window, int64(live[0].Off)) // readSingle reads missing values again
		for _, r := range live[:n] {
			value := window[r.Off-live[0].Off:][:r.Size]
			if intact := int(r.Off-live[0].Off)+len(value) <= read && source.seed.Sum(r.Off, value) == r.Sum; !intact && r.Kind == logframe.KindSet {
				var ok bool
				if value, ok = e.readSingle(source, r); !ok {
					continue
				}
			}
			// The key is a part of the hint file's content. The index must not keep
			// all of that in memory.
			r.Key = strings.Clone(r.Key)
			writes = append(writes, logframe.Write{Record: r, Value: value})
		}
		live = live[n:]
	}
	return writes, buf
}

// readSingle reads one value that could not be read together with others. If this fails
// too, it marks the key as damaged.
func (e *Engine) readSingle(source *segment, r logframe.Record) (value []byte, ok bool) {
	at := locationOf(r, source.id)
	value, err := source.read(at)
	if err != nil {
		e.markDamaged(indexEntry{key: r.Key, location: at}, err)
	}
	return value, err == nil
}

// mayHideOlder reports whether an older segment may have a record that the tombstone r
// deletes. Newer segments need no check. When the tombstone was written, the key left
// the index, and merging copies only records that are in the index.
func (e *Engine) mayHideOlder(source *segment, r logframe.Record) bool {
	for _, s := range e.segments.byID {
		if s.id < source.id && s.minSeq < r.Seq && (s.filter == nil || s.filter.mayContain(r.Key)) {
			return true
		}
	}
	return false
}

// appendLive appends the writes that are still current to the log. It returns false if
// the engine has failed.
func (e *Engine) appendLive(source *segment, writes []logframe.Write) bool {
	if len(writes) == 0 {
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waitForSpace(logframe.FrameBytes(writes)) != nil {
		return false
	}
	live := writes[:0]
	for _, w := range writes {
		current, ok := e.index.Get(w.Key)
		if w.Kind == logframe.KindDelete && !ok || w.Kind != logframe.KindDelete && ok && current.seg == source.id && current.off == w.Off {
			live = append(live, w)
		}
	}
	if len(live) > 0 {
		e.append(live, true)
	}
	return true
}

// removeSegment removes a segment without live records from the store. Its file is
// recycled when the manifest does not list it and nobody reads it any more.
func (e *Engine) removeSegment(source *segment) {
	e.files.manifestMu.Lock()
	defer e.files.manifestMu.Unlock()
	e.mu.Lock()
	source.retired = true
	set := e.segments.acquire()
	e.setSegments(e.segments.without(source.id))
	e.mu.Unlock()
	e.writeManifest(nil)
	set.release()
}
