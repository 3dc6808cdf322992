package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Salvage puts discarded records back into the store of a node that does not run. After a crash it can begin again.
type Salvage struct {
	Store  kvstore.Store
	Commit func(batch ...kvstore.Write) error // changes Store atomically; a crash keeps a prefix of the batches
	Self   id.Node
	Name   uint64 // as for PlanDiscard
}

// Salvaged counts the records that a salvage has put back.
type Salvaged struct{ Keys, Hints, Guarded int }

// Discard prepares the store for the removal of damaged ranges, also if they have the only copy. It returns the ranges to
// remove, once the store is durable. Only a node without peers may lose control records, because it may get older ones back.
func (s *Salvage) Discard(d kvstore.Discarded) (kvstore.Lost, error) {
	if !d.Lost.Overlaps(kvstore.AllControl()) {
		return s.unfill(d.Lost)
	}
	state, err := stored.Load(withoutScans{withDiscarded{s.Store, d}})
	switch {
	case err != nil || state.Cluster == 0:
		return nil, errors.Join(errors.New("the node's records of its cluster cannot be read; replace its disk, or restore a backup"), err)
	case slices.ContainsFunc(state.Members, func(m core.Member) bool { return m.ID != s.Self && m.State != core.Left }):
		return nil, errors.New("the damage is among the node's records of its cluster, which cannot be salvaged while it has other members; replace its disk")
	}
	return d.Lost.With(kvstore.AllJournals()).With(kvstore.AllGuardedIndexes()), nil // Restore does the rest, when it has put the control records back
}

// unfill stores the consequences of a loss, and returns the ranges to remove.
func (s *Salvage) unfill(lost kvstore.Lost) (kvstore.Lost, error) {
	plan, err := planDiscard(s.Store, s.Self, lost, s.Name)
	if err != nil {
		return nil, err
	}
	return plan.Lost, s.Commit(plan.Writes...)
}

// Restore merges the readable records into the store, and counts them.
func (s *Salvage) Restore(d kvstore.Discarded, count *Salvaged) error {
	if err := s.restoreControl(d); err != nil {
		return err
	}
	state, err := stored.Load(s.Store)
	if err != nil {
		return err
	}
	changed := map[ring.Partition]bool{}
	err = eachUncovered(s.Store, d, func(key []byte, r *replica.KeptRecord) error {
		value, err := r.Merged()
		if err != nil {
			return fmt.Errorf("key %q: %w", kvstore.ClientKey(key), err)
		}
		batch := []kvstore.Write{{Key: key, Value: value}}
		if p := state.Layouts.Reading().At(kvstore.DataPosition(key)); !changed[p] {
			changed[p] = true
			batch = append(batch, rebuildDerived(p)...)
		}
		if kvstore.IsHintKey(key) {
			count.Hints++
		} else {
			count.Keys++
		}
		return s.Commit(batch...)
	})
	if err != nil {
		return err
	}
	// The disk has lost its vote, so these records count only if an operator accepts the loss of a majority.
	put := s.putIfMissing(&count.Guarded)
	treeRemoved := map[ring.Partition]bool{}
	return eachGuarded(d, func(key, value []byte) error {
		if p := state.Layouts.Reading().At(kvstore.DataPosition(key)); !treeRemoved[p] {
			treeRemoved[p] = true
			if err := s.Commit(kvstore.Write{Key: kvstore.GuardedTrees.TreeKey(p), Delete: true}); err != nil {
				return err
			}
		}
		return put(key, value)
	})
}

// restoreControl completes Discard, if control records were among the damage.
func (s *Salvage) restoreControl(d kvstore.Discarded) error {
	from, to := kvstore.AllControl()
	if !d.Lost.Overlaps(from, to) {
		return nil
	}
	if err := d.Each(from, to, s.putIfMissing(new(int))); err != nil {
		return err
	}
	_, err := s.unfill(d.Lost.With(kvstore.AllJournals()))
	return err
}

// putIfMissing returns a function that stores and counts a record, unless the store has its key.
func (s *Salvage) putIfMissing(count *int) func(key, value []byte) error {
	return func(key, value []byte) error {
		if _, err := s.Store.Get(key); !errors.Is(err, kvstore.ErrNotFound) {
			return err
		}
		*count++
		return s.Commit(kvstore.Write{Key: key, Value: value})
	}
}

// rebuildDerived returns the writes after which a node builds the hash tree, the tally and the indexes of a partition again.
func rebuildDerived(p ring.Partition) []kvstore.Write {
	return []kvstore.Write{
		{Key: kvstore.TreeKey(p), Delete: true},
		{Key: kvstore.HintTallyKey(p), Delete: true},
		{Key: kvstore.DueKey(p, kvstore.DueMark, 0, nil), Delete: true},
		{Key: kvstore.ReindexKey(p)},
	}
}

// withDiscarded is a store that takes the control records of its damaged ranges from what can be read there.
type withDiscarded struct {
	kvstore.Store
	discarded kvstore.Discarded
}

// Get implements kvstore.Store.
func (w withDiscarded) Get(key []byte) (found []byte, err error) {
	if !w.discarded.Lost.Has(key) {
		return w.Store.Get(key)
	}
	err = w.discarded.Each(key, append(slices.Clip(key), 0), func(_, value []byte) error {
		found = value
		return nil
	})
	if found == nil && err == nil {
		err = kvstore.ErrNotFound
	}
	return found, err
}
