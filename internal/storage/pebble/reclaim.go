package pebble

import (
	"context"
	"math/bits"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/writeback"
)

const (
	// minGarbage and garbageShare say when replaced data is removed from the tables: when it takes
	// this much space, and 1/garbageShare of all tables. One compaction of the reclaimer reads a piece of at most this size.
	minGarbage   = 64 << 20
	garbageShare = 4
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
	background storage.Background
	garbage    atomic.Int64 // the estimated bytes of replaced data in the tables
	enough     atomic.Int64 // the garbage at which the reclaimer looks again
	minimum    int64
	due        chan struct{} // says when to call reclaim

	removed [1 << (64 - arcShift)]atomic.Int64 // the bytes of removed ordinary records, for each arc of the ring
}

func newReclaimer(db *pebble.DB, log *writeback.Log, b storage.Background, minimum int64) *reclaimer {
	r := &reclaimer{db: db, log: log, background: b, minimum: minimum, due: make(chan struct{}, 1)}
	r.enough.Store(minimum)
	return r
}

// count counts the writes of a batch. Pebble's own compactions remove about as much garbage as is
// written.
func (r *reclaimer) count(batch []core.Write) {
	garbage := 0
	for _, w := range batch {
		garbage += w.Frees - len(w.Key) - len(w.Value[w.Kept:])
		if w.Delete && w.Frees > 0 && core.IsDataKey(w.Key) {
			r.removed[core.DataPosition(w.Key)>>arcShift].Add(int64(w.Frees))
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
	ordinary, err := r.db.EstimateDiskUsage(core.AllData())
	if err != nil {
		return false
	}
	guarded, err := r.db.EstimateDiskUsage(core.GuardedRange(0, ^ring.Position(0)))
	if err != nil {
		return false
	}
	if garbage, least := r.garbage.Load(), int64((ordinary+guarded)/garbageShare); garbage < least {
		r.enough.Store(min(least, garbage+r.minimum))
		return r.compact(ctx, core.DataRange, ordinary, r.takeRemoved)
	}
	r.garbage.Store(0)
	r.enough.Store(r.minimum)
	for i := range r.removed {
		r.removed[i].Store(0)
	}
	all := func(_, _ ring.Position, _ uint64) bool { return true }
	return r.compact(ctx, core.DataRange, ordinary, all) && r.compact(ctx, core.GuardedRange, guarded, all)
}

// takeRemoved reports whether a piece, which uses so many bytes, has many removed records. If so, they no longer count as
// garbage.
func (r *reclaimer) takeRemoved(first, last ring.Position, used uint64) bool {
	arcs, sum := r.removed[first>>arcShift:last>>arcShift+1], int64(0)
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

// compact compacts the records of one kind of keys, which use so many bytes, in the pieces for which wanted returns true. It
// returns false if it was stopped.
func (r *reclaimer) compact(
	ctx context.Context, rangeOf func(first, last ring.Position) (from, to []byte), used uint64, wanted func(first, last ring.Position, used uint64) bool,
) bool {
	defer r.background.Done()
	pieces := piecesOf(used, r.minimum)
	for i := range pieces {
		first, last := pieceRange(i, pieces)
		if !wanted(first, last, used/pieces) {
			continue
		}
		start, end := rangeOf(first, last)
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
