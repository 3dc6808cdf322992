package pebble

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Keys are stored in the order of their hashes, so the keys with a prefix are spread over the whole store. Each block and each table
// therefore has a mask of its keys' prefixes and databases, as a block property, and a scan with a kvstore.KeyFilter skips the others.
//
// Deletes count too, so a scan sees all versions of a matching key. Tables of older releases have no masks, and are read whole until a
// compaction rewrites them. Older releases ignore the masks.

// maskName names the property in the tables. Any change of the masks needs a new name.
const maskName = "dynamo.prefixes.1"

// The masks cover the first 2, 4, 8 and 16 bytes of the client's key.
const (
	prefixLengths = 4
	maskBytes     = 2 + 4*prefixLengths
)

// prefixMask is a small Bloom filter. Each length has its own bits, because random IDs within the first 16 bytes set all of them.
type prefixMask struct {
	databases uint16
	prefixes  [prefixLengths]uint32
}

// add adds a client's key, or a prefix of one. database is 0 for ordinary keys.
func (m *prefixMask) add(database kvstore.Database, key []byte) {
	if !database.IsOrdinary() {
		m.databases |= 1 << (database % 16) // database 16 has the bit that ordinary keys leave free
	}
	for i := 0; i < prefixLengths && len(key) >= 2<<i; i++ {
		h := xxhash.Sum64(key[:2<<i])
		m.prefixes[i] |= 1<<(h%16) | 1<<(16+h/16%16)
	}
}

func (m prefixMask) union(o prefixMask) prefixMask {
	m.databases |= o.databases
	for i := range m.prefixes {
		m.prefixes[i] |= o.prefixes[i]
	}
	return m
}

// appendTo appends the property. That of a block without keys of clients is empty.
func (m prefixMask) appendTo(b []byte) []byte {
	if m == (prefixMask{}) {
		return b
	}
	b = binary.LittleEndian.AppendUint16(b, m.databases)
	for _, bits := range m.prefixes {
		b = binary.LittleEndian.AppendUint32(b, bits)
	}
	return b
}

func decodeMask(property []byte) (m prefixMask, err error) {
	if len(property) == 0 {
		return m, nil
	}
	if len(property) != maskBytes {
		return m, fmt.Errorf("the mask of a block's prefixes has %d bytes instead of %d", len(property), maskBytes)
	}
	m.databases = binary.LittleEndian.Uint16(property)
	for i := range m.prefixes {
		m.prefixes[i] = binary.LittleEndian.Uint32(property[2+4*i:])
	}
	return m, nil
}

// maskCollector is a pebble.BlockPropertyCollector.
type maskCollector struct{ block, previousBlock, indexBlock, table prefixMask }

func newMaskCollector() pebble.BlockPropertyCollector { return new(maskCollector) }

func (*maskCollector) Name() string { return maskName }

func (c *maskCollector) AddPointKey(key pebble.InternalKey, _ []byte) error {
	switch k := key.UserKey; {
	case kvstore.IsGuardedKey(k):
		c.block.add(kvstore.GuardedKeyAt(k).Database(), k[kvstore.HeaderLen(k):])
	case kvstore.IsDataKey(k), kvstore.IsHintKey(k):
		c.block.add(0, k[kvstore.HeaderLen(k):])
	}
	return nil
}

func (c *maskCollector) FinishDataBlock(b []byte) ([]byte, error) {
	c.table = c.table.union(c.block)
	c.previousBlock, c.block = c.block, prefixMask{}
	return c.previousBlock.appendTo(b), nil
}

func (c *maskCollector) AddPrevDataBlockToIndexBlock() {
	c.indexBlock = c.indexBlock.union(c.previousBlock)
}

func (c *maskCollector) FinishIndexBlock(b []byte) ([]byte, error) {
	b = c.indexBlock.appendTo(b)
	c.indexBlock = prefixMask{}
	return b, nil
}

func (c *maskCollector) FinishTable(b []byte) ([]byte, error) { return c.table.appendTo(b), nil }

// The store has neither range keys nor suffixes.

func (*maskCollector) AddRangeKeys(sstable.Span) error { return nil }
func (*maskCollector) SupportsSuffixReplacement() bool { return false }

func (*maskCollector) AddCollectedWithSuffixReplacement(_, _, _ []byte) error {
	return errors.ErrUnsupported
}

// maskFilter is a pebble.BlockPropertyFilter.
type maskFilter struct{ wanted prefixMask }

// blockFilters returns the PointKeyFilters for a scan.
func blockFilters(only kvstore.KeyFilter) []pebble.BlockPropertyFilter {
	var f maskFilter
	f.wanted.add(only.Database, []byte(only.Prefix))
	if f.wanted == (prefixMask{}) {
		return nil
	}
	return append(make([]pebble.BlockPropertyFilter, 0, 2), f) // pebble appends a filter of its own
}

func (maskFilter) Name() string { return maskName }

func (f maskFilter) Intersects(property []byte) (bool, error) {
	m, err := decodeMask(property)
	return m.union(f.wanted) == m, err
}

func (f maskFilter) SyntheticSuffixIntersects(property, _ []byte) (bool, error) {
	return f.Intersects(property)
}
