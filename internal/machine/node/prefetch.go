package node

import "github.com/dynamo-kv/dynamo/internal/model/core"

// MustLoad reports whether a request for a key, which may be zero, would read its replica from the engine.
func (s *Shard) MustLoad(key core.Key) bool {
	l := s.view.ReadLayout()
	if key.IsZero() || l == nil {
		return false
	}
	return s.view.Layouts.Owns(s.view.Self, l.At(key.Position())) && !s.replica.IsCached(key)
}

// PrefetchForClient returns what Submit would probably read from the engine for a range or a watch, or nil.
func (s *Shard) PrefetchForClient(q *core.Request) core.Prefetch {
	if l := s.view.ReadLayout(); l == nil || q.Collection().Partitions() != l.Partitions() {
		return nil
	}
	if q.Op == core.OpRange {
		return s.replica.PrefetchRange(*q.List.Rows, q.List.Bounded().Limit.Keys)
	}
	if m := s.coordinator.OwnQuestion(q.Watch); m != nil {
		return s.replica.PrefetchFollow(m)
	}
	return nil
}

// PrefetchForPeer is PrefetchForClient for a message.
func (s *Shard) PrefetchForPeer(e *core.Envelope) core.Prefetch {
	if s.view.ReadLayout() == nil {
		return nil
	}
	switch m := e.Msg.(type) {
	case *core.List:
		if m.Rows != nil && !m.Hints && s.hasCollection(e.Partition, m.Rows.Collection) && !s.hasSame(e.Partition, m) {
			return s.replica.PrefetchRange(*m.Rows, m.Bounded().Limit.Keys)
		}
	case *core.Follow:
		if s.hasCollection(e.Partition, m.Collection) {
			return s.replica.PrefetchFollow(m)
		}
	}
	return nil
}

// PrefetchForNewRow is PrefetchForClient for the write of a new row.
func (s *Shard) PrefetchForNewRow(row core.Key) core.Prefetch {
	if s.view.ReadLayout() == nil {
		return nil
	}
	return s.replica.PrefetchPages(row)
}
