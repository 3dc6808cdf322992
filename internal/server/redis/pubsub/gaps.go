package pubsub

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxPublishers limits the nodes that a process remembers while members are replaced. Forgetting a node only causes a false gap.
const maxPublishers = 4 * id.MaxMembers

// publishers says how far the messages of each other node have arrived.
type publishers map[id.Node]position

type position struct {
	start uint64 // of the node's process
	count uint64 // its messages up to this number have arrived, or are known to be lost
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
	expected := uint64(0)
	if known := p[from]; known.start == start {
		expected = known.count
	}
	if m.Before < expected {
		return late
	}
	if len(p) >= maxPublishers {
		clear(p)
	}
	p[from] = position{start, m.Before + uint64(len(m.Messages))}
	if m.Before > expected {
		return afterGap
	}
	return inOrder
}
