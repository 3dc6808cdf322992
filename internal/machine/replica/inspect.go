package replica

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// StoredSet decodes the sibling set of a stored record, for tools and tests that read a
// store directly. The set shares the memory of value.
func StoredSet(value []byte) (version.Siblings, error) {
	r, err := decodeRecord(value)
	return r.set, err
}

// StoredHint decodes a stored hint record. It returns the owners, and the siblings that
// the record has for some of them. They share the memory of value.
func StoredHint(value []byte) ([]clientop.HintOwner, version.Siblings, error) {
	r, err := decodeRecord(value)
	return r.owners, r.set, err
}

// StoredTally decodes a stored tally. It returns the number and the bytes of the hint
// records.
func StoredTally(value []byte) (records, bytes uint64, err error) {
	t, err := decodeTally(value)
	return t.records, t.bytes, err
}

// InspectHint returns the hint record of a key for status output, or nil, and the batch
// that makes it durable. Unlike the set of HintChunk, its set does not include this
// node's replica.
func (r *Replica) InspectHint(key kvstore.Key, out *core.Out) (hint *clientop.HintItem, batch uint64) {
	rec, batch, ok := r.getHint(key, out)
	if !ok || len(rec.owners) == 0 {
		return nil, batch
	}
	return &clientop.HintItem{Key: key, Owners: rec.owners, Set: rec.set}, batch
}
