package node

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// MayCompareKept reports whether a node has copied all that the other owners can give it.
func MayCompareKept(st *telemetry.ClusterStatus) bool {
	return st.HasStarted() && st.Copying == 0 && st.Member(st.Self).Stamp == st.Layouts.Stamp()
}

// CompareKept compares the records that a running node has discarded with its store. It calls missing with each key of which the
// store lacks a version. If the result is zero, the kept records may be removed as soon as the store is durable.
func CompareKept(store kvstore.Store, d kvstore.Discarded, st *telemetry.ClusterStatus, wall time.Duration, missing func(kvstore.Key)) (core.Kept, error) {
	result := core.Kept{Lost: d.Lost, Compared: true}
	l := st.Layouts.Reading()
	filled := !st.Member(st.Self).Fill.IsFilling()
	expiredBy := int64(0)
	if st.Clock == core.ClockRight && !st.ClockDisputed {
		expiredBy = int64(wall - core.MaxClockError)
	}
	err := eachUncovered(store, d, func(key []byte, r *replica.KeptRecord) error {
		p := l.At(kvstore.DataPosition(key))
		// Damage can uncover a tombstone that was removed, but only a filled owner can tell. Otherwise this may be the
		// last copy of the tombstone, and without it a hint could bring the deleted value back.
		copied := filled && kvstore.IsDataKey(key) && l.Owns(st.Self, p)
		if copied && r.IsRemoved(expiredBy) {
			return nil
		}
		missing(kvstore.KeyAt(key))
		if i, found := slices.BinarySearch(result.Missing, p); !found {
			result.Missing = slices.Insert(result.Missing, i, p)
		}
		return nil
	})
	keepsGuarded := false
	if err == nil && lacksVote(st) {
		err = eachGuarded(d, func(_, _ []byte) error {
			keepsGuarded = true
			return nil
		})
	}
	result.Guarded = keepsGuarded && st.Guarded().Lost > 0

	// The end of the refill is not enough, because the other owners may have lost the same versions. The kept records are
	// then the last copy of acknowledged writes.
	replaced := err == nil && len(result.Missing) == 0 && !keepsGuarded
	if replaced {
		return core.Kept{}, nil
	}
	return result, err
}

// lacksVote reports whether guarded keys still count on a disk that this node had before. Afterwards their owners have copied
// all that was decided.
func lacksVote(st *telemetry.ClusterStatus) bool {
	if st.Guard == nil {
		return false
	}
	voter := st.Guard.Live[0].DiskOf(st.Self)
	return voter.Instance != 0 && voter != st.Member(st.Self).Acceptor()
}

// eachUncovered calls f with the discarded replicas and hints of which a store lacks a version.
func eachUncovered(store kvstore.Store, d kvstore.Discarded, f func(storeKey []byte, r *replica.KeptRecord) error) error {
	for _, kind := range []func() (from, to []byte){kvstore.AllData, kvstore.AllHints} {
		from, to := kind()
		err := d.Each(from, to, func(key, value []byte) error {
			r, err := replica.LoadKept(store, key, value)
			if err != nil || r.IsCovered() {
				return err
			}
			return f(key, &r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// eachGuarded calls f with the discarded records of guarded keys.
func eachGuarded(d kvstore.Discarded, f func(key, value []byte) error) error {
	from, to := kvstore.GuardedRange(0, ^ring.Position(0))
	return d.Each(from, to, f)
}
