package pebble

import (
	"context"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

const (
	// minGarbage and garbageShare say when replaced data is removed from the tables: when it takes
	// this much space, and 1/garbageShare of all tables.
	minGarbage   = 64 << 20
	garbageShare = 4
	// pieceBytes is about how much one compaction of the reclaimer reads.
	pieceBytes = 64 << 20
)

// reclaimer gives back the space of large values that small ones have replaced, such as deleted
// values and those that have ended. Pebble compacts as much as is written. So after many small
// writes, the values that they replaced would stay in the tables for months.
type reclaimer struct {
	db         *pebble.DB
	background storage.Background
	active     *atomic.Bool // a compaction of the reclaimer runs; see gentleFS
	garbage    atomic.Int64 // the estimated bytes of replaced data in the tables
	enough     atomic.Int64 // the garbage at which the reclaimer looks again
	minimum    int64
	due        chan struct{} // says when to call reclaim
}

func newReclaimer(db *pebble.DB, b storage.Background, minimum int64, active *atomic.Bool) *reclaimer {
	r := &reclaimer{db: db, background: b, active: active, minimum: minimum, due: make(chan struct{}, 1)}
	r.enough.Store(minimum)
	return r
}

// count counts the writes of a batch. Pebble's own compactions remove about as much garbage as is
// written.
func (r *reclaimer) count(batch []core.Write) {
	garbage := 0
	for _, w := range batch {
		garbage += w.Frees - len(w.Key) - len(w.Value)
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

// reclaim compacts all records if there is enough garbage. It returns false if ctx has ended, or the engine has failed.
func (r *reclaimer) reclaim(ctx context.Context) bool {
	ordinary, err := r.db.EstimateDiskUsage(core.AllData())
	if err != nil {
		return false
	}
	guarded, err := r.db.EstimateDiskUsage(core.GuardedRange(0, ^ring.Position(0)))
	if err != nil {
		return false
	}
	if least := int64((ordinary + guarded) / garbageShare); r.garbage.Load() < least {
		r.enough.Store(least)
		return true
	}
	r.garbage.Store(0)
	r.enough.Store(r.minimum)
	return r.compact(ctx, core.DataRange, ordinary) && r.compact(ctx, core.GuardedRange, guarded)
}

// compact compacts the records of one kind of keys, which use so many bytes. It returns false if it was stopped.
func (r *reclaimer) compact(ctx context.Context, rangeOf func(first, last ring.Position) (from, to []byte), used uint64) bool {
	defer r.background.Done()
	pieces := 1 + used/pieceBytes
	for i := range pieces {
		start, end := rangeOf(pieceRange(i, pieces))
		bytes, err := r.db.EstimateDiskUsage(start, end)
		if err != nil || !r.background.Step(int(bytes), ctx.Done()) {
			return false
		}
		r.active.Store(true)
		err = r.db.Compact(ctx, start, end, false)
		r.active.Store(false)
		if err != nil { // Pebble reports it to its listener too, which stops the engine.
			return false
		}
	}
	return true
}

// pieceRange returns the positions of one piece of the records. They are hashes, so all pieces
// have about the same size.
func pieceRange(piece, pieces uint64) (first, last ring.Position) {
	size := ^ring.Position(0) / ring.Position(pieces)
	first, last = ring.Position(piece)*size, ring.Position(piece+1)*size-1
	if piece == pieces-1 {
		last = ^ring.Position(0)
	}
	return first, last
}
