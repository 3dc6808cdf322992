package writeback

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	// minPieceShare is the part of a segment below which a piece of a write-back is not worth a file of its own.
	minPieceShare = 64
	// usualStripes is more than the number of stripes that most batches write to.
	usualStripes = 128
)

// Options configure a Log. All but ContinuedBytes and Pieces are required.
type Options struct {
	Disk   *vfs.FailStop
	Folder string
	Marks  *synced.Writer
	// First is the result of Found.Replay.
	First uint32
	// SegmentBytes limits the size of a segment, and the memory of its table. A larger batch gets a segment of its own.
	SegmentBytes int
	// ContinuedBytes is further space in each segment, for the beginnings of continued values (kvstore.Write.Kept).
	ContinuedBytes int
	// Prepare is called before the log creates its first file. It must make all earlier commits of the engine durable.
	Prepare func() error
	// WriteBack makes sorted writes durable in the engine, in one atomic step. They come in consecutive pieces, which it may read
	// concurrently. Each piece has a write.
	WriteBack func(pieces []iter.Seq[kvstore.Write]) error
	// Pieces limits the number of these pieces. 0 means one.
	Pieces int
}

// Log is the log of an open engine. It is safe for concurrent use.
type Log struct {
	o        Options
	salt     uint64
	begun    atomic.Bool
	settling atomic.Int32 // calls of Settle that run
	writer   writer
	running  sync.WaitGroup // the write-back

	mu         sync.RWMutex // guards the fields below
	flusher    *groupcommit.Flusher[logframe.Group]
	active     *segment
	sealed     *segment // is empty unless it is being written back
	buffers    logframe.Buffers
	frame      []logframe.Write // memory for the next batch
	writeBacks uint64
}

// segment is a part of the log, with the table of its writes.
type segment struct {
	table
	end       logframe.Position
	salt      logframe.Salt
	bytes     int           // counts against Options.SegmentBytes
	continued int           // bytes that count against Options.ContinuedBytes
	retired   chan struct{} // is closed when the write-back has ended or failed
}

// New returns an empty log. It writes nothing before the first commit.
func New(o Options) *Log {
	l := &Log{o: o, salt: rand.Uint64(), sealed: &segment{table: newTable()}}
	l.writer.log, l.active = l, l.newSegment(o.First)
	l.flusher = groupcommit.New(groupcommit.Options[logframe.Group]{
		Lock: &l.mu, FlushBytes: logframe.FlushBytes, GroupBytes: logframe.GroupBytes, Failed: l.failed,
		New: l.newGroup, Write: l.writer.write, Written: l.written,
	})
	go l.flusher.Run()
	return l
}

func (l *Log) newSegment(number uint32) *segment {
	return &segment{
		table: newTable(), end: logframe.Position{Segment: number, Off: logframe.SegmentHeaderBytes},
		salt: state{salt: l.salt}.saltOf(number), retired: make(chan struct{}),
	}
}

func (l *Log) newGroup() logframe.Group {
	return logframe.Group{Start: l.active.end, Salt: l.active.salt, Frames: l.buffers.Take()}
}

func (l *Log) folder() Folder { return Folder{l.o.Disk, l.o.Folder} }

func (l *Log) failed() error { return storage.AsFailure(l.o.Disk.Err()) }

// check stops the engine after an error.
func (l *Log) check(err error) {
	if err != nil {
		l.o.Disk.Fail(err)
	}
}

// Flusher returns the flusher of the log.
func (l *Log) Flusher() storage.Log { return l.flusher }

// HasBegun reports whether the log has got a commit. It must then get all later ones.
func (l *Log) HasBegun() bool { return l.begun.Load() }

// Commit is that of storage.Engine, without kvstore.Bulk.
func (l *Log) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	size := logframe.FrameBytes(nil)
	for i := range batch {
		size += 2*len(batch[i].Key) + len(batch[i].Value) - batch[i].Kept + entryBytes
	}
	if int64(size) > logframe.MaxFrameBytes {
		l.check(fmt.Errorf("a batch takes %d bytes in the log; the limit is %d bytes", size, int64(logframe.MaxFrameBytes)))
	}
	unsorted := make([]*stripe, 0, usualStripes)
	unsorted, later, err := l.enter(batch, size, d, done, unsorted)
	for _, s := range unsorted {
		s.sort()
	}
	if !later {
		done(err)
	}
}

// enter is the part of a commit that needs l.mu. It appends the stripes that the caller must sort to unsorted. later is the result of
// Flusher.Complete.
func (l *Log) enter(batch []kvstore.Write, size int, d kvstore.Durability, done func(error), unsorted []*stripe) (_ []*stripe, later bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.begun.Swap(true) {
		d = kvstore.Sync // so that it completes after Prepare, and so after the earlier commits
	}
	if len(batch) > 0 {
		unsorted, err = l.append(batch, size, unsorted)
	} else {
		err = l.failed()
	}
	return unsorted, l.flusher.Complete(d, err, done), err
}

// append adds a batch to the log and the table. The caller holds l.mu.
func (l *Log) append(batch []kvstore.Write, size int, unsorted []*stripe) ([]*stripe, error) {
	if err := l.flusher.WaitForSpace(size, l.makeSpace); err != nil {
		return nil, err
	}
	beginnings := 0 // bytes of continued values that the segment lacked
	for i := range batch {
		w := &batch[i]
		logged := logframe.Write{Key: unsafe.String(unsafe.SliceData(w.Key), len(w.Key)), Value: w.Value}
		switch {
		case w.Delete:
			logged.Kind, logged.Value = logframe.KindDelete, nil
		case w.Kept > 0 && continues(w, l.active.valueOf(w.Key)):
			logged.Kind, logged.Value = logframe.KindAppend, w.Value[w.Kept:]
		default:
			beginnings += w.Kept
		}
		l.frame = append(l.frame, logged)
		if s := l.active.add(w); s != nil {
			unsorted = append(unsorted, s)
		}
	}
	g := &l.flusher.Add(size + beginnings).Content
	g.Append(l.frame)
	l.active.end.Off = g.End()
	l.count(size, beginnings)
	clear(l.frame)
	l.frame = l.frame[:0]
	return unsorted, nil
}

// continues reports whether the bytes that a write keeps are the previous value of its key.
func continues(w *kvstore.Write, previous []byte) bool {
	return w.Kept == len(previous) && &w.Value[0] == &previous[0]
}

// count adds a batch to the size of the active segment.
func (l *Log) count(size, beginnings int) {
	// Each large key that is in use enters each segment once as a whole. If these copies filled the segment, the next one would
	// need them again, and almost every change would write its whole key. So they have space of their own.
	inOwnSpace := min(beginnings, l.o.ContinuedBytes-l.active.continued)
	l.active.continued += inOwnSpace
	l.active.bytes += size + beginnings - inOwnSpace
}

// makeSpace reports whether size more bytes fit into the active segment. It begins the next segment if that helps.
func (l *Log) makeSpace(size int) bool {
	return l.active.bytes == 0 || l.active.bytes+size <= l.o.SegmentBytes || l.seal()
}

// seal begins the next segment. It returns false if the previous one is still being written back. The caller holds l.mu.
func (l *Log) seal() bool {
	if l.sealed.bytes > 0 {
		return false
	}
	l.flusher.Seal()
	l.sealed, l.active = l.active, l.newSegment(l.active.end.Segment+1)
	return true
}

// written starts the write-back when the last group of a segment is durable.
func (l *Log) written(g *groupcommit.Group[logframe.Group]) {
	l.buffers.Keep(g.Content.Frames)
	if s := l.sealed; g.Sealed {
		l.running.Go(func() { l.writeBack(s) })
	}
}

// writeBack gives the writes of the sealed segment to the engine, and retires the segment.
func (l *Log) writeBack(s *segment) {
	defer close(s.retired)
	if l.failed() == nil {
		l.check(l.o.WriteBack(s.split(l.o.Pieces, l.o.SegmentBytes/minPieceShare)))
	}
	l.check(l.folder().save(state{first: s.end.Segment + 1, salt: l.salt})) // the disk drops it after a failure
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed() == nil { // otherwise running reads still need the table
		l.sealed = &segment{table: newTable()}
		l.writeBacks++
	}
	l.flusher.SpaceFreed()
}

// IsPressed reports whether a write-back must not pause: somebody waits for it, or commits may soon have to.
func (l *Log) IsPressed() bool {
	const pressedShare = 4 // the part of the active segment that may fill during the pauses
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.settling.Load() > 0 || l.active.bytes >= l.o.SegmentBytes/pressedShare
}

// Settle makes all commits durable, and writes those back that have a key in [from, to). A nil to is the end of the store.
func (l *Log) Settle(from, to []byte) error {
	if !l.HasBegun() {
		return nil
	}
	l.settling.Add(1)
	defer l.settling.Add(-1)
	for isLast := false; !isLast && l.failed() == nil; {
		var s *segment
		if s, isLast = l.nextToSettle(from, to); s != nil {
			<-s.retired
		}
	}
	return l.Sync()
}

// Sync makes all commits durable.
func (l *Log) Sync() error {
	if !l.HasBegun() {
		return nil
	}
	done := make(chan error, 1)
	l.Commit(nil, kvstore.Sync, func(err error) { done <- err })
	return <-done
}

// nextToSettle returns the segment for whose write-back Settle must wait, or nil. isLast is false if another one follows.
func (l *Log) nextToSettle(from, to []byte) (s *segment, isLast bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.active.overlaps(from, to):
		isLast = l.seal()
		return l.sealed, isLast
	case l.sealed.overlaps(from, to):
		return l.sealed, true
	}
	return nil, true
}

// Get returns the value of a key, or nil if the key is deleted. If found is false, the engine has the latest write of the key.
func (l *Log) Get(key []byte) (value []byte, found bool) {
	wanted := entryOf(key)

	// An earlier Get may have seen the first writes of a commit. The lock waits until that commit has queued the others too.
	l.mu.RLock()
	newer, older := l.active.stripeOf(wanted), l.sealed.stripeOf(wanted)
	l.mu.RUnlock()

	if value, found = newer.get(wanted); found {
		return value, true
	}
	return older.get(wanted)
}

// Range returns the sorted writes that a scan must merge with a snapshot of the engine. snapshot must take that snapshot, and must
// not wait.
func (l *Log) Range(from, to []byte, limit kvstore.Limit, snapshot func()) []kvstore.Write {
	l.mu.RLock()
	defer l.mu.RUnlock()
	snapshot()
	return mergeRange(l.active.table, l.sealed.table, from, to, limit)
}

// AddStats adds the log's share to the stats of its engine.
func (l *Log) AddStats(stats *storage.Stats) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	files := l.writer.fileBytes[0].Load() + l.writer.fileBytes[1].Load()
	stats.DiskBytes += files
	stats.LogBytes += min(files, int64(l.active.end.Off)+int64(l.sealed.end.Off))
	stats.MemoryBytes += int64(l.active.bytes + l.active.continued + l.sealed.bytes + l.sealed.continued + l.flusher.Buffered())
	stats.Flushes += l.writeBacks
}

// Stalls returns how often and how long commits have waited.
func (l *Log) Stalls() storage.Stalls {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.flusher.Stalls()
}

// Close makes all commits durable, and waits for a running write-back. The next start replays the rest.
func (l *Log) Close() {
	l.flusher.Close()
	l.running.Wait()
	l.writer.close()
}
