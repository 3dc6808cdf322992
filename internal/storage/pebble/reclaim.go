package pebble

import (
	"context"
	"math/bits"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/writeback"
)

const (
	// minGarbage and garbageShare say when replaced data is removed from the tables: when it takes
	// this much space, and 1/garbageShare of all tables. One compaction of the reclaimer reads a piece of at most this size.
	minGarbage   = 64 << 20
	garbageShare = 4
	// urgency divides both thresholds while the disk is low on space. It still limits the work: a pass rewrites at most 64 bytes
	// for each byte that it frees.
	urgency = 16
	// removedShare says when a single piece is compacted: when removed records take 1/removedShare of it.
	removedShare = 8
	// arcShift turns a position into the number of its arc. With a terabyte, each arc has one piece.
	arcShift = 64 - 14
)

// reclaimer gives back the space of large values that small ones have replaced, such as deleted
// values and those that have ended. Pebble compacts as much as is written. So after many small
// writes, the values that they replaced would stay in the tables for months.
//
// The same holds for the partitions that a node has given away, which may be a small share of its data. So it also counts
// removed records by their positions, and compacts only the pieces that had many.
type reclaimer struct {
	db         *pebble.DB
	log        *writeback.Log
	splitter   *splitter
	background storage.Background
	garbage    atomic.Int64 // the estimated bytes of replaced data in the tables
	enough     atomic.Int64 // the garbage at which the reclaimer looks again
	minimum    int64
	due        chan struct{} // says when to call reclaim

	ordinary, guarded keyspace
}

// keyspace is the part of the store that has the records of ordinary keys, or those of guarded keys.
type keyspace struct {
	rangeOf func(first, last ring.Position) (from, to []byte)
	used    uint64                             // bytes in the tables at the latest call of reclaimer.measure
	removed [1 << (64 - arcShift)]atomic.Int64 // the bytes of removed records, for each arc of the ring
}

func newReclaimer(db *pebble.DB, log *writeback.Log, split *splitter, b storage.Background, minimum int64) *reclaimer {
	r := &reclaimer{db: db, log: log, splitter: split, background: b, minimum: minimum, due: make(chan struct{}, 1)}
	r.ordinary.rangeOf = kvstore.DataRange
	r.guarded.rangeOf = kvstore.GuardedRange
	r.enough.Store(minimum)
	return r
}

// count counts the writes of a batch. Pebble's own compactions remove about as much garbage as is
// written.
func (r *reclaimer) count(batch []kvstore.Write) {
	garbage := 0
	for _, w := range batch {
		garbage += w.Frees - len(w.Key) - len(w.Value[w.Kept:])
		switch freed := int64(w.Frees - len(w.Value)); {
		case freed <= 0:
		case w.Delete && kvstore.IsDataKey(w.Key):
			r.ordinary.removed[kvstore.DataPosition(w.Key)>>arcShift].Add(freed)
		case kvstore.IsGuardedKey(w.Key): // its delete first leaves a small record, so any write that shrinks it counts
			r.guarded.removed[kvstore.GuardedKeyAt(w.Key).Position()>>arcShift].Add(freed)
		}
	}
	switch sum := r.garbage.Add(int64(garbage)); {
	case sum < 0:
		r.garbage.CompareAndSwap(sum, 0)
	case sum >= r.enough.Load():
		select {
		case r.due <- struct{}{}:
		default:
		}
	}
}

// reclaim compacts all records if there is enough garbage, and otherwise the pieces with many removed ones. It returns false
// if ctx has ended, or the engine has failed.
func (r *reclaimer) reclaim(ctx context.Context) bool {
	if r.log.Settle(nil, nil) != nil { // a compaction must find the writes that have made the garbage
		return false
	}
	used, err := r.measure()
	if err != nil {
		return false
	}
	if garbage, least := r.garbage.Load(), used/garbageShare; garbage < least {
		r.enough.Store(min(least, garbage+r.minimum))
		return r.compact(ctx, &r.ordinary, r.takeRemoved) && r.compact(ctx, &r.guarded, r.takeRemoved)
	}
	return r.compactAll(ctx)
}

// hasSomeGarbage reports whether reclaimUrgently could be worth its work.
func (r *reclaimer) hasSomeGarbage() bool { return r.garbage.Load() >= r.minimum/urgency }

// reclaimUrgently is reclaim for a disk that is low on space.
func (r *reclaimer) reclaimUrgently(ctx context.Context) bool {
	used, err := r.measure()
	if err != nil {
		return false
	}
	if r.garbage.Load() < used/garbageShare/urgency {
		return true
	}
	levels, err := r.db.SSTables()
	if err != nil {
		return false
	}
	if largestOverlap(levels)+uint64(r.splitter.pieceBytes())+2*minPieceBytes > r.splitter.freeBytes() {
		// The disk has almost no space, or much less than when the tables were split. A compaction that filled it would stop the node.
		return true
	}
	return r.compactAll(ctx)
}

// measure updates the sizes of both keyspaces, and returns their sum.
func (r *reclaimer) measure() (used int64, err error) {
	for _, k := range []*keyspace{&r.ordinary, &r.guarded} {
		if k.used, err = r.db.EstimateDiskUsage(k.rangeOf(0, ^ring.Position(0))); err != nil {
			return 0, err
		}
		used += int64(k.used)
	}
	r.splitter.update(uint64(used)) // another program may have filled the disk since the latest write-back
	return used, nil
}

// compactAll compacts all records. It returns false if it was stopped.
func (r *reclaimer) compactAll(ctx context.Context) bool {
	r.garbage.Store(0)
	r.enough.Store(r.minimum)
	for i := range r.ordinary.removed {
		r.ordinary.removed[i].Store(0)
		r.guarded.removed[i].Store(0)
	}
	// The counts are reset first, so each delete is either found by these compactions or counted for the next ones.
	if r.log.Settle(nil, nil) != nil {
		return false
	}
	all := func([]atomic.Int64, uint64) bool { return true }
	return r.compact(ctx, &r.ordinary, all) && r.compact(ctx, &r.guarded, all)
}

// takeRemoved reports whether the arcs of a piece, which uses so many bytes, have many removed records. If so, they no longer count
// as garbage.
func (r *reclaimer) takeRemoved(arcs []atomic.Int64, used uint64) bool {
	sum := int64(0)
	for i := range arcs {
		sum += arcs[i].Load()
	}
	if sum <= int64(used/removedShare) {
		return false
	}
	for i := range arcs {
		arcs[i].Store(0)
	}
	r.garbage.Add(-sum)
	r.enough.Store(max(r.minimum, r.enough.Load()-sum))
	return true
}

// compact compacts the pieces of a keyspace for which wanted returns true. It returns false if it was stopped.
func (r *reclaimer) compact(ctx context.Context, k *keyspace, wanted func(arcs []atomic.Int64, used uint64) bool) bool {
	defer r.background.Done()
	pieces := piecesOf(k.used, min(r.minimum, r.splitter.pieceBytes()))
	for i := range pieces {
		first, last := pieceRange(i, pieces)
		if !wanted(k.removed[first>>arcShift:last>>arcShift+1], k.used/pieces) {
			continue
		}
		start, end := k.rangeOf(first, last)
		bytes, err := r.db.EstimateDiskUsage(start, end)
		if err != nil || !r.background.Step(int(bytes), ctx.Done()) {
			return false
		}
		if r.db.Compact(ctx, start, end, false) != nil { // Pebble reports it to its listener too, which stops the engine.
			return false
		}
	}
	return true
}

// piecesOf returns the number of pieces for records that use so many bytes. It is a power of two, so that pieces end where
// partitions and arcs do.
func piecesOf(used uint64, pieceBytes int64) uint64 {
	return 1 << min(bits.Len64(used/uint64(pieceBytes)), 64-arcShift)
}

// pieceRange returns the positions of one piece of the records. They are hashes, so all pieces
// have about the same size.
func pieceRange(piece, pieces uint64) (first, last ring.Position) {
	size := ^ring.Position(0)/ring.Position(pieces) + 1 // 0 for the whole ring
	return ring.Position(piece) * size, ring.Position(piece+1)*size - 1
}
