package guarded

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// keyCounts has the numbers of this owner's keys, by partition. They are only in memory. The scan that builds a partition's hash
// tree also counts its keys. A restart usually loads the trees instead, so then the first question for a count starts that scan.
type keyCounts map[ring.Partition]*partitionCount

// partitionCount has the sums of the records in one partition.
type partitionCount struct {
	cursor    []byte // the store key before which the records are counted; nil: all are
	since     uint64 // the latest tenure among the records; those of earlier ones are void, and are not counted
	databases [kvstore.MaxDatabase + 1]keySum
}

// keySum has the sums of some records.
type keySum struct {
	keys  int64       // that have a value, even an expired one
	holds int64       // keys that a transaction holds
	hash  merkle.Hash // of the keys with a value, and their versions
}

// sumOf returns what an encoded state adds to the sums.
func sumOf(key kvstore.GuardedKey, state []byte) (sum keySum) {
	if v := keystate.HeadOf(state).Value; v.Exists() {
		sum.keys = 1
		sum.hash = keystate.Indexed{Version: v.Version}.Hash(key)
	}
	if keystate.HoldIn(state) != nil {
		sum.holds = 1
	}
	return sum
}

// replace replaces the state in a record of a tenure. A missing state is nil.
func (c *partitionCount) replace(key kvstore.GuardedKey, since uint64, before, after []byte) {
	if isVoid := since < c.since; isVoid || key.Database() > kvstore.MaxDatabase {
		return
	}
	if since > c.since {
		*c = partitionCount{cursor: c.cursor, since: since}
	}
	removed, added := sumOf(key, before), sumOf(key, after)
	sum := &c.databases[key.Database()]
	sum.keys += added.keys - removed.keys
	sum.holds += added.holds - removed.holds
	sum.hash = sum.hash.Plus(added.hash).Minus(removed.hash)
}

// update follows the change of a record.
func (all keyCounts) update(p ring.Partition, key kvstore.GuardedKey, since uint64, before, after []byte) {
	switch c := all[p]; {
	case c == nil:
	case c.cursor != nil && bytes.Compare(key.Data(), c.cursor) >= 0: // the scan will count the record
	case since < c.since && after != nil:
		// The numbers of the guards have begun again, after an accepted loss. So the counted records are the void ones.
		delete(all, p)
	default:
		c.replace(key, since, before, after)
	}
}

// continueScan returns the count to which a scan from a store key must add its records, or nil.
func (all keyCounts) continueScan(p ring.Partition, from []byte, isFirst bool) *partitionCount {
	switch c := all[p]; {
	case c != nil && c.cursor == nil: // it is complete
		return nil
	case isFirst:
		all[p] = &partitionCount{cursor: from}
	case c != nil && !bytes.Equal(c.cursor, from):
		delete(all, p)
	}
	return all[p]
}

// countKeys returns this owner's answer to a Scan with Counts, or nil if the keys must be listed. t is its tenure.
func (o *ownerRole) countKeys(p ring.Partition, database kvstore.Database, t tenure) *core.KeyCount {
	c := o.counts[p]
	switch {
	case c == nil, c.since > t.Since:
		delete(o.counts, p)
		o.trees.Scrub(p)
		return nil
	case c.cursor != nil, database > kvstore.MaxDatabase:
		return nil
	case c.countsOnlyVoidRecords(t):
		return new(core.KeyCount)
	}
	sum := c.databases[database]
	if sum.holds > 0 {
		// The transaction may have committed, and its client may have the reply, although no owner has installed the values.
		return nil
	}
	return &core.KeyCount{Keys: uint64(sum.keys), Hash: core.TreeHash(sum.hash)}
}

// countsOnlyVoidRecords reports whether the owner has stored nothing in its present tenure. The other owners may have deleted the
// keys of an earlier one.
func (c *partitionCount) countsOnlyVoidRecords(t tenure) bool { return c.since < t.Since }
