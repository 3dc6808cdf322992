package replica

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// scanKeysBytes limits one page of ScanKeys.
const scanKeysBytes = 1 << 20

// CarryOver saves a node's latest writes when its store turns out to be an old copy, which will be set aside. It calls put
// with a hint record for each key whose whole content the node has written since its process started. When the node has
// started again with an empty store, it delivers these hints to the owners of the keys.
//
// After core.ErrFormerHolder it must not be called, because then even the new versions may have been deleted, and the tombstones removed.
func CarryOver(old kvstore.Store, self id.Node, start uint64, layouts []*ring.Layout, put func([]kvstore.Write) error) error {
	// The node has acknowledged writes since its start. They would lose a copy, perhaps the only one, with the old store.
	return ScanKeys(old, func(items []clientop.Item) error {
		var batch []kvstore.Write
		for _, item := range items {
			// A key with older versions stays behind. These may have been deleted since, and the tombstones removed.
			// Nor can its new versions go alone, because the clock does not say which version has replaced what: the
			// owners would drop a value and never get the version that has replaced it (scenario carry-own-versions).
			if types.IsMintedIn(item.Set, self, start) {
				batch = appendCarriedHint(batch, item, layouts)
			}
		}
		if len(batch) == 0 {
			return nil
		}
		return put(batch)
	})
}

// appendCarriedHint appends the writes that store a key as a hint for all its owners.
func appendCarriedHint(batch []kvstore.Write, item clientop.Item, layouts []*ring.Layout) []kvstore.Write {
	hint := record{set: item.Set}
	at := item.Key.Position()
	for _, l := range layouts {
		for _, n := range l.Owners(l.At(at)) {
			hint.owners = withOwner(hint.owners, n, func(o *clientop.HintOwner) { o.Data = true })
		}
	}
	stored, _ := hint.encode()
	batch = append(batch, kvstore.Write{Key: item.Key.Hint(), Value: stored})
	if kvstore.IsRowRecord(item.Key.Data()) && len(layouts) > 0 {
		// The new store must build its index of rows for this hint. Otherwise a get would find the row, and a range
		// would miss it.
		batch = append(batch, kvstore.Write{Key: kvstore.ReindexKey(layouts[0].At(at))})
	}
	return batch
}

// ScanKeys calls each with all keys of a store that no node uses, page by page. A key has all that the store has of it, as
// an owner and as a fallback.
func ScanKeys(store kvstore.Store, each func([]clientop.Item) error) error {
	for _, area := range []func() (from, to []byte){kvstore.AllData, kvstore.AllHints} {
		for from, to := area(); from != nil; {
			var items []clientop.Item
			var itemErr error
			next, err := store.Scan(from, to, kvstore.Limit{Keys: recountKeys, Bytes: scanKeysBytes}, func(key, value []byte) bool {
				var item clientop.Item
				if item, itemErr = wholeItem(store, slices.Clone(key), slices.Clone(value)); !item.Set.IsEmpty() {
					items = append(items, item)
				}
				return itemErr == nil
			})
			if err := errors.Join(err, itemErr); err != nil {
				return err
			}
			if err := each(items); err != nil {
				return err
			}
			from = next
		}
	}
	return nil
}

// wholeItem merges the data record and the hint record of a key, one of which is given. If the key has both, the result
// for the hint record is empty.
func wholeItem(store kvstore.Store, storeKey, value []byte) (item clientop.Item, err error) {
	rec, err := decodeRecord(value)
	if err != nil {
		return item, err
	}
	item.Key = kvstore.KeyAt(storeKey)
	otherKey := item.Key.Hint()
	if kvstore.IsHintKey(storeKey) {
		otherKey = item.Key.Data()
	}
	other, err := recordIn(store, otherKey)
	switch {
	case err != nil && !errors.Is(err, kvstore.ErrDamaged):
		return item, err
	case kvstore.IsHintKey(storeKey) && !other.set.IsEmpty():
		return item, nil
	}
	item.Set, err = version.Merge(rec.set, other.set)
	return item, err
}
