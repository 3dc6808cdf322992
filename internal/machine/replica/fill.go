package replica

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// IsFilled reports whether this disk has copied a partition, or never had to. Otherwise it may lack
// writes that an earlier disk of this node has acknowledged.
func (r *Replica) IsFilled(p ring.Partition) bool { return int(p) >= len(r.unfilled) || !r.unfilled[p] }

// SetFilled sets what IsFilled reports. Package handoff decides and stores it.
func (r *Replica) SetFilled(p ring.Partition, filled bool) {
	if missing := int(p) + 1 - len(r.unfilled); missing > 0 {
		r.unfilled = append(r.unfilled, make([]bool, missing)...)
	}
	r.unfilled[p] = !filled
}

// PullRecord returns the record at kvstore.PullKey from an earlier start. It returns nil if there is none, or
// if it is damaged: the partition is then copied again.
func (r *Replica) PullRecord(p ring.Partition, out *core.Out) []byte {
	return r.optionalRecord(kvstore.PullKey(p), out)
}

// ReleaseRecord returns the record at kvstore.ReleaseKey, or nil if it is missing or damaged.
func (r *Replica) ReleaseRecord(p ring.Partition, out *core.Out) []byte {
	return r.optionalRecord(kvstore.ReleaseKey(p), out)
}

func (r *Replica) optionalRecord(key []byte, out *core.Out) []byte {
	value, err := r.store.base.Get(key)
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) && !errors.Is(err, kvstore.ErrDamaged) {
		out.Failed = errors.Join(out.Failed, err)
	}
	return value
}
