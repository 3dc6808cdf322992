package pubsub

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxPublishers limits the nodes that a process remembers while members are replaced. Forgetting a node only causes a false gap.
const maxPublishers = 4 * id.MaxMembers

// publishers says how far the messages of each other node have arrived.
type publishers map[id.Node]*position

type position struct {
	start uint64 // of the node's process
	count uint64 // its messages up to this number have arrived, or are known to be lost
	parts []byte // the data of a large message whose last part has not arrived yet
}

// arrival says how an envelope follows the earlier ones of its sender.
type arrival uint8

const (
	inOrder  arrival = iota
	afterGap         // messages before it are missing
	late             // a later envelope has overtaken it on a new connection
)

// note records an envelope from a process.
func (p publishers) note(from id.Node, start uint64, m *core.Published) arrival {
	known := p[from]
	if known == nil || known.start != start {
		if len(p) >= maxPublishers {
			clear(p)
		}
		known = &position{start: start}
		p[from] = known
	}
	expected := known.count
	if m.Before < expected {
		return late
	}
	known.count = m.Before + uint64(len(m.Messages))
	if m.Before > expected {
		known.parts = nil // the next part may belong to another message
		return afterGap
	}
	return inOrder
}

// assemble returns the messages that are complete with an envelope. note must have accepted that envelope.
func (p publishers) assemble(from id.Node, m *core.Published) []core.Publication {
	if !m.IsPart() {
		return m.Messages
	}
	known := p[from]
	if m.Offset != len(known.parts) {
		return nil // an earlier part is lost, and note has reported that gap
	}
	part := m.Messages[0]
	known.parts = append(known.parts, part.Data...)
	if m.More {
		return nil
	}
	whole := core.Publication{Channel: part.Channel, Data: known.parts}
	known.parts = nil
	return []core.Publication{whole}
}
