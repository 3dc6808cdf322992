package node

import (
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// PrefetchForClient returns what Submit would probably read from the engine, or nil. It changes nothing.
func (s *Shard) PrefetchForClient(q *clientop.Request) core.Prefetch {
	l := s.view.ReadLayout()
	switch {
	case l == nil, q.Guarded != nil, q.Op == clientop.OpLease, coordinator.PrefetchesItself(q):
		return nil
	case q.Op.IsWrite():
		return s.prefetchWrite(q.Key)
	case q.Op != clientop.OpRange && q.Op != clientop.OpWatch:
		return s.prefetchKey(q.Key, false)
	case q.Collection().Partitions() != l.Partitions():
		return nil
	case q.Op == clientop.OpRange:
		return s.replica.PrefetchRange(*q.List.Rows, q.List.Bounded().Limit.Keys)
	}
	if m := s.coordinator.OwnQuestion(q.Watch); m != nil {
		return s.replica.PrefetchFollow(m)
	}
	return nil
}

// PrefetchForPeer is PrefetchForClient for Deliver. The message has not been checked yet.
func (s *Shard) PrefetchForPeer(e *core.Envelope) core.Prefetch {
	switch {
	case s.view.ReadLayout() == nil:
		return nil
	case e.Req.Machine() == core.MachineGuarded:
		return s.guarded.PrefetchFor(e)
	case e.Reply, int(e.Partition) >= s.view.ReadLayout().Partitions():
		return nil
	}
	switch m := e.Msg.(type) {
	case *core.List:
		if (m.Rows == nil || s.hasCollection(e.Partition, m.Rows.Collection)) && !s.hasSame(e.Partition, m) {
			return s.replica.PrefetchList(e.Partition, m)
		}
	case *core.Follow:
		if s.hasCollection(e.Partition, m.Collection) {
			return s.replica.PrefetchFollow(m)
		}
	case *core.Read:
		if m.Hints && !m.Key.IsZero() {
			return s.replica.PrefetchHint(m.Key)
		}
		return s.prefetchKey(m.Key, false)
	case *core.Apply:
		return s.prefetchKey(m.Key, true)
	case *core.Forward, *core.Hint, *core.Relay:
		return s.prefetchWrite(core.KeyOf(m))
	case *core.Pull:
		return s.handoff.PrefetchFor(e.Partition, m)
	case *core.BucketAsk:
		return s.antientropy.PrefetchFor(e.Partition, m)
	case *core.Confirm, *core.Forget, *core.Poll, *core.Trim:
		return s.removal.PrefetchFor(m)
	}
	return nil
}

// prefetchWrite is prefetchKey for a write that may also store a hint or a marker.
func (s *Shard) prefetchWrite(key kvstore.Key) core.Prefetch {
	if key.IsZero() {
		return nil
	}
	return s.prefetchKey(key, true).Then(s.replica.PrefetchHint(key))
}

// prefetchKey returns what a request needs for its key, which may be zero.
func (s *Shard) prefetchKey(key kvstore.Key, writes bool) core.Prefetch {
	if key.IsZero() || !s.view.Layouts.Owns(s.view.Self, s.view.ReadLayout().At(key.Position())) {
		return nil
	}
	return s.replica.PrefetchKey(key, writes)
}

// Prefetched continues the work that has waited for a job of core.Out.Prefetches.
func (s *Shard) Prefetched(now core.Now, job core.PrefetchJob, out *core.Out) {
	job.Done(now, out)
	if !job.ForClient {
		s.antientropy.Prefetched(now, out)
		s.removal.Prefetched(now)
	}
	s.report(now, out)
}

// IsBackground reports whether the reads for a message should yield to those of clients.
func IsBackground(e *core.Envelope) bool {
	switch m := e.Msg.(type) {
	case *core.Scan, *core.Scanned, *core.Erase, *core.Slice:
		return true
	case *core.List:
		return m.Rows == nil
	}
	from := e.Req.Machine()
	return from == core.MachineHandoff || from == core.MachineAntiEntropy || from == core.MachineRemoval
}
