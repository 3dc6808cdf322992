package runtime

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// The samples for an estimate of the number of keys. Together they read up to 2,000 keys, which gives an
// error of a few percent and takes a millisecond or two. Large values make it less exact.
const (
	keySamples  = 8
	sampleKeys  = 256
	sampleBytes = 256 << 10

	// After an estimate the next one waits this many times as long as it took. So the estimates use
	// at most 1 % of a core, however often the metrics are read.
	estimatePause = 100
)

// keyCount is the latest estimate of the number of keys that this node stores.
type keyCount struct {
	latest   atomic.Pointer[keyEstimates] // nil before the first one
	counting atomic.Bool                  // the next estimate is under way
	due      time.Time                    // when the next estimate may begin; used by the one that has set counting
}

// keyEstimates has an estimate for each database. 0 has the ordinary keys.
type keyEstimates [kvstore.MaxDatabase + 1]telemetry.KeyEstimate

// of returns the latest estimate for a database.
func (c *keyCount) of(database int) telemetry.KeyEstimate {
	if latest := c.latest.Load(); latest != nil {
		return latest[database]
	}
	return telemetry.KeyEstimate{}
}

// keySample adds up the sampled keys of a database.
type keySample struct {
	keys, expiring float64
	ttls           float64 // the remaining nanoseconds of the expiring keys
}

// add adds a key that expires at a time in Unix nanoseconds, or never.
func (s *keySample) add(expires, now int64) {
	s.keys++
	if expires != 0 {
		s.expiring++
		s.ttls += float64(max(0, expires-now))
	}
}

// byDatabase has a sample for each database.
type byDatabase [kvstore.MaxDatabase + 1]keySample

// estimates returns the estimates, if each sampled key stands for factor keys.
func (samples *byDatabase) estimates(factor float64) (all keyEstimates) {
	for database, s := range samples {
		e := &all[database]
		e.Keys = uint64(math.Round(s.keys * factor))
		e.Expiring = uint64(math.Round(s.expiring * factor))
		if e.Expiring > 0 {
			e.AverageTTL = time.Duration(s.ttls / s.expiring)
		}
	}
	return all
}

// keyRange is kvstore.DataRange or kvstore.GuardedRange.
type keyRange func(first, last ring.Position) (from, to []byte)

// StoredKeys estimates how many keys this node stores in each database. The first one has the ordinary keys.
func (r *Runtime) StoredKeys() []telemetry.KeyEstimate {
	r.Counters() // renews the estimate
	keys := make([]telemetry.KeyEstimate, kvstore.MaxDatabase+1)
	for database := range keys {
		keys[database] = r.keys.of(database)
	}
	return keys
}

// countKeys starts the next estimate if it is due. It reads the engine beside the loops, and sends to done
// at the end. began is false if there is nothing to wait for.
func (r *Runtime) countKeys(done chan<- struct{}) (began bool) {
	if r.keys.counting.Swap(true) {
		return false
	}
	start := time.Now()
	began = !start.Before(r.keys.due) && r.reads.background.add(0, func(bool) {
		ordinary, err := r.estimateKeys(kvstore.DataRange)
		others, othersErr := r.estimateKeys(kvstore.GuardedRange)
		if err == nil && othersErr == nil { // otherwise the engine has failed, which stops the node
			others[0] = ordinary[0]
			r.keys.latest.Store(&others)
		}
		end := time.Now()
		r.keys.due = end.Add(estimatePause * end.Sub(start))
		r.keys.counting.Store(false)
		done <- struct{}{}
	})
	if !began {
		r.keys.counting.Store(false)
	}
	return began
}

// estimateKeys estimates how many keys this node stores. Hashes spread the keys evenly over the node's
// partitions, so a few stretches of the ring show how dense they are. The first stretch has all keys if
// there are few, and then their number is exact.
func (r *Runtime) estimateKeys(in keyRange) (keys keyEstimates, err error) {
	l := r.view.Load().ReadLayout()
	if l == nil {
		return keyEstimates{}, nil
	}
	var samples byDatabase
	partitions := 0.0
	for i := range keySamples {
		first := ring.Position(0)
		if i > 0 {
			first = ring.Position(rand.Uint64())
		}
		end, whole, err := r.sampleKeys(in, first, &samples)
		if err != nil || i == 0 && whole {
			return samples.estimates(1), err
		}
		partitions += r.owned(l, first, end)
	}
	if partitions == 0 {
		return keyEstimates{}, nil // all keys are unowned
	}
	return samples.estimates(float64(l.Load(r.self)) / partitions), nil
}

// sampleKeys adds the keys from a position on to a count. It ends before the position end, or includes the
// whole rest of the ring.
func (r *Runtime) sampleKeys(in keyRange, first ring.Position, count *byDatabase) (end ring.Position, whole bool, err error) {
	from, to := in(first, ^ring.Position(0))
	now := time.Now().UnixNano()
	next, err := r.engine.Scan(from, to, kvstore.Limit{Keys: sampleKeys, Bytes: sampleBytes}, func(key, value []byte) bool {
		if database, expires, exists := inspectRecord(key, value, now); exists {
			count[database].add(expires, now)
		}
		return true
	})
	if err != nil || next == nil {
		return ^ring.Position(0), true, err
	}
	return kvstore.DataPosition(next), false, nil
}

// inspectRecord returns the database of a record, when its key expires or 0, and whether the key has a value. Rows do not count,
// because a few collections would spoil the samples.
func inspectRecord(key, record []byte, now int64) (database kvstore.Database, expires int64, exists bool) {
	if !kvstore.IsGuardedKey(key) {
		set, err := replica.StoredSet(record)
		if err != nil || kvstore.IsRowRecord(key) || !expiry.Exists(set, now) {
			return 0, 0, false
		}
		return 0, types.ExpiryOf(set, now), true
	}
	_, _, v, err := guarded.Inspect(record)
	database = kvstore.GuardedKeyAt(key).Database()
	return database, v.Expires, err == nil && database <= kvstore.MaxDatabase && v.Exists() && (v.Expires == 0 || v.Expires > now)
}

// owned returns how many partitions this node owns between two positions, with fractions at both ends.
func (r *Runtime) owned(l *ring.Layout, first, end ring.Position) (n float64) {
	for p := l.At(first); p <= l.At(end); p++ {
		if l.Owns(r.self, p) {
			from, to := l.Range(p)
			n += float64(min(to, end)-max(from, first)) / float64(to-from)
		}
	}
	return n
}
