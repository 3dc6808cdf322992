package lss

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Check verifies a store that is not open. It reads all records and reports the current
// value of every key. It changes nothing. It has the content of one segment in memory at
// a time, and the keys of all records.
//
// A fault is what a start would find, and damage to data that is stored twice. The
// damaged value of a replaced record is a fault too, unless the engine already knows
// about it. Then the record only waits to be merged.
func Check(files vfs.FS, dir string, x storage.Examiner) error {
	c := &checker{folder: folder{fs: files, path: dir}, x: x, durable: make(map[uint32]uint32)}
	m, ok, err := c.readManifest()
	if err != nil || !ok {
		return err
	}
	if c.marks, err = synced.Read(files, dir, x.Note); err != nil {
		return fmt.Errorf("lss: %w", err)
	}
	if err := c.checkFiles(m); err != nil {
		return err
	}
	for _, u := range slices.Backward(m) { // later segments say up to where earlier ones were durable
		c.checkSegment(u)
	}
	if !c.keysUnknown {
		c.reportPairs()
	}
	return nil
}

type checker struct {
	folder  folder
	x       storage.Examiner
	marks   synced.Marks
	durable map[uint32]uint32 // up to where each segment was durable, by its ID

	done, total int64
	keysUnknown bool // the keys of some frames could not be read

	runs []run
	lost []lostValue
}

// lostValue is a record whose value is lost.
type lostValue struct {
	logframe.Record
	segment uint32
	reason  string
	noticed bool // the engine already knows about it
	current bool // no later record has replaced it
}

func (c *checker) fault(cost storage.Cost, file string, off int64, what string) {
	c.x.Fault(storage.Fault{File: file, Offset: off, What: what, Cost: cost})
}

func (c *checker) progress(bytes int64) {
	c.done += bytes
	c.x.Progress(c.done, c.total)
}

// readManifest reads the manifest. ok is false if it is lost, so that nothing else can
// be checked.
func (c *checker) readManifest() (m manifest, ok bool, err error) {
	b, err := c.folder.readDisk(manifestName)
	if err != nil {
		c.fault(storage.CostStore, manifestName, -1, "cannot read the manifest: "+err.Error())
		return nil, false, nil //nolint:nilerr // it is reported as damage
	}
	m, damaged, err := decodeManifest(b)
	if errors.Is(err, storage.ErrForeign) {
		return nil, false, fmt.Errorf("lss: %s: %w", manifestName, err)
	}
	if err != nil {
		c.fault(storage.CostStore, manifestName, 0, "both of its copies are damaged")
		return nil, false, nil //nolint:nilerr // it is reported as damage
	}
	if damaged {
		c.fault(storage.CostNothing, manifestName, 0, "one copy of the manifest is damaged; the other is intact")
	}
	return m, true, nil
}

// checkFiles adds up the sizes of the files that the manifest lists, and notes unknown
// ones. The next start removes or reuses other files of the engine.
func (c *checker) checkFiles(m manifest) error {
	names, err := c.folder.fs.List(c.folder.path)
	if err != nil {
		return fmt.Errorf("lss: %w", err)
	}
	slices.Sort(names)
	listed := m.files()
	for _, name := range names {
		info, err := c.folder.fs.Stat(c.folder.join(name))
		switch {
		case err == nil && listed[name]:
			c.total += info.Size()
		case !listed[name] && !isOwnFile(name) && name != synced.FileName:
			c.x.Note(name, "the file does not belong to this engine")
		}
	}
	c.progress(int64(len(m.encode())))
	return nil
}

// checkSegment checks one segment and its hint file.
func (c *checker) checkSegment(u manifestEntry) {
	name := segmentName(u.id)
	b, err := c.folder.readDisk(name)
	if err != nil {
		c.fault(storage.CostStore, name, -1, "cannot read the segment: "+err.Error())
		c.keysUnknown = true
		return
	}
	defer c.progress(int64(len(b)))
	if !segmentHeaderIntact(b, u.id, u.salt) {
		c.fault(storage.CostNothing, name, 0, "the segment header is damaged; the manifest has the same data")
	}
	found, positions := logframe.ParseFrames(b, logframe.NewSalt(u.salt), u.end)
	for _, p := range positions {
		c.durable[p.Segment] = max(c.durable[p.Segment], p.Off)
	}
	durable := max(u.syncedEnd(c.marks), c.durable[u.id])
	if u.end == 0 {
		found = logframe.ReparseEnd(found, b, logframe.NewSalt(u.salt), durable)
	}
	s := c.checkFrames(u, found, durable)
	if end := u.syncedEnd(c.marks); s.end < end {
		s.intact, s.keysUnknown = false, true
		c.fault(storage.CostNothing, name, int64(s.end), fmt.Sprintf("the bytes up to offset %d are missing", end))
	}
	c.checkHint(u, &s)
	if len(s.records) > 0 {
		slices.SortFunc(s.records, byKey)
		c.runs = append(c.runs, run{segment: &segment{manifestEntry: u}, records: s.records})
	}
}

// checkedSegment is the result of checkFrames.
type checkedSegment struct {
	records     []logframe.Record
	end         uint32 // offset after the last span that is not a torn write
	intact      bool   // no frame is damaged
	keysUnknown bool   // the keys of a part of it are lost
}

// checkFrames checks the frames of a segment as RecoverRecords does. But it continues
// after unreadable bytes, where RecoverRecords returns an error.
func (c *checker) checkFrames(u manifestEntry, found []logframe.Span, durable uint32) checkedSegment {
	s := checkedSegment{intact: true, end: logframe.SegmentHeaderBytes}
	for i := range found {
		f := &found[i]
		switch {
		case f.End > durable && f.Unreadable:
			return s // the end of the log, or a torn write
		case f.End > durable && !f.Intact:
			c.x.Note(segmentName(u.id), fmt.Sprintf("offset %d has an invalid last record: a torn write or damage", f.Start))
			return s
		case f.Unreadable || !f.HasRecords:
			s.intact, s.keysUnknown = false, true
			c.fault(storage.CostNothing, segmentName(u.id), int64(f.Start), fmt.Sprintf("the bytes up to offset %d are unreadable", f.End))
		default:
			c.checkFrame(u, f, &s)
		}
		s.end = f.End
	}
	return s
}

// checkFrame checks one frame whose records are known.
func (c *checker) checkFrame(u manifestEntry, f *logframe.Span, s *checkedSegment) {
	lost := false
	for _, r := range f.Records {
		if r.Kind == logframe.KindDamaged && r.Size > 0 {
			lost = true
			c.lost = append(c.lost, lostValue{Record: r, segment: u.id, reason: "the checksum of its value is wrong"})
		}
	}
	if !f.Intact {
		s.intact = false
	}
	if !f.Intact && !lost {
		c.fault(storage.CostNothing, segmentName(u.id), int64(f.Start), "a frame is damaged outside of its values; no value is lost")
	}
	s.records = append(s.records, f.Records...)
}

// checkHint checks the hint file of a segment. If some keys of the segment are lost, it
// takes all records from the hint file.
func (c *checker) checkHint(u manifestEntry, s *checkedSegment) {
	h, why := c.readHint(u)
	if why != "" {
		c.fault(storage.CostNothing, hintName(u.id), 0, why+"; the segment has the same data")
	}
	switch {
	case h == nil && s.keysUnknown:
		c.fault(storage.CostStore, segmentName(u.id), -1, "the keys in the unreadable part are unknown")
		c.keysUnknown = true
	case h == nil:
	case s.keysUnknown:
		s.records = h.records
	case s.intact:
		own := newHint(u.id, u.salt, u.end, s.records)
		if !bytes.Equal(own.encode(), h.encode()) {
			c.fault(storage.CostStore, hintName(u.id), 0, "the hint file differs from its segment, and neither is damaged: this is a bug")
		}
	default:
		c.markNoticed(u.id, h)
	}
}

// readHint returns the hint of a segment, or nil if there is none. The second result
// says what is wrong with the file.
func (c *checker) readHint(u manifestEntry) (*hint, string) {
	b, err := c.folder.readDisk(hintName(u.id))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, "" // the next start creates it
	case err != nil:
		return nil, "cannot read the hint file: " + err.Error()
	case u.end == 0:
		return nil, "" // the segment is not sealed; the next start writes the file again
	}
	c.progress(int64(len(b)))
	h, err := u.decodeHint(b)
	if err != nil {
		return nil, "the hint file is damaged"
	}
	return &h, ""
}

// markNoticed marks the lost values of a segment that were already lost when the engine
// wrote the hint file.
func (c *checker) markNoticed(segment uint32, h *hint) {
	for i := range c.lost {
		l := &c.lost[i]
		if l.segment != segment {
			continue
		}
		for _, r := range ofKey(h.records, l.Key) {
			l.noticed = l.noticed || r.Seq == l.Seq && r.Kind == logframe.KindDamaged
		}
	}
}

// ofKey returns the records of a key. records must be sorted by key.
func ofKey(records []logframe.Record, key string) []logframe.Record {
	from := sort.Search(len(records), func(i int) bool { return records[i].Key >= key })
	to := from
	for to < len(records) && records[to].Key == key {
		to++
	}
	return records[from:to]
}

// reportPairs reports the current value of each key, and finds out which lost values
// are current.
func (c *checker) reportPairs() {
	files := valueReader{folder: c.folder, open: make(map[uint32]*segment)}
	defer files.close()
	for i := range c.lost {
		l := &c.lost[i]
		for _, r := range c.runs {
			for _, later := range ofKey(r.records, l.Key) {
				l.noticed = l.noticed || later.Seq > l.Seq && later.Kind == logframe.KindDamaged
			}
		}
	}
	known := make(map[logframe.Position]int, len(c.lost))
	for i, l := range c.lost {
		known[logframe.Position{Segment: l.segment, Off: l.Off}] = i
	}
	mergeRuns(slices.Clone(c.runs), func(r logframe.Record, s *segment, _ int) {
		at := logframe.Position{Segment: s.id, Off: r.Off}
		i, isKnown := known[at]
		switch {
		case r.Kind == logframe.KindDelete:
		case r.Kind == logframe.KindDamaged && isKnown && r.Seq == c.lost[i].Seq:
			c.lost[i].current = true
		case r.Kind == logframe.KindDamaged:
			c.lost = append(c.lost, lostValue{Record: r, segment: s.id, current: true, reason: "its value was lost earlier, and no other node has restored it yet"})
		default:
			value, err := files.read(s.manifestEntry, r)
			if err != nil {
				c.lost = append(c.lost, lostValue{Record: r, segment: s.id, current: true, reason: err.Error()})
				return
			}
			c.x.Pair([]byte(r.Key), value)
		}
	})
	c.reportLost()
}

// reportLost reports all lost values.
func (c *checker) reportLost() {
	for _, l := range c.lost {
		name := segmentName(l.segment)
		switch {
		case l.current:
			c.x.Fault(storage.Fault{File: name, Offset: int64(l.Off), Key: []byte(l.Key), What: l.reason, Cost: storage.CostRecord})
		case l.noticed:
			c.x.Note(name, fmt.Sprintf("offset %d has a damaged value that the engine already knows about", l.Off))
		default:
			c.fault(storage.CostNothing, name, int64(l.Off), "a replaced value is damaged")
		}
	}
}

// valueReader reads values of segments and keeps their files open.
type valueReader struct {
	folder folder
	open   map[uint32]*segment
}

func (r valueReader) read(u manifestEntry, rec logframe.Record) ([]byte, error) {
	s, ok := r.open[u.id]
	if !ok {
		f, err := r.folder.fs.Open(r.folder.join(segmentName(u.id)))
		if err != nil {
			return nil, err
		}
		s = &segment{manifestEntry: u, seed: logframe.NewSalt(u.salt), file: f}
		r.open[u.id] = s
	}
	return s.read(locationOf(rec, u.id))
}

func (r valueReader) close() {
	for _, s := range r.open {
		_ = s.close() // they were only read
	}
}
