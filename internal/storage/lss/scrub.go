package lss

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// scrubber is the state of scrubbing. Scrubbing reads every sealed segment once in an
// interval and verifies all checksums. So damage is found while other owners still have
// the data.
//
// A lost value is marked as damaged, as a read would do. Other damage loses nothing
// yet, because everything except the values is stored twice. To restore the second
// copy, the segment is merged even if it has no garbage.
//
// After a restart, the wall clock decides where scrubbing continues: if a third of the
// interval has passed, it starts after a third of the data. So no progress must be
// stored, and frequent restarts leave no segment unread. It starts at the beginning of
// that segment, because frames can only be found from there. This delays it by less
// than a segment.
type scrubber struct {
	// Only the merger's goroutine uses these fields.

	at        logframe.Position // the current segment and the next frame; offset 0 is the header
	reader    scrubReader       // reads the current segment
	damaged   bool              // the current segment is damaged
	nextStep  time.Time         // time of the next step
	timer     *time.Timer       // signals the merger at nextStep
	passStart time.Time         // when the pass began, or when the engine was opened
}

func (s *scrubber) stop() {
	if s.timer != nil {
		s.timer.Stop()
	}
}

// scrub takes the next step if it is due, and reports whether to call it again at once.
// Otherwise it starts a timer.
func (e *Engine) scrub() (again bool) {
	sc := &e.scrubber
	if e.o.ScrubInterval == 0 || e.merger.stopping() || e.failed() != nil {
		return false
	}
	now := time.Now()
	if sc.nextStep.IsZero() {
		sc.passStart = now
		sc.at, sc.nextStep = e.scrubStart(now)
	}
	if wait := sc.nextStep.Sub(now); wait > 0 {
		sc.stop()
		sc.timer = time.AfterFunc(wait, e.merger.signal)
		return false
	}
	s, set, total := e.scrubSegment()
	if s == nil {
		sc.nextStep = now
		return false // sealing a segment signals the merger
	}
	defer set.release()
	n, ok := e.scrubStep(s)
	if ok {
		e.finishScrubStep(n, total)
	}
	return ok
}

// finishScrubStep counts a step of n bytes and schedules the next one. A late step does
// not delay the following ones.
func (e *Engine) finishScrubStep(n, total int64) {
	sc := &e.scrubber
	sc.nextStep = sc.nextStep.Add(e.scrubDuration(n, total))
	e.mu.Lock()
	defer e.mu.Unlock()
	e.scrubStats.Bytes += uint64(n)
	e.scrubStats.Done = e.scrubProgress()
}

// sealedByAge returns the sealed segments, oldest first, and their total size. The
// caller must hold mu.
func (e *Engine) sealedByAge() (sealed []*segment, total int64) {
	for _, s := range e.segments.byID {
		if s.sealed {
			sealed = append(sealed, s)
			total += int64(s.size)
		}
	}
	slices.SortFunc(sealed, func(a, b *segment) int { return cmp.Compare(a.id, b.id) })
	return sealed, total
}

// scrubStart returns the segment at which scrubbing starts, and the time at which a
// scrubber that ran all the time would have begun with it.
func (e *Engine) scrubStart(now time.Time) (logframe.Position, time.Time) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	sealed, total := e.sealedByAge()
	passed := float64(now.UnixNano()%int64(e.o.ScrubInterval)) / float64(e.o.ScrubInterval)
	offset := int64(float64(total) * passed)
	for _, s := range sealed {
		if offset < int64(s.size) {
			return logframe.Position{Segment: s.id}, now.Add(-e.scrubDuration(offset, total))
		}
		offset -= int64(s.size)
	}
	return logframe.Position{}, now
}

// scrubDuration returns the planned time for n of total bytes.
func (e *Engine) scrubDuration(n, total int64) time.Duration {
	return time.Duration(float64(e.o.ScrubInterval) * float64(n) / float64(total))
}

// scrubProgress returns which share of the sealed data the current pass has read. The
// caller must hold mu.
func (e *Engine) scrubProgress() float64 {
	sealed, total := e.sealedByAge()
	read := int64(0)
	for _, s := range sealed {
		switch at := e.scrubber.at; {
		case s.id < at.Segment:
			read += int64(s.size)
		case s.id == at.Segment:
			read += int64(at.Off)
		}
	}
	return float64(read) / float64(max(1, total))
}

// scrubSegment returns the segment to scrub, an acquired set that contains it, and the
// size of all sealed segments. If the current segment was merged, it continues with the
// next one. It returns nil if no segment is sealed.
func (e *Engine) scrubSegment() (s *segment, set *segmentSet, total int64) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	sc := &e.scrubber
	sealed, total := e.sealedByAge()
	if len(sealed) == 0 {
		return nil, nil, 0
	}
	i, _ := slices.BinarySearchFunc(sealed, sc.at.Segment, func(s *segment, id uint32) int { return cmp.Compare(s.id, id) })
	s = sealed[i%len(sealed)]
	if s.id != sc.at.Segment {
		sc.at, sc.damaged = logframe.Position{Segment: s.id}, false
	}
	if sc.reader.segment != s {
		sc.reader = scrubReader{segment: s, admit: func(bytes int) bool { return e.o.Background.Step(bytes, e.merger.quit) }}
	}
	return s, e.segments.acquire(), total
}

// scrubStep verifies the next frames of a segment, about scrubBytes or one larger
// frame. It returns the number of bytes read. ok is false if the engine closes.
func (e *Engine) scrubStep(s *segment) (n int64, ok bool) {
	sc := &e.scrubber
	r, from := &sc.reader, sc.at.Off
	if sc.at.Off == 0 {
		e.scrubHeader(s, r)
		sc.at.Off = logframe.SegmentHeaderBytes
	}
	for sc.at.Off < s.size && sc.at.Off-from < scrubBytes && !r.closing {
		end, err := e.scrubFrame(r, sc.at.Off)
		if r.closing {
			break
		}
		if err != nil {
			e.reportScrubDamage(s, "a frame is damaged outside of its values", sc.at.Off, err)
			end = s.size // the merge verifies the live values in the rest
		}
		sc.at.Off = end
	}
	if r.closing {
		return 0, false
	}
	n = int64(sc.at.Off - from)
	if sc.at.Off >= s.size {
		e.finishScrubSegment(s)
	}
	return n, true
}

// finishScrubSegment continues with the next segment. After the last one it ends the
// pass.
func (e *Engine) finishScrubSegment(s *segment) {
	sc := &e.scrubber
	e.mu.Lock()
	s.damaged = sc.damaged
	sealed, _ := e.sealedByAge()
	last := s.id == sealed[len(sealed)-1].id
	if last {
		e.scrubStats.Passes++
	}
	stats := e.scrubStats
	e.mu.Unlock()
	sc.at, sc.reader, sc.damaged = logframe.Position{Segment: s.id + 1}, scrubReader{}, false
	if last {
		sc.at.Segment = 0
		e.o.Logger.Info("scrub pass finished",
			"took", time.Since(sc.passStart), "bytes_since_start", stats.Bytes, "damaged_since_start", stats.Found)
		sc.passStart = time.Now()
		e.scrubManifest()
	}
}

func (e *Engine) countScrubDamage() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.scrubStats.Found++
}

// reportScrubDamage counts and logs damage that lost no current value.
func (e *Engine) reportScrubDamage(s *segment, what string, off uint32, cause error) {
	e.scrubber.damaged = true
	e.countScrubDamage()
	e.o.Logger.Error("scrubbing found damage; no value is lost, and the segment will be rewritten",
		"segment", segmentName(s.id), "offset", off, "what", what, "error", cause)
}

var (
	errHeader = errors.New("the header of the segment is damaged")
	errFrame  = errors.New("the header, a table or the footer of a frame is damaged")
)

// scrubHeader verifies the header of a segment and its hint file.
func (e *Engine) scrubHeader(s *segment, r *scrubReader) {
	if b, err := r.bytes(0, logframe.SegmentHeaderBytes); err != nil || !segmentHeaderIntact(b, s.id, s.salt) {
		if !r.closing {
			e.reportScrubDamage(s, "the header is damaged", 0, cmp.Or(err, errHeader))
		}
	}
	e.folder.dropCache(hintName(s.id))
	h, ok := e.hintOf(s)
	if !ok {
		e.reportScrubDamage(s, "the hint file is damaged", 0, errHint)
	}
	r.waitForAdmission(len(h.records) * recordMemory)
}

// scrubManifest verifies the manifest, and writes it again if a copy in it is damaged.
func (e *Engine) scrubManifest() {
	e.files.manifestMu.Lock()
	defer e.files.manifestMu.Unlock()
	b, err := e.folder.readDisk(manifestName)
	if err == nil {
		var damaged bool
		if _, damaged, err = decodeManifest(b); err == nil && !damaged {
			return
		}
	}
	e.countScrubDamage()
	e.o.Logger.Error("scrubbing found a damaged manifest; rewriting it", "error", err)
	e.writeManifest(nil)
}

// scrubFrame verifies the frame at offset off and returns the offset of the next one.
// An error means that something other than a value is damaged.
func (e *Engine) scrubFrame(r *scrubReader, off uint32) (end uint32, err error) {
	s := r.segment
	b, err := r.bytes(off, logframe.HeaderBytes)
	if err != nil {
		return 0, err
	}
	h, ok := logframe.ParseHeader(b, s.seed, off)
	if !ok || uint64(off)+h.Bytes() > uint64(s.size) {
		return 0, errFrame
	}
	end = off + uint32(h.Bytes())
	values := off + logframe.HeaderBytes + h.TableBytes
	if b, err = r.bytes(off+logframe.HeaderBytes, h.TableBytes); err != nil {
		return 0, err
	}
	if s.seed.Sum(off, b) != h.TableSum {
		return 0, errFrame
	}
	records, valueBytes, err := logframe.ReadTable(b, h.Base, values)
	if err != nil || valueBytes != uint64(h.ValueBytes) {
		return 0, errFrame
	}
	for i := range records {
		e.scrubValue(r, &records[i])
	}
	return end, scrubFrameEnd(r, off, end, h)
}

// scrubValue verifies the value of a record. If it is damaged and current, its key is
// marked as damaged.
func (e *Engine) scrubValue(p *scrubReader, r *logframe.Record) {
	if r.Kind != logframe.KindSet || p.closing {
		return
	}
	sum, err := p.sum(r.Off, r.Size)
	if p.closing || err == nil && sum == r.Sum {
		return
	}
	at := locationOf(*r, p.segment.id)
	if err = cmp.Or(err, errChecksum); e.isCurrent(r.Key, at) {
		e.scrubber.damaged = true
		e.countScrubDamage()
		e.markDamaged(indexEntry{key: r.Key, location: at}, err)
		return
	}
	e.reportScrubDamage(p.segment, "a replaced value is damaged", r.Off, err)
}

// isCurrent reports whether at is the location of the key's current record.
func (e *Engine) isCurrent(key string, l location) bool {
	e.mu.RLock()
	defer e.mu.RUnlock()
	current, ok := e.index.Get(key)
	return ok && current == l
}

// scrubFrameEnd verifies the second table, the padding and the footer of a frame.
func scrubFrameEnd(r *scrubReader, off, end uint32, h logframe.Header) error {
	s := r.segment
	second := off + logframe.HeaderBytes + h.TableBytes + h.ValueBytes
	b, err := r.bytes(second, h.TableBytes)
	if err != nil {
		return err
	}
	if s.seed.Sum(off, b) != h.TableSum {
		return errFrame
	}
	if b, err = r.bytes(second+h.TableBytes, end-second-h.TableBytes); err != nil {
		return err
	}
	padding, last := b[:len(b)-logframe.FooterBytes], b[len(b)-logframe.FooterBytes:]
	ft, ok := logframe.ParseFooter(last, s.seed, end)
	if !ok || ft != (logframe.Footer{Base: h.Base, Start: off, TableBytes: h.TableBytes, TableSum: h.TableSum}) || bytes.Count(padding, []byte{0}) < len(padding) {
		return errFrame
	}
	return nil
}

// scrubReader reads a segment from beginning to end through a window. Each read waits
// for admission.
type scrubReader struct {
	segment   *segment
	admit     func(bytes int) bool
	window    []byte // data that was read last
	start     uint32 // offset of the window
	closing   bool   // admission was refused because the engine closes
	droppedTo int64  // the page cache was dropped up to this offset
}

// waitForAdmission waits until n bytes of work are admitted. It returns false if the
// engine closes.
func (r *scrubReader) waitForAdmission(n int) bool {
	r.closing = r.closing || !r.admit(n)
	return !r.closing
}

var errClosing = errors.New("the engine is closing")

// bytes returns n bytes at offset off. They are valid until the next call.
func (r *scrubReader) bytes(off, n uint32) ([]byte, error) {
	if off >= r.start && uint64(off)+uint64(n) <= uint64(r.start)+uint64(len(r.window)) {
		return r.window[off-r.start:][:n], nil
	}
	if uint64(off)+uint64(n) > uint64(r.segment.size) {
		return nil, io.ErrUnexpectedEOF
	}
	err := r.read(off, min(max(n, scrubBytes), r.segment.size-off))
	if err != nil && !r.closing && len(r.window) != int(n) {
		err = r.read(off, n) // the unreadable part may be after the n bytes
	}
	if err != nil {
		r.window = nil
		return nil, err
	}
	return r.window[:n], nil
}

// read fills the window from the disk.
func (r *scrubReader) read(off, n uint32) error {
	if !r.waitForAdmission(int(n)) {
		return errClosing
	}
	r.dropCache(int64(off) + int64(n))
	r.start = off
	r.window = slices.Grow(r.window[:0], int(n))[:n]
	return r.segment.readAt(r.window, off)
}

// dropCache drops the segment's data up to end from the page cache, so that it is read
// from the disk. The cache may hold the correct data long after the disk damaged it. It
// drops more than the window, because the system also reads ahead.
func (r *scrubReader) dropCache(end int64) {
	if end > r.droppedTo {
		from := r.droppedTo
		r.droppedTo = (end + scrubDropBytes - 1) / scrubDropBytes * scrubDropBytes
		vfs.DropCache(r.segment.file, from, r.droppedTo-from)
	}
}

// sum returns the checksum of the n bytes at offset off.
func (r *scrubReader) sum(off, n uint32) (uint32, error) {
	sum := r.segment.seed.Sum(off, nil)
	for n > 0 {
		part := min(n, scrubBytes)
		b, err := r.bytes(off, part)
		if err != nil {
			return 0, err
		}
		sum = synced.Checksum(sum, b)
		off, n = off+part, n-part
	}
	return sum, nil
}
