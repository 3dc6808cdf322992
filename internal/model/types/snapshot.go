package types

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Snapshot is what a key shows at one time. The zero Snapshot is a missing key. Snapshots are immutable.
type Snapshot struct {
	Type    Type
	Fields  []Field // as Read returns them
	Expires int64   // Unix nanoseconds; 0: never
	// At is the clock of the owner that has executed a transaction, in Unix nanoseconds, or 0. The encoding and the digest lack it.
	At int64
}

// SnapshotOf returns what a key shows at a time.
func SnapshotOf(set version.Siblings, at int64) *Snapshot { return SnapshotAs(set, at, None) }

// SnapshotAs is SnapshotOf for the content that ReadAs returns.
func SnapshotAs(set version.Siblings, at int64, as Type) *Snapshot {
	c := read(set, at, as, nil)
	typ, fields := c.shown(set.Clock)
	if len(fields) == 0 {
		return &Snapshot{}
	}
	return &Snapshot{Type: typ, Fields: fields, Expires: c.expires}
}

// TypeOf returns the type that Read returns. It is faster for large sets and maps.
func TypeOf(set version.Siblings, at int64) Type { return TypeAs(set, at, None) }

// TypeAs returns the type that ReadAs returns.
func TypeAs(set version.Siblings, at int64, as Type) Type {
	values, typ := ValuesAs(set, at, as)
	if typ == Value && Newest(values) == nil {
		return None
	}
	return typ
}

// Digest returns a hash of the type, the content and the expiry.
func (s *Snapshot) Digest() []byte {
	sum := sha256.Sum256(s.Encode())
	return sum[:]
}

// Size returns about the length of the encoding.
func (s *Snapshot) Size() int {
	size := 2 + binary.MaxVarintLen64
	for _, f := range s.Fields {
		size += 2 + len(f.Name) + len(f.Value)
	}
	return size
}

// Encode returns the encoding: the type (1 byte), the expiry, the number of fields, and the name and value of each.
func (s *Snapshot) Encode() []byte {
	b := append(make([]byte, 0, s.Size()), byte(s.Type))
	b = binary.AppendUvarint(binary.AppendVarint(b, s.Expires), uint64(len(s.Fields)))
	for _, f := range s.Fields {
		b = appendBytes(appendBytes(b, f.Name), f.Value)
	}
	return b
}

// DecodeSnapshot decodes a snapshot, which keeps references to b.
func DecodeSnapshot(b []byte) (*Snapshot, error) {
	d := decoder{decode.NewReader(b)}
	s := &Snapshot{Type: Type(d.Byte("type")), Expires: d.Varint()}
	for n := d.count(); n > 0 && d.Err() == nil; n-- {
		s.Fields = append(s.Fields, Field{Name: d.Bytes(math.MaxUint64), Value: d.Bytes(math.MaxUint64)})
	}
	fitsType := s.Type <= MaxType && (s.Type == None) == (len(s.Fields) == 0)
	if d.End() != nil || !fitsType {
		return nil, errors.New("malformed snapshot")
	}
	return s, nil
}
