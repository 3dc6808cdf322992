package core

import (
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// partitionWords is the size of the filter of partitions. Partitions whose numbers differ by 512 share a bit.
	partitionWords = 8

	// MaxUndeliveredBytes is the length of the longest encoding of an Undelivered.
	MaxUndeliveredBytes = 1 + 8*(1+partitionWords)
)

// Undelivered says for which owners and partitions a node has hints or markers. Members gossip it, so that reads can ask for writes
// that the owners still lack. It has a fixed size, so it may name owners and partitions that have none. It never omits any.
type Undelivered struct {
	// Known is false for a node that has just started. Such a node may have any hints.
	Known bool
	// Unowned is set if the node has keys that it does not own. Its markers may stand for these.
	Unowned bool
	// Owners is a Bloom filter, and Partitions a bitmap. Only the methods use them.
	Owners     uint64
	Partitions [partitionWords]uint64
}

// ownerBits returns the two bits of a node in the filter of owners.
func ownerBits(n id.Node) uint64 {
	hash := xxhash.Sum64String(string(n))
	return 1<<(hash%64) | 1<<(hash/64%64)
}

// Add notes that an owner lacks writes of a partition.
func (u *Undelivered) Add(p ring.Partition, owner id.Node) {
	u.Owners |= ownerBits(owner)
	u.Partitions[p/64%partitionWords] |= 1 << (p % 64)
}

// Join adds the owners and partitions of o.
func (u *Undelivered) Join(o *Undelivered) {
	u.Owners |= o.Owners
	for i, word := range o.Partitions {
		u.Partitions[i] |= word
	}
}

// IsEmpty reports whether no owner and no partition was added.
func (u *Undelivered) IsEmpty() bool { return u.Owners == 0 }

// MayHavePartition reports whether the node may have hints or markers of a partition.
func (u *Undelivered) MayHavePartition(p ring.Partition) bool {
	return !u.Known || u.Partitions[p/64%partitionWords]&(1<<(p%64)) != 0
}

// MayHaveOwner reports whether the node may have hints or markers for an owner.
func (u *Undelivered) MayHaveOwner(n id.Node) bool {
	bits := ownerBits(n)
	return !u.Known || u.Owners&bits == bits
}

// Encode returns nothing if u is not known. Otherwise it returns a byte for Unowned, followed by both filters unless they are empty.
func (u *Undelivered) Encode() []byte {
	if !u.Known {
		return nil
	}
	b := []byte{0}
	if u.Unowned {
		b[0] = 1
	}
	if u.IsEmpty() {
		return b
	}
	b = binary.BigEndian.AppendUint64(b, u.Owners)
	for _, word := range u.Partitions {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	return b
}

// DecodeUndelivered is the reverse of Encode.
func DecodeUndelivered(b []byte) (u Undelivered, err error) {
	if len(b) > 1 && len(b) != MaxUndeliveredBytes {
		return u, fmt.Errorf("the summary of hints has %d bytes; 0, 1 or %d are allowed", len(b), MaxUndeliveredBytes)
	}
	u.Known = len(b) > 0
	u.Unowned = u.Known && b[0] != 0
	if len(b) == MaxUndeliveredBytes {
		u.Owners = binary.BigEndian.Uint64(b[1:])
	}
	for i := 0; i < partitionWords && !u.IsEmpty(); i++ {
		u.Partitions[i] = binary.BigEndian.Uint64(b[9+8*i:])
	}
	return u, nil
}

// HintHolder is a member that may have hints or markers.
type HintHolder struct {
	ID id.Node
	Undelivered
}

// MayHoldHints reports whether the member may have hints or markers for owners in its datacentre.
func (m *Member) MayHoldHints() bool {
	if m.Undelivered.Known {
		return !m.Undelivered.IsEmpty()
	}
	return !m.Delivered
}
