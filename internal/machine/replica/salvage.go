package replica

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// KeptRecord is a data record or hint record that a node has discarded, together with what its store has for the key.
type KeptRecord struct {
	kept, stored record
	known        version.Clock // of stored, and for a hint also of the node's replica
}

// LoadKept decodes a discarded record, and reads its key from the store.
func LoadKept(store kvstore.Store, storeKey, value []byte) (k KeptRecord, err error) {
	if k.kept, err = decodeRecord(value); err != nil {
		return k, err
	}
	k.stored, err = recordIn(store, storeKey)
	k.known = k.stored.set.Clock
	if err != nil || !kvstore.IsHintKey(storeKey) {
		return k, err
	}
	own, err := recordIn(store, kvstore.KeyAt(storeKey).Data())
	k.known = k.known.Join(own.set.Clock)
	return k, err
}

// recordIn returns a record of a store, or the zero record if there is none.
func recordIn(store kvstore.Store, storeKey []byte) (record, error) {
	value, err := store.Get(storeKey)
	switch {
	case errors.Is(err, kvstore.ErrNotFound):
		return record{}, nil
	case err != nil:
		return record{}, err
	}
	return decodeRecord(value)
}

// IsCovered reports whether the store has each kept version, or one that has replaced it.
func (k *KeptRecord) IsCovered() bool {
	return !slices.ContainsFunc(k.kept.set.Versions, func(v version.Version) bool { return !k.known.Covers(v.Dot) })
}

// IsRemoved reports whether the key was deleted or has expired at a time, and the store has nothing that this would hide.
func (k *KeptRecord) IsRemoved(at int64) bool {
	return k.known.IsEmpty() && expiry.IsGone(k.kept.set, at)
}

// Merged returns the stored record with the kept versions, and with the owners for which a hint has them.
func (k *KeptRecord) Merged() (value []byte, err error) {
	merged := k.stored
	if merged.set, err = version.Merge(merged.set, k.kept.set); err != nil {
		return nil, err
	}
	for _, kept := range k.kept.owners {
		merged.owners = withOwner(merged.owners, kept.Node, func(o *clientop.HintOwner) { o.Data = o.Data || kept.Data })
	}
	value, _ = merged.encode()
	return value, nil
}
