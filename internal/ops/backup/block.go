package backup

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Record is a key with its values.
type Record struct {
	Key      kvstore.Key
	Database kvstore.Database
	// Digest tells apart the states of a key in one cluster; see Digest. That of a guarded key is its version. It is 0 if
	// the key is gone.
	Digest uint64
	// Values has the siblings in the order of their dots, and then the set and the map: a key can have been created with
	// several types. It is empty if the key is gone, and in a list of the keys that a node need not send.
	Values []Value
	// HasTTL means that an import has computed an expiry from the present time. It is not encoded.
	HasTTL bool
}

// Value is a sibling, or a whole set or map.
type Value struct {
	// Type is types.Set or types.Map, and 0 for a value.
	Type types.Type
	// Data is a kinds.StoredFields for an ordinary set or map. A guarded key has its data as it is stored.
	Data      []byte
	Timestamp int64 // of the write, in Unix nanoseconds; 0 for a guarded key
	Expires   int64 // when the value expires, in Unix nanoseconds; 0: never
}

// Block has the records of a part of a partition. The part begins after that of the block before.
type Block struct {
	Partition ring.Partition
	Through   Name     // last key of the part, with or without a record; the zero name: the part ends with the partition
	Records   []Record // in the order of Name.Compare
}

// Last reports whether the partition has no further blocks.
func (b *Block) Last() bool { return b.Through.IsZero() }

// RecordOf returns the values that a set has at a time, in Unix nanoseconds. There are none if the key
// is deleted. If the set lacks the data of its versions, the digest is right, and the values are not.
func RecordOf(key kvstore.Key, set version.Siblings, at int64) Record {
	r := Record{Key: key, Digest: Digest(set, at)}
	if set.CountParts() == 0 {
		r.Values = valuesOf(set, at)
		return r
	}
	for _, typ := range types.AllOf(set) {
		if typ == types.Value {
			values, _ := types.AsValues(set, at) // a counter is a value with its number
			r.Values = valuesOf(values, at)
		} else if v, exists := contentOf(set, at, typ); exists {
			r.Values = append(r.Values, v)
		}
	}
	return r
}

// valuesOf returns the siblings of a key that has only values.
func valuesOf(set version.Siblings, at int64) (values []Value) {
	for _, v := range expiry.ReadAt(set, at).Live() {
		values = append(values, Value{Data: v.Data, Timestamp: v.Timestamp, Expires: v.Expires})
	}
	return values
}

// Digest returns a hash of the dots that have values at a time, and of those that set their expiries. Two states of a
// key with equal digests have the same values, because a dot is used once. It is 0 if there are no values.
func Digest(set version.Siblings, at int64) uint64 {
	k := expiry.Of(set)
	var memory [128]byte
	b := memory[:0]
	isLive := func(v *version.Version) bool { return v.IsLive() && !k.HasExpired(v, at) }
	for i := range set.Versions {
		v := &set.Versions[i]
		holdsFor := func(o version.Version) bool { return o.LifeOf() == v.Life && isLive(&o) }
		if isLive(v) || v.Kind == version.Expiry && slices.ContainsFunc(set.Versions, holdsFor) {
			b = append(append(b, v.Dot.Actor.Node...), 0) // no node ID has a zero byte
			b = binary.LittleEndian.AppendUint64(b, v.Dot.Actor.Epoch.Start)
			b = binary.LittleEndian.AppendUint64(b, v.Dot.Actor.Epoch.Seq)
			b = binary.LittleEndian.AppendUint64(b, v.Dot.Counter)
			if v.Born != 0 { // its expiry may be that of an emptied life
				b = binary.LittleEndian.AppendUint64(b, uint64(k.ExpiryOf(v)))
			}
		}
	}
	if len(b) == 0 {
		return 0
	}
	return max(1, xxhash.Sum64(b))
}

// AppendBlock appends a block as a frame.
//
//	keys   = length of Through (0 if there is none), Through, {record}
//	record = length of the key, key, digest (8 bytes), number of values
//	values = for each value: timestamp, expiry (8 bytes each), length, data
//
// Lengths and numbers are unsigned varints, the others are in little-endian order. If the block has sets or maps, its
// frame has a kind of its own, and the type of each value (1 byte) follows after all values. Programs that do not know
// this refuse the block. A block with guarded keys has a third kind, with the types, and with the database (1 byte)
// before each key. A block with rows has a fourth kind, in which a row has rowDatabase.
func (c *Codec) AppendBlock(b []byte, block *Block) []byte {
	sizes := block.sizes()
	kind := block.kind()
	keys := appendName(make([]byte, 0, sizes[0]), kind, block.Through)
	memory, _ := c.values.Get().(*[]byte) // a buffer for each block would make the garbage collector run twice as often
	if memory == nil {
		memory = new([]byte)
	}
	defer c.values.Put(memory)
	*memory = slices.Grow((*memory)[:0], sizes[1])
	values := *memory
	var all []byte // the types of all values
	for i := range block.Records {
		r := &block.Records[i]
		keys = appendName(keys, kind, r.Name())
		keys = binary.LittleEndian.AppendUint64(keys, r.Digest)
		keys = binary.AppendUvarint(keys, uint64(len(r.Values)))
		for j := range r.Values {
			v := &r.Values[j]
			values = binary.LittleEndian.AppendUint64(values, uint64(v.Timestamp))
			values = binary.LittleEndian.AppendUint64(values, uint64(v.Expires))
			values = appendBytes(values, v.Data)
			all = append(all, byte(v.Type))
		}
	}
	if kind != kindBlock {
		values = append(values, all...)
	}
	return c.appendFrame(b, kind, block.Partition, [2][]byte{keys, values})
}

// kind returns the oldest kind of frame that can have the block.
func (b *Block) kind() kind {
	switch {
	case b.HasRows():
		return kindRows
	case b.HasGuarded():
		return kindGuarded
	case b.HasTypes():
		return kindTyped
	}
	return kindBlock
}

func appendName(b []byte, k kind, n Name) []byte {
	if n.Key.IsRow() {
		b = append(b, rowDatabase)
	} else if k.hasDatabases() {
		b = append(b, byte(n.Database))
	}
	return appendBytes(b, n.Key.Bytes())
}

func appendBytes(b, data []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

// minRecordBytes is the size of the shortest record, and valueBytes that of a value without its data.
const (
	minRecordBytes = 1 + 1 + 8 + 1
	valueBytes     = 8 + 8 + binary.MaxVarintLen32 + 1
)

// sizes returns upper bounds for the sizes of the sections.
func (b *Block) sizes() (n [2]int) {
	n[0] = 1 + binary.MaxVarintLen32 + b.Through.Key.Len()
	for i := range b.Records {
		n[0] += 1 + binary.MaxVarintLen32 + b.Records[i].Key.Len() + 8 + binary.MaxVarintLen32
		n[1] += b.Records[i].Size()
	}
	return n
}

// Size returns an upper bound for the size of the values in a block.
func (r *Record) Size() (n int) {
	for i := range r.Values {
		n += valueBytes + len(r.Values[i].Data)
	}
	return n
}

// ReadBlock reads a block. The error is io.EOF if there is none.
func (c *Codec) ReadBlock(r io.Reader) (*Block, error) {
	f, err := readFrame(r)
	if err != nil {
		return nil, err
	}
	return c.block(&f)
}

// block decodes a block with its values.
func (c *Codec) block(f *frame) (*Block, error) {
	if !f.kind.isBlock() {
		return nil, errMalformed
	}
	b, counts, err := c.keys(&f.header, f.section(0))
	if err != nil {
		return nil, err
	}
	values, err := c.unpack(f.section(1), f.sums[1])
	if err != nil {
		return nil, err
	}
	d := decoder{decode.NewReader(values)}
	for i, n := range counts {
		if n > d.Len()/(8+8+1) {
			return nil, errMalformed
		}
		if n > 0 {
			b.Records[i].Values = make([]Value, n)
		}
		for j := range b.Records[i].Values {
			b.Records[i].Values[j] = Value{
				Timestamp: int64(d.LittleEndian64("timestamp")), Expires: int64(d.LittleEndian64("expiry")), Data: d.bytes(),
			}
		}
	}
	if f.kind != kindBlock {
		d.types(b.Records)
	}
	if d.End() != nil {
		return nil, errMalformed
	}
	return b, nil
}

// errMalformed means that a program has written a wrong frame, since its checksums are right.
var errMalformed = errors.New("the contents contradict the format")

// keys decodes the first section of a block. It returns the records without their values, and the number
// of values of each.
func (c *Codec) keys(h *header, section []byte) (*Block, []int, error) {
	keys, err := c.unpack(section, h.sums[0])
	if err != nil {
		return nil, nil, err
	}
	d := decoder{decode.NewReader(keys)}
	b := &Block{Partition: h.partition, Through: d.name(h.kind)}
	most := d.Len() / minRecordBytes
	b.Records = make([]Record, 0, min(most, 1<<10))
	counts := make([]int, 0, min(most, 1<<10))
	for d.Len() > 0 {
		name, digest, count := d.name(h.kind), d.LittleEndian64("digest"), d.length()
		if name.IsZero() || name.IsGuarded() && count > 1 {
			return nil, nil, errMalformed
		}
		b.Records = append(b.Records, Record{Key: name.Key, Database: name.Database, Digest: digest})
		counts = append(counts, count)
	}
	if d.Err() != nil {
		return nil, nil, errMalformed
	}
	return b, counts, nil
}

// decoder reads the parts of a section.
type decoder struct{ decode.Reader }

// length reads the length or number of something that may follow.
func (d *decoder) length() int { return int(d.Uvarint(math.MaxUint32)) }

func (d *decoder) bytes() []byte { return d.Bytes(math.MaxUint32) }

// name reads the name of a key in a block of this kind. It may be the zero name.
func (d *decoder) name(k kind) Name {
	database := 0
	if k.hasDatabases() {
		database = d.length() // a varint of one byte
	}
	b := d.bytes()
	if database == 0 && len(b) == 0 {
		return Name{}
	}
	isRow := k == kindRows && database == rowDatabase
	key, err := kvstore.ParseKeyOrRow(b, isRow)
	if isRow {
		database = 0
	}
	if err != nil || database > kvstore.MaxDatabase {
		d.Check(errMalformed)
		return Name{}
	}
	return Name{kvstore.Database(database), key}
}
