package ring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The encoding of a layout, in gossip messages and on disk:
//
//	version        1 byte: 1, or 2 if the layout has quorums, or 3 if it limits fallbacks
//	log2(Q)        1 byte
//	N              uvarint
//	R, W           uvarint each, from version 2 on; both may be 0 in version 3
//	fallbacks      uvarint, only in version 3; chooseFallbacks says who they are
//	number         uvarint
//	parent         uvarint number, 8 bytes digest; both are 0 for number 1 only
//	members        uvarint count, then for each member, sorted by ID:
//	               uvarint length and ID, uvarint length and zone, uvarint weight
//	owners         Q * min(N, members) indexes into the members; 1 byte each for
//	               up to 256 members, otherwise 2 bytes
//	digest         8 bytes, xxhash64 of all bytes before it
//
// Fixed-width integers are big-endian. Uvarints have their shortest form, and no bytes
// follow the digest. So each layout has exactly one encoding.
const (
	formatVersion    = 1
	versionQuorums   = 2
	versionFallbacks = 3
	digestBytes      = 8

	// maxBits is log2(id.MaxPartitions).
	maxBits = 16

	// minMemberBytes is the minimum encoded size of a member. With it the decoder detects
	// a member count that is too high before it allocates memory.
	minMemberBytes = 4
)

// AppendBinary appends the encoded layout to b. A layout with 30 members, 1024 partitions
// and 3 owners takes less than 8 KiB.
func (l *Layout) AppendBinary(b []byte) []byte {
	return binary.BigEndian.AppendUint64(l.appendBody(b), l.name.Digest)
}

func (l *Layout) appendBody(b []byte) []byte {
	version := byte(formatVersion) // all releases read it
	if l.quorums != (Quorums{}) {
		version = versionQuorums
	}
	if l.LimitsFallbacks() {
		version = versionFallbacks
	}
	b = append(b, version, l.bits)
	b = binary.AppendUvarint(b, uint64(l.replicas))
	if version >= versionQuorums {
		b = binary.AppendUvarint(b, uint64(l.quorums.R))
		b = binary.AppendUvarint(b, uint64(l.quorums.W))
	}
	if version == versionFallbacks {
		b = binary.AppendUvarint(b, uint64(l.fallbackLimit))
	}
	b = binary.AppendUvarint(b, l.name.Number)
	b = binary.AppendUvarint(b, l.parent.Number)
	b = binary.BigEndian.AppendUint64(b, l.parent.Digest)
	b = binary.AppendUvarint(b, uint64(len(l.members)))
	for _, m := range l.members {
		b = appendString(b, string(m.ID))
		b = appendString(b, m.Zone)
		b = binary.AppendUvarint(b, uint64(m.Weight))
	}
	for _, m := range l.ownerIndexes {
		if indexBytes(len(l.members)) == 2 {
			b = append(b, byte(m>>8))
		}
		b = append(b, byte(m))
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// indexBytes returns the encoded size of an index into this many members.
func indexBytes(members int) int {
	if members <= 1<<8 {
		return 1
	}
	return 2
}

// DecodeLayout decodes a layout from AppendBinary. It validates everything, because b may
// come from a malicious peer. The layout shares no memory with b. The allocated memory is
// proportional to the length of b.
func DecodeLayout(b []byte) (*Layout, error) {
	d := decoder{decode.NewReader(b)}
	version := d.Byte("version")
	if d.Err() == nil && (version < formatVersion || version > versionFallbacks) {
		return nil, fmt.Errorf("%w: format version is %d; this program reads %d to %d", ErrInvalid, version, formatVersion, versionFallbacks)
	}
	bits := d.Byte("partitions")
	if d.Err() == nil && bits > maxBits {
		d.Failf("2^%d partitions; at most %d are allowed", bits, id.MaxPartitions)
	}
	replicas := int(d.ShortestUvarint(MaxReplicas, "replicas"))
	d.Check(checkReplicas(replicas))
	quorums := d.quorums(version, replicas)
	fallbacks := d.fallbackLimit(version)
	number, parent := d.layoutNumbers()
	members := d.members()
	index := d.index(1<<min(bits, maxBits), min(replicas, len(members)), len(members))
	sum := xxhash.Sum64(b[:len(b)-d.Len()])
	digest := d.BigEndian64("digest")
	if d.End() == nil && sum != digest {
		d.Failf("the digest is %016x, but the content has the digest %016x", digest, sum)
	}
	if err := d.end(); err != nil {
		return nil, err
	}
	return newLayout(number, parent, bits, replicas, quorums, fallbacks, members, index), nil
}

// decoder reads the parts of a layout.
type decoder struct{ decode.Reader }

// end returns the first error as an ErrInvalid, or nil.
func (d *decoder) end() error {
	err := d.End()
	if err == nil || errors.Is(err, ErrInvalid) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrInvalid, err)
}

func (d *decoder) readString(limit uint64, what string) string {
	return string(d.Take(d.ShortestUvarint(limit, what), what))
}

func (d *decoder) quorums(version byte, replicas int) Quorums {
	if version < versionQuorums {
		return Quorums{}
	}
	q := Quorums{R: int(d.ShortestUvarint(MaxReplicas, "R")), W: int(d.ShortestUvarint(MaxReplicas, "W"))}
	if d.Err() == nil && version == versionQuorums && q == (Quorums{}) {
		d.Failf("there are no quorums, but version %d is for layouts with quorums", version)
	}
	d.Check(q.check(replicas))
	return q
}

func (d *decoder) fallbackLimit(version byte) int {
	if version != versionFallbacks {
		return AllFallbacks
	}
	limit := int(d.ShortestUvarint(MaxFallbacks, "fallbacks"))
	if d.Err() == nil && limit == AllFallbacks {
		d.Failf("fallbacks are not limited, but version %d is for layouts with a limit", version)
	}
	return limit
}

// layoutNumbers decodes the layout's number and its parent's name.
func (d *decoder) layoutNumbers() (uint64, Name) {
	number := d.ShortestUvarint(math.MaxUint64, "number")
	parent := Name{Number: d.ShortestUvarint(math.MaxUint64, "parent"), Digest: d.BigEndian64("parent")}
	switch {
	case d.Err() != nil:
	case number == 0:
		d.Failf("the number is 0; numbers start at 1")
	case parent.Number >= number:
		d.Failf("number %d is not above the parent's number %d", number, parent.Number)
	case (number == 1) != (parent.Number == 0), parent.Number == 0 && parent.Digest != 0:
		d.Failf("layout %d has the parent %s; only layout 1 must have none", number, parent)
	}
	return number, parent
}

func (d *decoder) members() []Member {
	count := int(d.ShortestUvarint(id.MaxMembers, "member count"))
	d.Check(checkCount(count))
	if d.Err() == nil && count*minMemberBytes > d.Len() {
		d.Failf("%d members do not fit into %d bytes", count, d.Len())
	}
	if d.Err() != nil {
		return nil
	}
	members := make([]Member, count)
	for i := range members {
		m := Member{
			ID:     id.Node(d.readString(id.MaxNodeBytes, "node ID")),
			Zone:   d.readString(MaxZoneBytes, "zone"),
			Weight: uint32(d.ShortestUvarint(math.MaxUint32, "weight")),
		}
		d.Check(m.check())
		if d.Err() == nil && i > 0 && m.ID <= members[i-1].ID {
			d.Failf("member %s must not follow %s", m.ID, members[i-1].ID)
		}
		if d.Err() != nil {
			return nil
		}
		members[i] = m
	}
	return members
}

// index decodes the owners of all partitions and checks that those of each partition are
// distinct members.
func (d *decoder) index(partitions, width, members int) []uint16 {
	if d.Err() != nil {
		return nil
	}
	size := indexBytes(members)
	b := d.Take(uint64(partitions*width*size), "owners")
	if d.Err() != nil {
		return nil
	}
	index := make([]uint16, partitions*width)
	for i := range index {
		m := uint16(b[i*size])
		if size == 2 {
			m = m<<8 | uint16(b[i*size+1])
		}
		if int(m) >= members {
			d.Failf("partition %d has owner %d, but there are only %d members", i/width, m, members)
			return nil
		}
		for j := i - i%width; j < i; j++ {
			if index[j] == m {
				d.Failf("partition %d has owner %d twice", i/width, m)
				return nil
			}
		}
		index[i] = m
	}
	return index
}
