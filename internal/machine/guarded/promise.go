package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A promise in a record writes its value again, even if the round only evicts the key. So an owner keeps the promise for a large
// record in memory, and stores only a ceiling for the partition, as the proposer of a short round does.

// maxLargePromises limits these promises in a shard. A round that fails leaves its promise until the key's next round.
const maxLargePromises = 1024

// promisesInMemory reports whether this node keeps its next promise for a key out of the record own.
func (m *Machine) promisesInMemory(key kvstore.GuardedKey, own *keystate.Record) bool {
	if !isLarge(len(own.State)) || len(m.largePromises) >= maxLargePromises {
		return false
	}
	// A restart loses promises in memory. With an even number of owners, the sources of a copy are no majority, so only their promises
	// tell it that a state may be outbid.
	g, p := m.view.Guard, m.partitionOf(key)
	return !g.IsChanging() && g.Live[0].Sources(p) >= g.Live[0].Majority(p)
}

// promiseInMemory promises a ballot for a key, and returns the batch that makes this durable. t is the tenure of its partition.
func (m *Machine) promiseInMemory(key kvstore.GuardedKey, t tenure, ballot core.Ballot, out *core.Out) uint64 {
	m.largePromises[string(key.Data())] = ballot
	if ballot > t.Ceiling {
		// After a restart, the ceiling is a promise for all keys. Without it, this owner would accept a lower ballot.
		t.Ceiling, t.ceilingBatch = ballot, m.records.batch
	}
	m.records.putTenure(m.partitionOf(key), t, out)
	return m.records.batch
}

// dropLargePromise removes the promise in memory for a key, if its record has a ballot that is at least as high.
func (o *ownerRole) dropLargePromise(key kvstore.GuardedKey, stored core.Ballot) {
	if promised, ok := o.largePromises[string(key.Data())]; ok && promised <= stored {
		delete(o.largePromises, string(key.Data()))
	}
}
