package replica

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// carryBytes limits one scan of CarryOver.
const carryBytes = 1 << 20

// CarryOver saves a node's latest writes when its store turns out to be an old copy,
// which will be set aside. It finds the versions that the node has minted since its
// process started, and calls put with hint records for them. When the node has started
// again with an empty store, it delivers these hints to the owners of the keys. Older
// versions are left out, because they may have been deleted and forgotten since.
// After core.ErrFormerHolder it must not be called, because then this is true of all versions.
func CarryOver(old core.Store, self id.Node, start uint64, layouts []*ring.Layout, put func([]core.Write) error) error {
	if bug.On(bug.DropNewWrites) {
		return nil
	}
	for _, area := range []func() (from, to []byte){core.AllData, core.AllHints} {
		for from, to := area(); from != nil; {
			var batch []core.Write
			var hintErr error
			next, err := old.Scan(from, to, core.Limit{Keys: recountKeys, Bytes: carryBytes}, func(key, value []byte) bool {
				var w core.Write
				var found bool
				if w, found, hintErr = carriedHint(old, key, value, self, start, layouts); found {
					batch = append(batch, w)
				}
				if found && core.IsRowRecord(key) && len(layouts) > 0 && !bug.On(bug.CarryWithoutIndex) {
					batch = append(batch, core.Write{Key: core.ReindexKey(layouts[0].At(core.DataPosition(key)))})
				}
				return hintErr == nil
			})
			if err := errors.Join(err, hintErr); err != nil {
				return err
			}
			if len(batch) > 0 {
				if err := put(batch); err != nil {
					return err
				}
			}
			from = next
		}
	}
	return nil
}

// carriedHint returns the hint record with all versions of a key that self has minted
// in the given start, as an owner and as a fallback. found is false if there are none.
func carriedHint(old core.Store, storeKey, value []byte, self id.Node, start uint64, layouts []*ring.Layout) (w core.Write, found bool, err error) {
	rec, err := decodeRecord(value)
	if err != nil {
		return w, false, err
	}
	key := core.KeyAt(slices.Clone(storeKey))
	set := types.MintedIn(rec.set, self, start)
	other := key.Hint()
	if core.IsHintKey(storeKey) {
		other = key.Data()
	}
	if value, err := old.Get(other); err == nil {
		otherRecord, err := decodeRecord(value)
		if err != nil {
			return w, false, err
		}
		otherSet := types.MintedIn(otherRecord.set, self, start)
		if core.IsHintKey(storeKey) && !otherSet.IsEmpty() {
			return w, false, nil // the hint is created from the key's data record
		}
		if set, err = version.Merge(set, otherSet); err != nil {
			return w, false, err
		}
	} else if !errors.Is(err, core.ErrNotFound) && !errors.Is(err, core.ErrDamaged) {
		return w, false, err
	}
	if set.IsEmpty() {
		return w, false, nil
	}
	hint := record{set: set}
	for _, l := range layouts {
		for _, n := range l.Owners(l.At(key.Position())) {
			hint.owners = withOwner(hint.owners, n, func(o *core.HintOwner) { o.Data = true })
		}
	}
	stored, _ := hint.encode()
	return core.Write{Key: key.Hint(), Value: stored}, true, nil
}
