package lss

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// merger reclaims the space of replaced records, and scrubs when there is nothing to
// merge. One goroutine does both, because the engine has one background slot at a time.
type merger struct{ worker }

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
	return s.sealed && (s.damaged || s.garbageBytes()*100 >= s.fileBytes.Load()*mergeAt)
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
		var writes []write
		writes, buf = e.readValues(source, live[:n], buf)
		if !e.appendLive(source, writes) {
			return false
		}
		live = live[n:]
	}
	done := make(chan error, 1)
	if completed, err := e.submit(nil, core.Sync, func(err error) { done <- err }); completed {
		done <- err
	}
	return <-done == nil
}

// recordsOf returns the records of a sealed segment. It reads the hint file, or the
// whole segment if the hint file is damaged.
func (e *Engine) recordsOf(s *segment) ([]record, error) {
	if h, ok := e.hintOf(s); ok {
		return h.records, nil
	}
	e.o.Logger.Warn("hint file is damaged; reading the whole segment", "segment", segmentName(s.id))
	b, err := e.folder.read(segmentName(s.id))
	if err != nil {
		return nil, err
	}
	found, _ := parseFrames(b, s.seed, s.size)
	c, err := recoverRecords(found, s.size)
	if err == nil && c.end < s.size {
		err = fmt.Errorf("%w: %s ends after %d of %d bytes", storage.ErrDamaged, segmentName(s.id), c.end, s.size)
	}
	return c.records, err
}

// hintOf reads the hint file of a sealed segment. It returns false if the file is
// damaged.
func (e *Engine) hintOf(s *segment) (hint, bool) {
	h, err := e.folder.readHint(manifestEntry{id: s.id, salt: s.salt, end: s.size})
	return h, err == nil
}

// liveRecords returns the records that must be copied, in log order. It reuses the
// slice. The records come in key order, which makes the index lookups faster.
func (e *Engine) liveRecords(source *segment, records []record) []record {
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
	slices.SortFunc(live, func(a, b record) int { return cmp.Compare(a.off, b.off) })
	return live
}

// isLive reports whether a record must be copied when its segment is merged. It updates
// the record from the index, which knows whether the value was found damaged.
func (e *Engine) isLive(source *segment, r *record) bool {
	current, ok := e.index.Get(r.key)
	if r.kind == kindDelete {
		return !ok && e.mayHideOlder(source, *r)
	}
	if !ok || current.seg != source.id || current.off != r.off {
		return false
	}
	r.kind, r.size, r.sum = kindSet, current.valueBytes(), current.sum
	if current.damaged() {
		r.kind = kindDamaged
	}
	return true
}

// nextStep returns how many of the records the next step copies, and their size in
// bytes.
func nextStep(live []record) (n int, size int64) {
	for n < len(live) && n < mergeRecords && size < mergeBytes {
		size += recordBytes(len(live[n].key), live[n].size)
		n++
	}
	return n, size
}

// readValues reads the values of records that are in log order. It reads neighbouring
// values with one system call, since a call for each value would be most of the cost of
// a merge. The values share the returned buffer. A value that cannot be read is marked
// as damaged and left out.
func (e *Engine) readValues(source *segment, live []record, buf []byte) ([]write, []byte) {
	writes := make([]write, 0, len(live))
	buf = buf[:0]
	for len(live) > 0 {
		n, end := 1, live[0].off+live[0].size
		for n < len(live) && live[n].off <= end+mergeGap {
			end = max(end, live[n].off+live[n].size)
			n++
		}
		from := len(buf)
		buf = slices.Grow(buf, int(end-live[0].off))[:from+int(end-live[0].off)]
		window := buf[from:]
		read, _ := source.file.ReadAt(window, int64(live[0].off)) // readSingle reads missing values again
		for _, r := range live[:n] {
			value := window[r.off-live[0].off:][:r.size]
			if intact := int(r.off-live[0].off)+len(value) <= read && source.seed.sum(r.off, value) == r.sum; !intact && r.kind == kindSet {
				var ok bool
				if value, ok = e.readSingle(source, r); !ok {
					continue
				}
			}
			// The key is a part of the hint file's content. The index must not keep
			// all of that in memory.
			r.key = strings.Clone(r.key)
			writes = append(writes, write{record: r, value: value})
		}
		live = live[n:]
	}
	return writes, buf
}

// readSingle reads one value that could not be read together with others. If this fails
// too, it marks the key as damaged.
func (e *Engine) readSingle(source *segment, r record) (value []byte, ok bool) {
	at := locationOf(r, source.id)
	value, err := source.read(at)
	if err != nil {
		e.markDamaged(indexEntry{key: r.key, location: at}, err)
	}
	return value, err == nil
}

// mayHideOlder reports whether an older segment may have a record that the tombstone r
// deletes. Newer segments need no check. When the tombstone was written, the key left
// the index, and merging copies only records that are in the index.
func (e *Engine) mayHideOlder(source *segment, r record) bool {
	for _, s := range e.segments.byID {
		if s.id < source.id && s.minSeq < r.seq && (s.filter == nil || s.filter.mayContain(r.key)) {
			return true
		}
	}
	return false
}

// appendLive appends the writes that are still current to the log. It returns false if
// the engine has failed.
func (e *Engine) appendLive(source *segment, writes []write) bool {
	if len(writes) == 0 {
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waitForSpace(frameBytes(writes)) != nil {
		return false
	}
	live := writes[:0]
	for _, w := range writes {
		current, ok := e.index.Get(w.key)
		if w.kind == kindDelete && !ok || w.kind != kindDelete && ok && current.seg == source.id && current.off == w.off {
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
