package core

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Fill is the progress of a new disk that copies the partitions which its node owns already
// (contributing/design.md, "New disks"). The numbers count since the start of the process. Partitions that a
// node gains in a layout change count only in Incomplete.
type Fill struct {
	// Partitions is the number of partitions that were not filled, and Left the number of those that
	// still are not.
	Partitions, Left uint32
	// Bytes counts the keys and values that were copied. BytesLeft estimates the rest, and is 0 until
	// something was copied.
	Bytes, BytesLeft uint64
	// Rate is the recent speed in bytes per second. Reports of shards have none.
	Rate uint64
	// Incomplete counts the partitions that were copied from too few filled owners, so that they may
	// lack acknowledged writes.
	Incomplete uint32
	// WaitsFor is a member that must answer and does not; empty: there is none.
	WaitsFor id.Node
	// Kept says whether the node keeps records that it has discarded. Reports of shards do not say it.
	Kept KeptState
}

// IsFilling reports whether the disk has partitions that are not filled.
func (f Fill) IsFilling() bool { return f.Left > 0 }

// Check returns an error if no node can report f.
func (f Fill) Check() error {
	if f.Left > f.Partitions || f.Partitions > id.MaxPartitions {
		return fmt.Errorf("%d of %d partitions are not filled; a cluster has at most %d", f.Left, f.Partitions, id.MaxPartitions)
	}
	if f.WaitsFor == "" {
		return nil
	}
	_, err := id.ParseNode(string(f.WaitsFor))
	return err
}

// TimeLeft estimates how long the copying still takes. ok is false if that is not known.
func (f Fill) TimeLeft() (left time.Duration, ok bool) {
	if f.Rate == 0 || f.BytesLeft == 0 || f.WaitsFor != "" {
		return 0, false
	}
	const longest = uint64(Never / time.Second)
	return time.Duration(min(f.BytesLeft/f.Rate+1, longest)) * time.Second, true
}

// Plus returns the sum of f and o.
func (f Fill) Plus(o Fill) Fill {
	return Fill{
		Partitions: f.Partitions + o.Partitions, Left: f.Left + o.Left, Bytes: f.Bytes + o.Bytes, BytesLeft: f.BytesLeft + o.BytesLeft,
		Rate: f.Rate + o.Rate, Incomplete: f.Incomplete + o.Incomplete, WaitsFor: cmp.Or(f.WaitsFor, o.WaitsFor),
	}
}

// NeverCompared is the Member.Compared of a disk that has not compared its partitions yet.
const NeverCompared = 1

// DisksDigest returns a digest of the disks of a layout's members. It changes when one of them gets another disk, loses hints,
// or is removed. state returns the Member.DiskState of a node, or 0 if the node is no longer a member.
func DisksDigest(l *ring.Layout, state func(id.Node) uint64) uint64 {
	var b []byte
	for _, m := range l.Members() {
		b = binary.BigEndian.AppendUint64(b, state(m.ID))
	}
	return max(NeverCompared+1, xxhash.Sum64(b))
}

// Copy is an item that a node has pulled, and prepared for its store.
type Copy struct {
	clientop.Item
	// Record is what the store gets if it lacks the key, and the set shares its memory. It is nil if the set is not valid.
	Record []byte
}
