package guarded

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A promise in a record writes its value again, even if the round only evicts the key. So an owner stores the promise for a large
// record in the tenure of its partition, until the record is written next.

// maxPromiseBytes limits these promises in a tenure, because each of them writes all others again. A round that fails leaves its
// promise until the key's next round.
const maxPromiseBytes = 32 << 10

// promisesInTenure reports whether this node keeps its next promise for a key out of the key's record.
func (v *vote) promisesInTenure() bool {
	return isLarge(len(v.State)) && v.tenure.PromiseBytes() < maxPromiseBytes
}

// promiseInTenure promises a ballot for a key, and returns the batch that makes this durable. t is the tenure of its partition.
func (m *Machine) promiseInTenure(key kvstore.GuardedKey, t tenure, ballot core.Ballot, out *core.Out) uint64 {
	t.Promises = append(t.promisesExcept(key), keystate.Promise{Key: key, Ballot: ballot})
	m.records.putTenure(m.partitionOf(key), t, out)
	return m.records.batch
}

// dropTenurePromise removes the promise for a key from its tenure, if its record has a ballot that is at least as high.
func (m *Machine) dropTenurePromise(key kvstore.GuardedKey, stored core.Ballot, out *core.Out) {
	p := m.partitionOf(key)
	t := m.records.tenures[p]
	if promised := t.PromiseFor(key); promised != 0 && promised <= stored {
		t.Promises = t.promisesExcept(key)
		m.records.putTenure(p, t, out)
	}
}

// promisesExcept returns a copy of the promises, without that for a key.
func (t *tenure) promisesExcept(key kvstore.GuardedKey) []keystate.Promise {
	return slices.DeleteFunc(slices.Clone(t.Promises), func(p keystate.Promise) bool { return p.Key.Compare(key) == 0 })
}
