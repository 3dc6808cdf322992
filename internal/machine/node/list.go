package node

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// list answers with a part of this node's replicas or hints, when it is durable.
func (s *Shard) list(now core.Now, e *core.Envelope, m *core.List, out *core.Out) {
	l := s.view.ReadLayout()
	if int(e.Partition) >= l.Partitions() || !m.After.IsZero() && l.At(m.After.Position()) != e.Partition ||
		m.Rows != nil && !s.hasCollection(e.Partition, m.Rows.Collection) {
		s.reply(now, e, &core.Refused{Why: core.RefusedInvalid}, 0, out)
		return
	}
	unfilled := !m.Hints && !s.replica.IsFilled(e.Partition)
	if s.hasSame(e.Partition, m) {
		s.reply(now, e, &core.Listed{Same: true, Unfilled: unfilled}, s.replica.NextBatch(), out) // a part of this may not be durable yet
		return
	}
	first, last := l.Range(e.Partition)
	page, batch := s.replica.List(first, last, m, out)
	if m.UsesRowIndex() && !s.replica.HasRowIndex(e.Partition) {
		s.reply(now, e, &core.Refused{Why: core.RefusedNoRows}, 0, out)
	} else if out.Failed == nil {
		s.reply(now, e, &core.Listed{Page: page, Unfilled: unfilled, Pause: s.load.pool.Rest(now.Mono)}, batch, out)
	}
}

// hasSame reports whether this node has the replicas of a list's sender.
func (s *Shard) hasSame(p ring.Partition, m *core.List) bool {
	root, _ := s.replica.Content(p)
	return !m.Hints && root == m.Root && root != (core.TreeHash{})
}
