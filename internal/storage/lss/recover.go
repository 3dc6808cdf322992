package lss

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Open opens the store in o.Folder, or creates it.
func Open(o Options) (*Engine, error) {
	o.Options, o.SegmentBytes = o.WithDefaults(), cmp.Or(o.SegmentBytes, DefaultSegmentBytes)
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("lss: %w", err)
	}
	e := &Engine{o: o, index: newIndex()}
	e.disk = vfs.NewFailStop(o.FS, e.onFailure, o.Buckets...)
	e.folder = folder{fs: e.disk, path: o.Folder}
	e.flusher = e.newFlusher()
	e.files.worker, e.merger.worker = newWorker(), newWorker()
	if err := e.start(); err != nil {
		e.release()
		return nil, fmt.Errorf("lss: %w", cmp.Or(e.failed(), err)) // later errors are consequences of the first one
	}
	go e.flusher.Run()
	o.OnLog(e.flusher)
	go e.files.run(e.manageFiles)
	go e.merger.run(e.mergeAndScrub)
	e.files.signal()
	e.merger.signal()
	e.close = sync.OnceValue(e.shutDown)
	return e, nil
}

// onFailure is called once, when the first write or sync fails.
func (e *Engine) onFailure(err error) {
	e.o.ReportFailure(err)
	// Wake the commits that wait for space, so that they fail. This needs a goroutine,
	// because the caller may hold mu.
	go func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.flusher.SpaceFreed()
	}()
}

// start creates an empty store or loads the existing one, and creates the active
// segment.
func (e *Engine) start() error {
	begin := e.load
	if e.o.Create {
		begin = e.create
	}
	if err := begin(); err != nil {
		return err
	}
	id := e.nextID
	e.nextID++
	active, err := e.createSegment(id)
	if err != nil {
		return err
	}
	e.active = active
	e.setSegments(e.segments.with(e.active))
	e.writeManifest(nil)
	e.releaseUnused()
	if e.marks, err = synced.Open(e.disk, e.o.Folder); err != nil {
		return err
	}
	return e.failed()
}

// release closes the files after a failed start. It does not recycle any, because the
// manifest may still list them.
func (e *Engine) release() {
	if e.marks != nil {
		_ = e.marks.Close() // the disk has failed
	}
	if e.segments != nil {
		e.segments.release()
		e.closeUnused()
	}
}

// create creates an empty store.
func (e *Engine) create() error {
	if _, err := e.folder.fs.Stat(e.folder.join(manifestName)); err == nil {
		return fmt.Errorf("%s already has a store", e.o.Folder)
	}
	if err := e.folder.fs.MkdirAll(e.o.Folder, 0o700); err != nil {
		return err
	}
	e.nextID = 1
	e.setSegments(map[uint32]*segment{})
	return vfs.SyncDir(e.folder.fs, e.folder.fs.PathDir(e.o.Folder))
}

// load reads the manifest and the segments, and builds the index.
func (e *Engine) load() error {
	b, err := e.folder.read(manifestName)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing; %s", storage.ErrDamaged, manifestName, storage.ReplaceDirectory)
	}
	if err != nil {
		return err
	}
	m, damaged, err := decodeManifest(b)
	if err != nil {
		return fmt.Errorf("%w: %s: %w; %s", storage.ErrDamaged, manifestName, err, storage.ReplaceDirectory)
	}
	if damaged {
		e.o.Logger.Error("one copy of the manifest is damaged; using the other")
	}
	loaded, err := e.loadSegments(m)
	if err != nil {
		return err
	}
	if err := e.removeUnknownFiles(m); err != nil {
		return err
	}
	e.buildIndex(loaded)
	return e.failed()
}

// removeUnknownFiles removes files that a crash has left and that the manifest does not
// list. It keeps free segment files for reuse.
func (e *Engine) removeUnknownFiles(m manifest) error {
	names, err := e.folder.fs.List(e.o.Folder)
	if err != nil {
		return err
	}
	known := m.files()
	if e.nextID = 1; len(m) > 0 {
		e.nextID = m[len(m)-1].id + 1
	}
	slices.Sort(names)
	for _, name := range names {
		switch {
		case known[name]:
		case strings.HasSuffix(name, ".free") && len(e.files.free) < maxFree:
			e.files.free = append(e.files.free, name)
		case isOwnFile(name):
			e.remove(name)
		}
	}
	return nil
}

// loadedSegment is a segment and what was read of it.
type loadedSegment struct {
	segment *segment
	hint    hint // valid if hasHint
	hasHint bool
	spans   []logframe.Span     // of a segment without a hint file
	bytes   []byte              // content of the file, if the segment was not sealed
	durable []logframe.Position // from the frame headers; the log was durable up to them
	valid   logframe.Contents   // of a segment without a hint file
}

// minLoaders is the smallest number of segments that are read at once. So one can be
// parsed while another waits for the disk.
const minLoaders = 4

// loadSegments reads all segments, several at once.
func (e *Engine) loadSegments(m manifest) ([]*loadedSegment, error) {
	e.setSegments(map[uint32]*segment{})
	all := make([]*loadedSegment, len(m))
	var group errgroup.Group
	group.SetLimit(max(minLoaders, runtime.GOMAXPROCS(0)))
	progress := newProgress(e.o.Logger, "segments", len(m))
	for i, u := range m {
		group.Go(func() (err error) {
			all[i], err = e.loadSegment(u)
			progress.add(1)
			return err
		})
	}
	err := group.Wait()
	segments := make(map[uint32]*segment)
	for _, l := range all {
		if l != nil {
			segments[l.segment.id] = l.segment
		}
	}
	e.setSegments(segments)
	if err != nil {
		return nil, err
	}
	return all, e.recoverSegments(all)
}

// loadSegment reads one segment: only its hint file if that is valid, otherwise all of
// it.
func (e *Engine) loadSegment(u manifestEntry) (*loadedSegment, error) {
	name := segmentName(u.id)
	f, err := e.openSegment(name, u.end != 0)
	if err != nil {
		return nil, err
	}
	l := &loadedSegment{segment: &segment{manifestEntry: u, seed: logframe.NewSalt(u.salt), file: f}}
	info, err := f.Stat()
	if err != nil {
		return l, err
	}
	l.segment.fileBytes.Store(info.Size())
	if u.end != 0 {
		if l.hint, l.hasHint = e.loadHint(u); l.hasHint {
			l.segment.filter = newFilter(l.hint.records)
			return l, nil
		}
	}
	b, err := e.folder.read(name)
	if err != nil {
		return l, fmt.Errorf("%s: %w", name, err)
	}
	if !segmentHeaderIntact(b, u.id, u.salt) {
		e.o.Logger.Error("segment header is damaged; using the manifest instead", "segment", name)
	}
	l.spans, l.durable = logframe.ParseFrames(b, l.segment.seed, u.end)
	if u.end == 0 {
		l.bytes = b
	}
	return l, nil
}

// openSegment opens the file of a segment. Sealed segments are opened read-only. Others
// must be writable, because recovery syncs them.
func (e *Engine) openSegment(name string, sealed bool) (vfs.File, error) {
	f, err := e.folder.fs.Open(e.folder.join(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		remedy := storage.ReplaceDirectory
		if !sealed {
			remedy = storage.AcceptLoss + ", and create the file empty"
		}
		return nil, &storage.Refusal{File: name, What: "the file is missing", Remedy: remedy}
	case err != nil || sealed:
		return f, err
	}
	if err := f.Close(); err != nil {
		return nil, err
	}
	return e.folder.fs.OpenReadWrite(e.folder.join(name), "")
}

// loadHint reads the hint file of a sealed segment. It returns false if the file is
// missing or damaged.
func (e *Engine) loadHint(u manifestEntry) (hint, bool) {
	h, err := e.folder.readHint(u)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		e.o.Logger.Error("hint file is damaged; reading the whole segment", "segment", segmentName(u.id), "error", err)
	}
	return h, err == nil
}

// recoverSegments finds out up to where each segment was durable, and recovers those
// without hint files. It marks empty segments as retired. It writes nothing unless all segments can be recovered.
func (e *Engine) recoverSegments(all []*loadedSegment) error {
	marks, err := synced.Read(e.disk, e.o.Folder, e.o.LogNote)
	if err != nil {
		return err
	}
	durable := make(map[uint32]uint32)
	for _, l := range all {
		for _, p := range l.durable {
			durable[p.Segment] = max(durable[p.Segment], p.Off)
		}
		durable[l.segment.id] = max(durable[l.segment.id], l.segment.syncedEnd(marks))
	}
	for _, l := range all {
		if err := l.findRecords(durable[l.segment.id], marks); err != nil {
			return err
		}
	}
	for _, l := range all {
		s := l.segment
		if l.hasHint {
			s.size = s.end
		} else if err := e.recoverSegment(l, durable[s.id]); err != nil {
			return fmt.Errorf("%s: %w", segmentName(s.id), err)
		}
		if s.retired {
			continue
		}
		s.minSeq = l.hint.minSeq
		s.flushed, s.sealed = true, true
		s.written.Store(s.size)
	}
	return e.failed()
}

// findRecords determines the valid records of a segment that has no hint file. It returns a storage.Refusal if the keys of
// synced records are unknown.
func (l *loadedSegment) findRecords(durable uint32, marks synced.Marks) (err error) {
	if l.hasHint {
		return nil
	}
	if l.bytes != nil {
		l.spans = logframe.ReparseEnd(l.spans, l.bytes, l.segment.seed, durable)
	}
	l.valid, err = logframe.RecoverRecords(l.spans, durable)
	if err != nil || l.valid.End < l.segment.syncedEnd(marks) {
		return l.segment.lostFrom(l.valid.End)
	}
	l.spans = nil
	return nil
}

// recoverSegment makes the valid records of a segment durable, and writes its hint file.
//
// All recovered records must be durable afterwards. After a crash of the process alone,
// some may only be in the page cache. A sync is not enough: after a failed sync, the
// system may treat unwritten pages as written. So recoverSegment first writes
// everything again that is not known to be durable.
func (e *Engine) recoverSegment(l *loadedSegment, durable uint32) error {
	s, c, bytes := l.segment, l.valid, l.bytes
	l.bytes = nil
	if c.Damaged > 0 {
		e.damaged += uint64(c.Damaged)
		e.o.Logger.Error("records are damaged; their keys have no value until they are written again",
			"segment", segmentName(s.id), "records", c.Damaged)
	}
	if len(c.Records) == 0 {
		s.retired = true
		return nil
	}
	if s.end == 0 {
		if from := max(durable, logframe.SegmentHeaderBytes); from < c.End {
			_, _ = s.file.WriteAt(bytes[from:c.End], int64(from)) // a failure is recorded by e.disk
		}
		_ = s.file.SyncData() // a failure is recorded by e.disk
	}
	s.size = c.End
	l.hint = newHint(s.id, s.salt, s.size, c.Records)
	s.filter = newFilter(l.hint.records)
	return e.folder.replace(hintName(s.id), l.hint.encode())
}

// buildIndex adds the latest record of each key to the index.
func (e *Engine) buildIndex(all []*loadedSegment) {
	segments := make(map[uint32]*segment)
	var runs []run
	total := 0
	for _, l := range all {
		if l.segment.retired {
			continue
		}
		segments[l.segment.id] = l.segment
		e.seq = max(e.seq, l.hint.maxSeq)
		runs = append(runs, run{segment: l.segment, records: l.hint.records})
		total += len(l.hint.records)
	}
	e.setSegments(segments)
	var keys arena
	progress := newProgress(e.o.Logger, "records", total)
	mergeRuns(runs, func(r logframe.Record, s *segment, taken int) {
		progress.add(taken)
		if r.Kind == logframe.KindDelete {
			return
		}
		key, p := keys.add(r.Key), locationOf(r, s.id)
		if p.damaged() {
			e.o.OnDamage([]byte(key))
		}
		e.index.Load(key, p)
		e.keyBytes += int64(len(key))
		s.liveBytes += recordBytes(len(key), p.valueBytes())
	})
}

// run has the remaining records of one segment, in key order.
type run struct {
	segment *segment
	records []logframe.Record
}

// less orders runs by the key of their first record. For equal keys the record with the
// larger sequence number comes first, and of two copies the one in the newer segment.
func (r run) less(other run) bool {
	a, b := &r.records[0], &other.records[0]
	if a.Key != b.Key {
		return a.Key < b.Key
	}
	if a.Seq != b.Seq {
		return a.Seq > b.Seq
	}
	return r.segment.id > other.segment.id
}

// skipOlder skips records that are followed by a newer one of the same key. It returns
// false if the run is empty.
func (r *run) skipOlder() bool {
	for len(r.records) > 1 && r.records[0].Key == r.records[1].Key {
		r.records = r.records[1:]
	}
	return len(r.records) > 0
}

// mergeRuns calls f with the latest record of each key, in key order. taken is the
// number of records that were processed since the last call.
func mergeRuns(runs []run, f func(r logframe.Record, s *segment, taken int)) {
	heap := runs[:0]
	for _, r := range runs {
		if r.skipOlder() {
			heap = append(heap, r)
		}
	}
	for i := len(heap)/2 - 1; i >= 0; i-- {
		siftDown(heap, i)
	}
	first := true
	var last string
	taken := 0
	for len(heap) > 0 {
		top := &heap[0]
		taken++
		if r := top.records[0]; first || r.Key != last {
			f(r, top.segment, taken)
			first, last, taken = false, r.Key, 0
		}
		top.records = top.records[1:]
		if !top.skipOlder() {
			heap[0] = heap[len(heap)-1]
			heap = heap[:len(heap)-1]
		}
		siftDown(heap, 0)
	}
}

// siftDown moves element i down until the heap is valid.
func siftDown(heap []run, i int) {
	for {
		child := 2*i + 1
		if child >= len(heap) {
			return
		}
		if child+1 < len(heap) && heap[child+1].less(heap[child]) {
			child++
		}
		if !heap[child].less(heap[i]) {
			return
		}
		heap[i], heap[child] = heap[child], heap[i]
		i = child
	}
}

// progress logs the progress of an opening that takes long.
type progress struct {
	log   *slog.Logger
	what  string
	total int

	mu         sync.Mutex // guards the fields below
	done       int
	sinceCheck int       // done since the clock was last read
	last       time.Time // time of the last log line, or of the start
}

const (
	// progressEvery is the time between two log lines, and before the first one.
	progressEvery = time.Second
	// progressStep is the number of small items after which the clock is read. Reading
	// it costs more than one item.
	progressStep = 4096
)

func newProgress(log *slog.Logger, what string, total int) *progress {
	return &progress{log: log, what: what, total: total, last: time.Now()}
}

func (p *progress) add(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += n
	if p.sinceCheck += n; p.sinceCheck < progressStep && p.total > progressStep {
		return
	}
	p.sinceCheck = 0
	if now := time.Now(); now.Sub(p.last) >= progressEvery {
		p.last = now
		p.log.Info("opening the store", p.what, p.done, "of", p.total)
	}
}
