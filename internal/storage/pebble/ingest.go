package pebble

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	pebblefs "github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/semaphore"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/storage/writeback"
)

const (
	// tempSuffix ends the name of a table that is being written. Pebble removes such files when it opens a store.
	tempSuffix = ".dbtmp"
	// metricsPause is the time between two looks at pebble's metrics while an ingest waits for a flush or a compaction.
	metricsPause = 2 * time.Millisecond
	// allParts limits the ingests that write their tables at a time. Each shard may begin one, and each needs buffers and a compressor.
	allParts = maxWorkers
)

// ingester writes each batch with kvstore.Bulk as one table of the last level, without the log and without compactions.
//
// A table can only go there if no level above has keys of its range. So it also gets the pairs that the store has in
// this range, and pebble removes these from all levels in the same step. Nobody may use the range meanwhile.
type ingester struct {
	db      *pebble.DB
	disk    *vfs.FailStop
	filter  *keyFilter
	folder  string
	log     *writeback.Log
	pacer   *pacer
	files   atomic.Uint64 // the number of the latest one
	work    sync.WaitGroup
	turn    chan struct{} // has an element while a table is installed
	closing chan struct{}
	// tables keeps write-backs and ingests apart. An ingest holds one part of it, and a write-back allParts.
	tables      *semaphore.Weighted
	compression *compressionChooser

	firstLevel, lastLevel sstable.WriterOptions

	mu      sync.Mutex                // is held to replace running
	running atomic.Pointer[[]*ingest] // immutable
}

// ingest is a batch that is not durable yet.
type ingest struct {
	pebble.KeyRange
	ended chan struct{}
}

func (e *Engine) newIngester(o Options, pace *pacer) *ingester {
	library := o.pebbleOptions(e.disk, nil, new(stallCounter), new(pacer))
	library.EnsureDefaults()
	g := &ingester{
		db: e.db, disk: e.disk, filter: e.filter, log: e.log, compression: e.compression, pacer: pace, folder: o.Folder,
		turn: make(chan struct{}, 1), closing: make(chan struct{}), tables: semaphore.NewWeighted(allParts),
		firstLevel: library.MakeWriterOptions(0, e.db.TableFormat()),
		lastLevel:  library.MakeWriterOptions(len(library.Levels)-1, e.db.TableFormat()),
	}
	g.running.Store(new([]*ingest))
	return g
}

// awaitKey waits for the ingest whose range has a key.
func (g *ingester) awaitKey(key []byte) {
	for _, i := range *g.running.Load() {
		if key := toPebbleKey(key); bytes.Compare(i.Start, key) <= 0 && bytes.Compare(key, i.End) < 0 {
			<-i.ended
		}
	}
}

// awaitRange waits for the ingests that overlap [from, to). A nil to is the end of the store.
func (g *ingester) awaitRange(from, to []byte) {
	for _, i := range *g.running.Load() {
		if bytes.Compare(toPebbleKey(from), i.End) < 0 && (to == nil || bytes.Compare(i.Start, toPebbleKey(to)) < 0) {
			<-i.ended
		}
	}
}

// changeRunning replaces the list of running ingests by a changed copy.
func (g *ingester) changeRunning(change func([]*ingest) []*ingest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	running := change(slices.Clone(*g.running.Load()))
	g.running.Store(&running)
}

// begin starts to ingest a batch.
func (g *ingester) begin(batch []kvstore.Write, done func(error)) {
	batch = slices.Clone(batch)
	slices.SortFunc(batch, func(a, b kvstore.Write) int { return bytes.Compare(a.Key, b.Key) }) // encryption may change the order
	first, end := batch[0].Key, keyAfter(batch[len(batch)-1].Key)
	g.awaitRange(first, end)
	i := &ingest{pebble.KeyRange{Start: toPebbleKey(first), End: toPebbleKey(end)}, make(chan struct{})}
	g.changeRunning(func(all []*ingest) []*ingest { return append(all, i) })
	g.work.Go(func() {
		if g.disk.Err() == nil {
			if err := g.ingest(batch, i.KeyRange); err != nil {
				g.disk.Fail(err)
			}
		}
		g.changeRunning(func(all []*ingest) []*ingest { return slices.DeleteFunc(all, func(o *ingest) bool { return o == i }) })
		close(i.ended)
		g.compression.update(g.db.Metrics().DiskSpaceUsage())
		g.awaitLevel0()
		done(storage.AsFailure(g.disk.Err()))
	})
}

// ingest replaces a range of the store by a table with its pairs and those of a sorted batch.
func (g *ingester) ingest(batch []kvstore.Write, span pebble.KeyRange) error {
	if err := g.settle(batch, span); err != nil {
		return err
	}

	// The table replaces all that pebble has in its range. What a write-back added there after fill has read it would be lost.
	defer g.holdTables(1)()

	level := g.lastLevel
	if g.compression.hasAmpleSpace.Load() {
		level = g.firstLevel
	}
	path := g.newPath()
	table, err := g.createTable(path, level, func() bool { return true }) // requests for its keys wait
	if err != nil {
		return err
	}
	if err := cmp.Or(g.fill(table, batch, span), table.Close()); err != nil {
		return err
	}
	// The table has the effects of earlier batches in its range. A crash must not lose their other writes.
	if err := g.db.LogData(nil, pebble.Sync); err != nil {
		return err
	}
	g.filter.addDuring(slices.Values(batch), func() {
		err = g.install(func() error {
			_, err := g.db.IngestAndExcise(context.Background(), []string{path}, nil, nil, span)
			return err
		})
	})
	return err
}

// settle makes all commits durable, and takes the keys of a batch out of the log, where they would hide the ingested values.
func (g *ingester) settle(batch []kvstore.Write, span pebble.KeyRange) error {
	for i := range batch {
		if _, isLogged := g.log.Get(batch[i].Key); isLogged {
			return g.log.Settle(fromPebbleKey(span.Start), fromPebbleKey(span.End))
		}
	}
	// Other keys of the range may stay there. Beside clients, most ingests would otherwise cause a write-back, and every
	// fourth write-back a compaction.
	return g.log.Sync()
}

// holdTables takes parts of the lock g.tables, and returns the function that releases them.
func (g *ingester) holdTables(parts int64) (release func()) {
	_ = g.tables.Acquire(context.Background(), parts) // fails only if the context ends
	return func() { g.tables.Release(parts) }
}

func (g *ingester) newPath() string {
	return g.disk.PathJoin(g.folder, fmt.Sprintf("temporary.%06d%s", g.files.Add(1), tempSuffix))
}

// createTable creates a table whose writer rests beside clients, unless isUrgent returns true.
func (g *ingester) createTable(path string, level sstable.WriterOptions, isUrgent func() bool) (*sstable.Writer, error) {
	f, err := g.disk.Create(path, pebblefs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	f = pebblefs.NewSyncingFile(f, pebblefs.SyncingFileOptions{BytesPerSync: bytesPerSync})
	return sstable.NewWriter(objstorageprovider.NewFileWritable(g.pacer.pace(f, isUrgent)), level), nil
}

// install calls add, which gives tables to pebble. It waits for a flush that runs, which it would cancel. Also, if several
// tables queued behind a flush, pebble would let all commits wait for it.
func (g *ingester) install(add func() error) error {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	g.await(nil, func(m *pebble.Metrics) bool { return m.Flush.NumInProgress == 0 })
	if err := g.disk.Err(); err != nil {
		return err
	}
	return add()
}

// fill writes a sorted batch to a table, and the other pairs that the store has in its range.
func (g *ingester) fill(table *sstable.Writer, batch []kvstore.Write, span pebble.KeyRange) (err error) {
	stored, err := g.db.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, stored.Close()) }()
	stored.First()
	for _, w := range batch {
		key := toPebbleKey(w.Key)
		for ; stored.Valid() && bytes.Compare(stored.Key(), key) <= 0; stored.Next() {
			value, err := stored.ValueAndErr()
			if err == nil && !bytes.Equal(stored.Key(), key) {
				err = table.Set(stored.Key(), value)
			}
			if err != nil {
				return err
			}
		}
		if err := table.Set(key, w.Value); err != nil {
			return err
		}
	}
	return nil
}

// awaitLevel0 waits for a compaction of level 0 that is due. It covers all keys, so each ingest cancels it. Without this
// pause, level 0 would grow until commits wait.
func (g *ingester) awaitLevel0() {
	before := int32(0)
	g.await(g.closing, func(m *pebble.Metrics) bool {
		depth := m.Levels[0].Sublevels
		over := depth < max(before, l0CompactionTables/2) || before > 0 && m.Compact.NumInProgress == 0
		before = depth
		return over
	})
}

// await waits until a condition is met, the engine has failed, or stop is closed.
func (g *ingester) await(stop <-chan struct{}, met func(*pebble.Metrics) bool) {
	for g.disk.Err() == nil && !met(g.db.Metrics()) {
		select {
		case <-stop:
			return
		case <-time.After(metricsPause):
		}
	}
}

// close waits for the running ingests. begin must not be called any more.
func (g *ingester) close() {
	close(g.closing)
	g.work.Wait()
}

// moveFS lets pebble take a new table by renaming it. Pebble asks for a hard link, which some file systems lack, and then
// removes the old name.
type moveFS struct{ vfs.FS }

// Link implements vfs.FS.
func (m moveFS) Link(oldname, newname string) error { return m.Rename(oldname, newname) }

// Remove implements vfs.FS.
func (m moveFS) Remove(name string) error {
	if err := m.FS.Remove(name); !errors.Is(err, fs.ErrNotExist) || !strings.HasSuffix(name, tempSuffix) {
		return err
	}
	return nil
}

// Unwrap returns the underlying file system.
func (m moveFS) Unwrap() vfs.FS { return m.FS }

// failUnlessCancelled stops the engine for an error of pebble's background work. A flush that an ingest has cancelled is
// repeated.
func failUnlessCancelled(disk *vfs.FailStop, err error) {
	if !errors.Is(err, pebble.ErrCancelledCompaction) {
		disk.Fail(err)
	}
}
