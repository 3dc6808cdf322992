package wire

import (
	"encoding/binary"
	"fmt"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The flags of a member of a group.
const (
	memberIsRow = 1 << iota
	memberCompares
)

const (
	// groupMemberBytes is the bound for a member without its key and set. A full batch of such members stays within maxElements.
	groupMemberBytes = 2*8 + 1 + 2*binary.MaxVarintLen32 + fieldBytes
	usualAnswerBytes = 2 * 8
)

func groupSize(g *core.Group) int {
	size := varintBytes + fieldBytes
	for i := range g.Members {
		size += groupMemberBytes + g.Members[i].Key.Len() + g.Members[i].Set.Size()
	}
	return size
}

func (c *Encoder) group(out *dynamov1.Group, g *core.Group) {
	from := len(c.sets)
	for i := range g.Members {
		m, flags := &g.Members[i], byte(0)
		if m.Key.IsRow() {
			flags |= memberIsRow
		}
		if m.Compare {
			flags |= memberCompares
		}
		b := binary.LittleEndian.AppendUint64(c.sets, uint64(m.Req))
		b = binary.LittleEndian.AppendUint64(b, m.Digest)
		b = binary.AppendUvarint(append(b, flags), uint64(m.Partition))
		c.sets = append(binary.AppendUvarint(b, uint64(m.Key.Len())), m.Key.Bytes()...)
	}
	out.Count, out.Members = uint32(len(g.Members)), c.sets[from:]
	if g.Writes {
		for i := range g.Members {
			out.Sets = append(out.Sets, c.set(g.Members[i].Set))
		}
	}
}

func group(in *dynamov1.Group) (core.Message, error) {
	writes := len(in.Sets) > 0
	if in.Count < 1 || in.Count > core.MaxGroupMembers || writes && len(in.Sets) != int(in.Count) {
		return nil, fmt.Errorf("a group has %d members and %d sets; it must have 1 to %d members, and a set for each or none", in.Count, len(in.Sets), core.MaxGroupMembers)
	}
	g, r := &core.Group{Writes: writes, Members: make([]core.GroupMember, in.Count)}, decode.NewReader(in.Members)
	for i := range g.Members {
		m := &g.Members[i]
		m.Req, m.Digest = core.ReqID(r.LittleEndian64("a request ID")), r.LittleEndian64("a digest")
		flags := r.Byte("the flags of a member")
		m.Partition, m.Compare = ring.Partition(r.Uvarint(id.MaxPartitions-1)), flags&memberCompares != 0
		var err error
		if m.Key, err = core.ParseKeyOrRow(r.Bytes(uint64(r.Len())), flags&memberIsRow != 0); err == nil && writes {
			m.Set, err = set(in.Sets[i])
		}
		r.Check(err)
	}
	return g, r.End()
}

func (c *Encoder) usualAnswers(answers []core.UsualAnswer) []byte {
	from := len(c.sets)
	for _, a := range answers {
		c.sets = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(c.sets, uint64(a.Req)), a.Same)
	}
	return c.sets[from:]
}

func groupReply(in *dynamov1.GroupReply) (core.Message, error) {
	n := len(in.Answers) / usualAnswerBytes
	if n > core.MaxGroupMembers {
		return nil, fmt.Errorf("the reply to a group has %d answers; the limit is %d", n, core.MaxGroupMembers)
	}
	m, r := &core.GroupReply{Answers: make([]core.UsualAnswer, n)}, decode.NewReader(in.Answers)
	for i := range m.Answers {
		m.Answers[i] = core.UsualAnswer{Req: core.ReqID(r.LittleEndian64("a request ID")), Same: r.LittleEndian64("a digest")}
	}
	return m, r.End()
}
