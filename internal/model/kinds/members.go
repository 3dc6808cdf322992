package kinds

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
)

// A stored sorted set has membersFormat, and then its members in the order of their ranks. Each has the length of its name as a varint,
// the name, and the score in 8 bytes of IEEE 754, the highest first.

const scoreBytes = 8

// Member is a member of a sorted set.
type Member struct {
	Name  []byte
	Score float64 // never NaN
}

// CompareMembers orders members by rank: by score, and then by name.
func CompareMembers(a, b Member) int {
	if a.Score != b.Score {
		return cmp.Compare(a.Score, b.Score)
	}
	return bytes.Compare(a.Name, b.Name)
}

// EncodeMembers returns the stored form of members, which must have different names and be ordered by CompareMembers.
func EncodeMembers(members []Member) []byte {
	b := append(make([]byte, 0, maxMembersSize(members)), membersFormat)
	for _, m := range members {
		b = appendMember(b, m)
	}
	return b
}

// maxMembersSize returns enough bytes for the stored form of members.
func maxMembersSize(members []Member) int {
	size := 1
	for _, m := range members {
		size += binary.MaxVarintLen32 + len(m.Name) + scoreBytes
	}
	return size
}

func appendMember(b []byte, m Member) []byte {
	if m.Score == 0 {
		m.Score = 0 // Redis stores -0 as 0
	}
	b = append(binary.AppendUvarint(b, uint64(len(m.Name))), m.Name...)
	return binary.BigEndian.AppendUint64(b, math.Float64bits(m.Score))
}

// DecodeMembers returns at least one member, or an error. The names share the memory of data.
func DecodeMembers(data []byte) (members []Member, err error) {
	r := decode.NewReader(data)
	if r.Byte("format") != membersFormat || r.Len() == 0 {
		return nil, errors.New("the value is not a sorted set")
	}
	for r.Len() > 0 && r.Err() == nil {
		m := Member{Name: r.Bytes(uint64(len(data))), Score: math.Float64frombits(r.BigEndian64("score"))}
		if math.IsNaN(m.Score) || len(members) > 0 && CompareMembers(members[len(members)-1], m) >= 0 {
			r.Failf("member %d of the sorted set is out of order", len(members))
		}
		members = append(members, m)
	}
	if r.Err() != nil {
		return nil, r.Err()
	}
	return members, nil
}
