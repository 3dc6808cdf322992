package guarded

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// cacheIndex knows the size of each cache, and stores a small entry for each of its values. Both change in the same batch as the
// records. So a restart counts nothing again, and sampling reads neither values nor other databases.
//
// Safety does not depend on the index. A wrong entry can only cause an eviction whose condition fails.
type cacheIndex struct {
	m       *Machine
	limited kvstore.Databases
	tallies map[ring.Partition]*tally // nil until they are loaded
	indexed []ring.Partition          // those whose tallies count for usage
	usage   [kvstore.MaxDatabase + 1]core.CacheUsage
	changed bool // since the latest report
}

// tally has the sizes of the caches in one partition.
type tally struct {
	since     uint64            // the tenure whose records it counts
	databases kvstore.Databases // that it counts
	sizes     [kvstore.MaxDatabase + 1]core.CacheSize
	counts    bool // it is part of cacheIndex.usage; not stored
}

// encode returns the tenure, the databases, and the bytes, keys and tombstones of each of them.
func (t *tally) encode() []byte {
	b := keystate.AppendNumbers(make([]byte, 0, 32), keystate.FormatVersion, t.since, uint64(t.databases))
	for database := range t.databases.All() {
		size := &t.sizes[database]
		b = keystate.AppendNumbers(b, size.Bytes, size.Keys, size.Tombstones)
	}
	return b
}

// decodeTally returns a tally that counts nothing if b is malformed, so the partition is indexed again.
func decodeTally(b []byte) (*tally, error) {
	d := keystate.NewDecoder(b)
	t := &tally{since: d.Uvarint(math.MaxUint64), databases: kvstore.Databases(d.Uvarint(uint64(kvstore.AllDatabases)))}
	for database := range t.databases.All() {
		t.sizes[database] = core.CacheSize{Bytes: d.Uvarint(math.MaxInt64), Keys: d.Uvarint(math.MaxInt64), Tombstones: d.Uvarint(math.MaxInt64)}
	}
	if d.End() != nil {
		return new(tally), keystate.ErrMalformed
	}
	return t, nil
}

// cacheEntry describes a value in a cache. Its times are on this node's core.VoteClock.Run, and are stored in milliseconds.
type cacheEntry struct {
	written time.Duration // 0: before the partition was indexed
	expires time.Duration // 0: the value has no TTL
}

func (e cacheEntry) encode() []byte {
	return keystate.AppendNumbers(make([]byte, 0, 16), keystate.FormatVersion, uint64(e.written.Milliseconds()), uint64(e.expires.Milliseconds()))
}

func decodeCacheEntry(b []byte) (cacheEntry, error) {
	const latest = uint64(core.Never / time.Millisecond)
	d := keystate.NewDecoder(b)
	e := cacheEntry{written: time.Duration(d.Uvarint(latest)) * time.Millisecond, expires: time.Duration(d.Uvarint(latest)) * time.Millisecond}
	return e, d.Malformed()
}

// CheckCacheIndex returns an error if a tally or an entry of the cache index cannot be read.
func CheckCacheIndex(storeKey, value []byte) (err error) {
	if _, key, _ := kvstore.ParseCacheIndexKey(storeKey); key.IsZero() {
		_, err = decodeTally(value)
	} else {
		_, err = decodeCacheEntry(value)
	}
	return err
}

// sizeOf returns what an encoded state adds to the size of its cache.
func sizeOf(key kvstore.GuardedKey, encoded []byte) core.CacheSize {
	if len(encoded) == 0 {
		return core.CacheSize{}
	}
	if v := valueIn(encoded); v.Exists() {
		return core.CacheSize{Bytes: uint64(len(key.Bytes()) + len(v.Data)), Keys: 1}
	}
	return core.CacheSize{Tombstones: 1}
}

// load reads the tallies of the shard. A node without limits does that too, because it must not leave outdated tallies for a later
// start with limits.
func (x *cacheIndex) load(out *core.Out) {
	c := &x.m.config
	x.tallies = map[ring.Partition]*tally{}
	for from, to := kvstore.AllCacheTallies(); from != nil && out.Failed == nil; {
		var err error
		from, err = x.m.records.base.Scan(from, to, kvstore.Limit{Keys: 1024, Bytes: 1 << 20}, func(key, value []byte) bool {
			if p, _, ok := kvstore.ParseCacheIndexKey(key); ok && int(p)%c.Shards == c.Shard {
				x.tallies[p], _ = decodeTally(value)
			}
			return true
		})
		fail(err, out)
	}
}

// update follows the change of a record whose state was old. An erased record has no state.
func (x *cacheIndex) update(now core.Now, key kvstore.GuardedKey, old []byte, r *keystate.Record, out *core.Out) {
	if len(x.tallies) == 0 {
		return
	}
	p, database := x.m.partitionOf(key), key.Database()
	stored := x.tallies[p]
	t := cmp.Or(x.m.cacheIndexer.tallyFor(p, key), stored)
	if t == nil || !t.databases.Has(database) || t.since != r.Since {
		return
	}
	before, after := sizeOf(key, old), sizeOf(key, r.State)
	switch {
	case before == after && keystate.HeadOf(old).Value.Version == keystate.HeadOf(r.State).Value.Version:
		return // a round has accepted the same value again, which is not a use of the key
	case after.Keys > 0:
		putCacheEntry(p, key, r, x.m.clockAt(now).Run, out)
	case before.Keys > 0:
		putCacheIndex(kvstore.CacheEntryKey(p, key), nil, out)
	}
	if before == after {
		return
	}
	t.sizes[database] = t.sizes[database].Plus(after).Minus(before)
	if t == stored {
		putCacheIndex(kvstore.CacheTallyKey(p), t.encode(), out)
	}
	if t.counts {
		u := &x.usage[database]
		u.CacheSize = u.CacheSize.Plus(after).Minus(before)
		if !x.m.isBehind(p) { // otherwise most writes are repairs, for which clients should not be slowed down
			u.Added += after.Minus(before).Bytes
		}
		x.changed = true
	}
}

// setCounted adds the tally of a partition to the usage, or takes it out.
func (x *cacheIndex) setCounted(p ring.Partition, counts bool) {
	t := x.tallies[p]
	if t == nil || t.counts == counts {
		return
	}
	t.counts = counts
	x.changed = true
	apply := core.CacheSize.Plus
	if counts {
		x.indexed = append(x.indexed, p)
	} else {
		x.indexed = slices.DeleteFunc(x.indexed, func(q ring.Partition) bool { return q == p })
		apply = core.CacheSize.Minus
	}
	for database := range t.databases.All() {
		x.usage[database].CacheSize = apply(x.usage[database].CacheSize, t.sizes[database])
	}
}

// replace stores another tally for a partition, or none if t is nil. The new one does not count yet.
func (x *cacheIndex) replace(p ring.Partition, t *tally, out *core.Out) {
	x.setCounted(p, false)
	if t == nil {
		delete(x.tallies, p)
		putCacheIndex(kvstore.CacheTallyKey(p), nil, out)
		return
	}
	x.tallies[p] = t
	putCacheIndex(kvstore.CacheTallyKey(p), t.encode(), out)
}

func putCacheEntry(p ring.Partition, key kvstore.GuardedKey, r *keystate.Record, written time.Duration, out *core.Out) {
	e := cacheEntry{written: max(0, written)}
	if r.Ages {
		e.expires = max(time.Millisecond, r.Born+keystate.HeadOf(r.State).Value.TTL)
	}
	putCacheIndex(kvstore.CacheEntryKey(p, key), e.encode(), out)
}

// putCacheIndex writes a tally or an entry, or removes it if value is nil.
func putCacheIndex(key, value []byte, out *core.Out) {
	out.Writes = append(out.Writes, kvstore.Write{Key: key, Value: value, Delete: value == nil})
	out.Sync = true
}
