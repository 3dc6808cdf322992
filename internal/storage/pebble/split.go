package pebble

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	// A piece takes at most 1/pieceFreeShare of the free space, because its compaction also rewrites the tables at its ends.
	pieceFreeShare = 4
	// minPieceBytes is about the size of a table in the last level. Smaller pieces would not make compactions smaller.
	minPieceBytes = 8 << 20
)

// splitter ends new tables at the boundaries of pieces of the ring, while the disk could not hold a second copy of the store.
//
// A compaction needs space for all tables of the next level that its input overlaps. A few thousand deletes fit into one small
// table that spans the whole ring, so its compaction would rewrite the whole store at once, and fill the disk.
type splitter struct {
	fs     vfs.FS
	folder string
	pieces atomic.Uint64 // a power of two; 0: tables are not split
	large  largeKeys
}

// newSplitter changes the options of the library so that flushes and compactions follow the returned splitter.
func newSplitter(o Options, library *pebble.Options) *splitter {
	s := &splitter{fs: o.FS, folder: o.Folder}
	library.Experimental.SpanPolicyFunc = func(first []byte) (pebble.SpanPolicy, []byte, error) {
		return pebble.SpanPolicy{}, s.tableEnd(first), nil
	}
	library.CompactionConcurrencyRange = func() (lower, upper int) {
		lower, upper = o.compactions()
		if s.pieces.Load() > pieceFreeShare {
			// The store is larger than the free space, and each compaction may need the space of a piece.
			return min(lower, pieceFreeShare/2), min(upper, pieceFreeShare)
		}
		return lower, upper
	}
	return s
}

// freeBytes returns the free disk space, or a huge number if it is not known.
func (s *splitter) freeBytes() uint64 {
	disk, err := s.fs.GetDiskUsage(s.folder)
	if err != nil {
		return math.MaxInt64
	}
	return disk.AvailBytes
}

// pieceBytes returns how much data one compaction should rewrite at most.
func (s *splitter) pieceBytes() int64 { return int64(max(s.freeBytes()/pieceFreeShare, minPieceBytes)) }

// update chooses the pieces for the next tables.
func (s *splitter) update(storeBytes uint64) {
	if s.freeBytes()/2 >= storeBytes {
		s.pieces.Store(0)
		return
	}
	s.pieces.Store(piecesOf(storeBytes, s.pieceBytes()))
}

// tableEnd returns the key before which a table must end, or nil. first is the table's first key.
func (s *splitter) tableEnd(first []byte) (end []byte) {
	end = s.large.tableEnd(first)
	pieces := s.pieces.Load()
	if pieces <= 1 {
		return end
	}
	from, to := ring.Position(0), ^ring.Position(0)
	if len(first) >= kvstore.KeyHeaderBytes && (kvstore.IsDataKey(first) || kvstore.IsGuardedKey(first)) {
		from, to = pieceRange(uint64(kvstore.DataPosition(first))/(math.MaxUint64/pieces+1), pieces)
	}
	// The starts count too. A table with other records could otherwise span all keys without having any.
	ordinaryStart, _ := kvstore.AllData()
	guardedStart, _ := kvstore.GuardedRange(0, 0)
	_, ordinaryEnd := kvstore.DataRange(from, to)
	_, guardedEnd := kvstore.GuardedRange(from, to)
	for _, boundary := range [][]byte{ordinaryStart, ordinaryEnd, guardedStart, guardedEnd} {
		if bytes.Compare(boundary, first) > 0 && (end == nil || bytes.Compare(boundary, end) < 0) {
			end = boundary
		}
	}
	return end
}

// largestOverlap returns the most bytes that one table overlaps in the next level.
func largestOverlap(levels [][]pebble.SSTableInfo) (largest uint64) {
	for level := 1; level+1 < len(levels); level++ { // level 0 is compacted into a level that pebble keeps small
		below := levels[level+1]
		for _, table := range levels[level] {
			i, _ := slices.BinarySearchFunc(below, table.Smallest.UserKey, func(t pebble.SSTableInfo, key []byte) int {
				return bytes.Compare(t.Largest.UserKey, key)
			})
			overlap := uint64(0)
			for ; i < len(below) && bytes.Compare(below[i].Smallest.UserKey, table.Largest.UserKey) <= 0; i++ {
				overlap += below[i].Size
			}
			largest = max(largest, overlap)
		}
	}
	return largest
}
