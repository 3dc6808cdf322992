package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// TreeHash is a hash of package merkle in a message.
type TreeHash [2]uint64

// TreeCell is a cell of package merkle in a message.
type TreeCell struct{ Sum, Weighted uint64 }

// TreeSpan is a span of package merkle in a message.
type TreeSpan struct{ First, Last uint32 }

// SpansAscend reports whether each span is valid, and begins behind the previous one.
func SpansAscend(spans []TreeSpan) bool {
	for i, s := range spans {
		if s.First > s.Last || i > 0 && s.First <= spans[i-1].Last {
			return false
		}
	}
	return true
}

// The messages of anti-entropy between two owners of a partition. All requests may be repeated.
// The reply is the named type or Refused.
type (
	// TreeCompare asks which hashes differ between the sender and the receiver. Level is that
	// of package merkle. At level 0 the message compares the roots of many partitions, and
	// Nodes are partitions. Below, Nodes are nodes of the envelope's partition. Reply:
	// TreeDiffer.
	TreeCompare struct {
		Level  uint8
		Nodes  []uint32 // ascending
		Hashes []TreeHash
	}
	// TreeDiffer divides the nodes of a TreeCompare, each list ascending: nodes with different
	// hashes, partitions whose tree the receiver does not have now, and partitions of its other
	// shards, which the sender must ask separately. Equal nodes are in no list.
	TreeDiffer struct {
		Differ    []uint32
		Unknown   []uint32
		Elsewhere []uint32
	}
	// CellsAsk asks for the cells of some leaves of the partition's tree. Reply: CellsReply.
	CellsAsk struct {
		Leaves []uint32 // ascending
		Depth  uint8    // of the sender's tree
	}
	// CellsReply has the cells of these leaves, at the smaller depth of the two trees.
	CellsReply struct {
		Depth uint8 // 0: the receiver has no cells
		Cells []TreeCell
	}
	// BucketAsk asks for the keys in some leaves of the partition's tree, or in some spans, in the order of the
	// store. Reply: BucketReply.
	BucketAsk struct {
		Leaves []uint32    // ascending
		Spans  []TreeSpan  // ascending, and without overlaps
		After  kvstore.Key // continue after this key; none: from the beginning
	}
	// BucketReply has keys with the hashes of their sibling sets.
	BucketReply struct {
		Keys []KeyHash
		More bool // more keys follow the last of these
		// Pause is how long a former owner should wait before its next request, for the sake of the sender's clients.
		Pause time.Duration
	}
)

func (*TreeCompare) message() {}
func (*TreeDiffer) message()  {}
func (*CellsAsk) message()    {}
func (*CellsReply) message()  {}
func (*BucketAsk) message()   {}
func (*BucketReply) message() {}

// KeyHash is a key with the hash of its sibling set.
type KeyHash struct {
	Key  kvstore.Key
	Hash TreeHash
}

// The limits of one message of anti-entropy.
const (
	// MaxTreeNodes limits the nodes of a comparison: all leaves of a tree, or the roots of as
	// many partitions. That is 18 KiB.
	MaxTreeNodes = 1024
	// MaxTreeCells limits the cells in a CellsReply, to 64 KiB.
	MaxTreeCells = 4096
	// MaxBucketLeaves limits the leaves or spans in a BucketAsk. Each needs a scan.
	MaxBucketLeaves = 128
	// MaxBucketKeys limits the keys in a BucketReply, to half a MiB if the keys have the
	// maximum length. The scan is short enough that it does not delay other requests of the
	// event loop.
	MaxBucketKeys = 256
)

// TreeReport is the progress of anti-entropy at a shard or a node.
type TreeReport struct {
	// Building counts the owned partitions whose hash tree is not ready, or is being built again.
	Building int
	// Pairs counts the comparisons that this node is responsible for: one for each partition
	// and other owner. Compared counts those that were done since the latest layout change or
	// start.
	Pairs, Compared int
	// Since is a Wall time: all pairs were compared after it. 0: some were not compared yet.
	Since time.Duration

	// The other fields count since the start of the process. Exchanges counts those that this
	// node has started.
	Exchanges uint64
	Differing uint64 // partitions with different hashes
	Repaired  uint64 // keys that were changed, here or at the peer
	Built     uint64 // trees that were computed from the data
	Loaded    uint64 // trees that were loaded from the store
	Wrong     uint64 // trees and indexes of rows that did not match their data; only bugs and damaged disks cause them
}

// Plus returns the sum of r and o.
func (r TreeReport) Plus(o TreeReport) TreeReport {
	switch {
	case r.Pairs == 0:
		r.Since = o.Since
	case o.Pairs > 0:
		r.Since = min(r.Since, o.Since)
	}
	r.Building += o.Building
	r.Pairs += o.Pairs
	r.Compared += o.Compared
	r.Exchanges += o.Exchanges
	r.Differing += o.Differing
	r.Repaired += o.Repaired
	r.Built += o.Built
	r.Loaded += o.Loaded
	r.Wrong += o.Wrong
	return r
}
