package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// PrefetchFor returns what Serve or Deliver would read from the engine for a message, or nil. The message has not been checked yet.
func (m *Machine) PrefetchFor(e *core.Envelope) core.Prefetch {
	if m.view.Guard == nil || int(e.Partition) >= m.view.Guard.Partitions() {
		return nil
	}
	switch q := e.Msg.(type) {
	case *core.Prepare:
		if !q.OnlyUse {
			return m.prefetchRecords(e.Partition, q.Key)
		}
	case *core.ReadMany:
		keys := make([]kvstore.GuardedKey, len(q.Keys))
		for i := range q.Keys {
			keys[i] = q.Keys[i].Key
		}
		return m.prefetchRecords(e.Partition, keys...)
	case *core.Accept:
		return m.prefetchRecords(e.Partition, q.Key)
	case *core.Listen:
		return m.prefetchRecords(e.Partition, q.Key)
	case *core.Erase:
		return m.prefetchRecords(e.Partition, q.Key)
	case *core.Scan:
		return m.prefetchRecords(e.Partition).Then(core.PrefetchRanges(m.planScan(e.Partition, q)))
	case *core.Scanned:
		if t := m.tasks[e.Req]; t == &m.copier || t == &m.catchUp { // they compare each state with this node's record
			keys := make([]kvstore.GuardedKey, len(q.States))
			for i := range q.States {
				keys[i] = q.States[i].Key
			}
			return m.prefetchRecords(e.Partition, keys...)
		}
	}
	return nil
}

// prefetchRecords returns what load needs for some keys of a partition.
func (o *ownerRole) prefetchRecords(p ring.Partition, keys ...kvstore.GuardedKey) core.Prefetch {
	var missing [][]byte
	if _, found := o.records.tenures[p]; !found {
		missing = append(missing, kvstore.TenureKey(p))
	}
	for _, key := range keys {
		if !key.IsZero() && !o.records.isInMemory(key.Data()) {
			missing = append(missing, key.Data())
		}
	}
	return core.PrefetchKeys(missing...)
}

// prefetchScan returns what records.scan needs for a partition.
func (m *Machine) prefetchScan(p ring.Partition, after kvstore.GuardedKey, limit kvstore.Limit) core.Prefetch {
	first, last := m.view.Guard.Range(p)
	r := rangeAfter(first, last, after)
	return m.prefetchRecords(p).Then(core.PrefetchScan(r.From, r.To, limit))
}
