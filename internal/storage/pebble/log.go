package pebble

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/writeback"
)

const (
	// A segment of the log takes 1/segmentCacheShare of the cache, between the size of a memtable and maxSegmentBytes. A start
	// replays up to two segments.
	segmentCacheShare = 8
	maxSegmentBytes   = 32 << 20
	// Its memory is reserved in the cache, like that of a memtable, but only up to 1/reservedCacheShare. A small cache would otherwise
	// keep no blocks, and each get would read the filters and indexes again.
	reservedCacheShare = 4
	// maxContinuedBytes limits its further space for large keys, so that four segments fit below the default of room-full-bytes.
	maxContinuedBytes = 256 << 20
	// With that space it takes at most 1/segmentDiskShare of the disk, unless that is less than minSegmentBytes. A start may need the space of four
	// more segments, even on a disk that counts as full.
	segmentDiskShare = 256
	minSegmentBytes  = 4 << 20
	// writeBackTableBytes is the size of the keys and values at which a write-back begins another table. With several tables, a
	// compaction need not take all keys at once.
	writeBackTableBytes = 4 << 20
)

// segmentBytes returns the size of a segment of the log.
func (o Options) segmentBytes() int {
	size := min(max(uint64(o.CacheBytes)/segmentCacheShare, memTableBytes), maxSegmentBytes)
	return int(cmp.Or(o.MemTableBytes, min(size, o.segmentDiskBytes())))
}

// continuedBytes returns the further space that a segment has for large keys.
func (o Options) continuedBytes() int {
	segment := o.segmentBytes()
	wanted := segment + int(min(o.ContinuedBytes, maxContinuedBytes))
	allowed := int(min(uint64(wanted), o.segmentDiskBytes()))
	return max(0, allowed-segment)
}

// segmentDiskBytes returns the disk space that a segment may take.
func (o Options) segmentDiskBytes() uint64 {
	disk, err := o.FS.GetDiskUsage(o.Folder)
	if err != nil {
		return maxSegmentBytes
	}
	return max(disk.TotalBytes/segmentDiskShare, minSegmentBytes)
}

// openLog replays what an earlier start has left in the log, and returns an empty log. After an error the engine has failed.
func (e *Engine) openLog(o Options, found *writeback.Found, cache *pebble.Cache) *writeback.Log {
	first, err := found.Replay(writeback.Folder{FS: e.disk, Path: o.Folder}, e.replay)
	if err != nil {
		e.disk.Fail(err)
	}
	size := o.segmentBytes()
	return writeback.New(writeback.Options{
		Disk: e.disk, Folder: o.Folder, Marks: e.marks, First: first, WriteBack: e.writeBack,
		SegmentBytes: size, ContinuedBytes: o.continuedBytes(), Pieces: o.workers(),
		Prepare: func() error {
			e.releaseCache = cache.Reserve(int(min(int64(size), o.CacheBytes/reservedCacheShare)))
			e.ingester.pacer.noteLevel0(e.db.Metrics().Levels[0].Sublevels)
			return cmp.Or(e.endDirectCommits(), o.MarkLogged())
		},
	})
}

// replay applies the writes of a segment as one batch.
func (e *Engine) replay(writes iter.Seq[kvstore.Write], size int) error {
	b := e.db.NewBatchWithSize(size)
	for w := range writes {
		if err := addWrite(b, w); err != nil {
			return err
		}
	}
	if err := cmp.Or(e.db.Apply(b, pebble.Sync), b.Close()); err != nil {
		return err
	}
	_, err := e.db.AsyncFlush()
	return err
}

// beginDirectCommit reports whether a commit goes to pebble's own log and memtable. If so, the caller must call e.direct.End.
func (e *Engine) beginDirectCommit() bool {
	useLog := e.log.HasBegun() || e.mayLog()
	return !useLog && e.direct.Begin() == nil
}

// endDirectCommits waits until all such commits are durable and completed.
func (e *Engine) endDirectCommits() error {
	e.direct.Close()
	done := make(chan error, 1)
	e.commitDirectly(nil, kvstore.Sync, func(err error) { done <- err })
	return <-done
}

// writeBack ingests sorted writes. Pebble puts them into level 0, unless they overlap nothing there.
func (e *Engine) writeBack(pieces []iter.Seq[kvstore.Write]) error {
	g := e.ingester
	e.countLogStalls(storage.StallMemory)
	e.splitter.update(e.db.Metrics().DiskSpaceUsage())
	paths, err := g.writePieces(pieces, e.splitter)
	if err != nil {
		return err
	}
	metrics := e.db.Metrics()
	g.pacer.noteLevel0(metrics.Levels[0].Sublevels)
	e.compression.update(metrics.DiskSpaceUsage()) // for the compactions that this write-back causes
	if !hasSpaceInLevel0(metrics) {                // pebble limits that level only for its own commits
		e.countLogStalls(storage.StallTables)
		g.await(g.closing, hasSpaceInLevel0)
	}
	defer g.holdTables(allParts)()
	e.filter.addDuring(joined(pieces), func() {
		err = g.install(func() error { return e.db.Ingest(context.Background(), paths) })
	})
	return err
}

func hasSpaceInLevel0(m *pebble.Metrics) bool { return m.Levels[0].Sublevels < l0StopTables }

// joined yields the writes of all pieces.
func joined(pieces []iter.Seq[kvstore.Write]) iter.Seq[kvstore.Write] {
	return func(yield func(kvstore.Write) bool) {
		for _, piece := range pieces {
			for w := range piece {
				if !yield(w) {
					return
				}
			}
		}
	}
}

// writePieces calls writeTables for all pieces in parallel.
func (g *ingester) writePieces(pieces []iter.Seq[kvstore.Write], split *splitter) ([]string, error) {
	paths := make([][]string, len(pieces))
	var writers errgroup.Group
	for i, piece := range pieces {
		writers.Go(func() (err error) {
			paths[i], err = g.writeTables(piece, split)
			return err
		})
	}
	err := writers.Wait()
	return slices.Concat(paths...), err
}

// writeTables writes sorted writes to new tables for level 0.
func (g *ingester) writeTables(writes iter.Seq[kvstore.Write], split *splitter) (paths []string, err error) {
	var table *sstable.Writer
	size := 0
	var end []byte // of the table; nil: only its size ends it
	for w := range writes {
		if len(w.Value) >= largeValueBytes {
			end = toPebbleKey(w.Key)
			split.large.add(end)
		}
		if table != nil && end != nil && bytes.Compare(toPebbleKey(w.Key), end) >= 0 {
			if err := table.Close(); err != nil {
				return nil, err
			}
			table = nil
		}
		if table == nil {
			end = split.tableEnd(toPebbleKey(w.Key))
			paths, size = append(paths, g.newPath()), 0
			if table, err = g.createTable(paths[len(paths)-1], g.firstLevel, g.log.IsPressed); err != nil {
				return nil, err
			}
		}
		if w.Delete {
			err = table.Delete(toPebbleKey(w.Key))
		} else {
			err = table.Set(toPebbleKey(w.Key), w.Value)
		}
		if size += len(w.Key) + len(w.Value); err != nil || size >= writeBackTableBytes {
			if err := cmp.Or(err, table.Close()); err != nil {
				return nil, err
			}
			table = nil
		}
	}
	if table != nil {
		err = table.Close()
	}
	return paths, err
}
