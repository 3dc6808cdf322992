package lss

import (
	"strings"
	"unsafe"

	"github.com/tidwall/btree"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
)

// location says where the current record of a key is.
type location struct {
	seg  uint32 // ID of the segment
	off  uint32 // offset of the value in the segment
	size uint32 // of the value; damagedSize if the value is lost
	sum  uint32 // checksum of the value
}

// indexEntry is a key and the location of its record.
type indexEntry struct {
	key string
	location
}

// damagedSize is the size of a value that is lost. It is above the largest real size.
const damagedSize = ^uint32(0)

func (p location) damaged() bool { return p.size == damagedSize }

// valueBytes returns the size of the value, or 0 if the value is lost.
func (p location) valueBytes() uint32 {
	if p.damaged() {
		return 0
	}
	return p.size
}

// indexEntryBytes is the memory that the index needs for a key, without the bytes of
// the key. TestMemory measures it.
const indexEntryBytes = 64

func locationOf(r logframe.Record, segment uint32) location {
	p := location{seg: segment, off: r.Off, size: r.Size, sum: r.Sum}
	if r.Kind == logframe.KindDamaged {
		p.size = damagedSize
	}
	return p
}

// index maps keys to locations, in key order. btree.Map compares strings directly,
// which makes a lookup a quarter cheaper than a tree with a comparison function.
type index = btree.Map[string, location]

// indexDegree gives tree nodes of 31 to 63 keys.
const indexDegree = 32

func newIndex() *index { return btree.NewMap[string, location](indexDegree) }

// unsafeString returns the bytes as a string without copying them. The caller must not
// use the string after the bytes have changed.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// arena stores many short strings in a few large blocks.
type arena struct{ block strings.Builder }

// arenaBlock is the size of a block. It is small, because one string in use keeps the
// whole block in memory.
const arenaBlock = 16 << 10

func (a *arena) add(s string) string {
	if len(s) > arenaBlock/4 {
		return strings.Clone(s)
	}
	if a.block.Cap()-a.block.Len() < len(s) {
		a.block = strings.Builder{}
		a.block.Grow(arenaBlock)
	}
	start := a.block.Len()
	a.block.WriteString(s)
	return a.block.String()[start:]
}
