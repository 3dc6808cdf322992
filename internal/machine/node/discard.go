package node

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The reasons why PlanDiscard refuses. The node then keeps all its records.
var (
	ErrControlLost = errors.New("the damage is among the node's records of its cluster; replace its disk, or use dynamo salvage if the cluster has no other node")
	ErrOnlyCopy    = errors.New("no other node has a copy; use dynamo salvage to recover what can be read, or restore a backup")
)

// Discard says how a node that does not run gives up the damaged ranges of its store. Writes must be durable before any key of
// Lost is removed. After a crash in between, both steps can be planned and done again.
type Discard struct {
	Writes []kvstore.Write // one batch
	Lost   kvstore.Lost    // the damaged ranges, and what is useless without them

	Data, Hints []ring.Partition // the partitions that lose such records, sorted
	Vote        bool             // the disk loses its vote on guarded keys, until it has copied them again

	onlyCopy bool // no other node has these records
}

// PlanDiscard decides what follows from the loss of some keys of a store. It reads only control records, and only if none
// of them is lost. name is a random number that is not 0.
func PlanDiscard(store kvstore.Store, self id.Node, lost kvstore.Lost, name uint64) (Discard, error) {
	if lost.Overlaps(kvstore.AllControl()) {
		return Discard{}, ErrControlLost
	}
	d, err := planDiscard(store, self, lost, name)
	if d.onlyCopy {
		return Discard{}, ErrOnlyCopy
	}
	return d, err
}

// planDiscard is PlanDiscard for a store whose control records can be read. It also gives up the only copy.
func planDiscard(store kvstore.Store, self id.Node, lost kvstore.Lost, name uint64) (Discard, error) {
	s, err := stored.Load(withoutScans{store})
	if err != nil {
		return Discard{}, err
	}
	l := s.Layouts.Reading()
	if l == nil {
		return Discard{}, ErrOnlyCopy
	}
	d := Discard{Lost: lost, Vote: s.Guard.Guard != nil && lost.Overlaps(kvstore.AllGuarded())}
	if lost.Overlaps(kvstore.AllJournals()) { // the rest would be a journal with a gap
		d.Lost = lost.With(kvstore.AllJournals())
	}
	if lost.Overlaps(kvstore.AllGuardedJournals()) {
		d.Lost = d.Lost.With(kvstore.AllGuardedJournals())
	}
	for p := range ring.Partition(l.Partitions()) {
		d.planPartition(l, p)
	}
	d.onlyCopy = l.OwnerCount() == 1 && (len(d.Data) > 0 || len(d.Hints) > 0 || d.Vote)
	err = d.planControl(store, s, self, name)
	return d, err
}

// planPartition notes what a partition loses, and removes what was derived from that. A node builds these records again if
// they are missing.
func (d *Discard) planPartition(l *ring.Layout, p ring.Partition) {
	remove := func(key []byte) { d.Writes = append(d.Writes, kvstore.Write{Key: key, Delete: true}) }
	data := d.Lost.Overlaps(kvstore.DataRange(l.Range(p)))
	if data {
		d.Data = append(d.Data, p)
	}
	if data || d.Lost.Overlaps(kvstore.AllJournals()) {
		remove(kvstore.TreeKey(p))
	}
	if d.Lost.Overlaps(kvstore.GuardedRange(l.Range(p))) || d.Lost.Overlaps(kvstore.AllGuardedIndexes()) {
		remove(kvstore.GuardedTrees.TreeKey(p)) // the due index is built with it
	}
	if d.Lost.Overlaps(kvstore.HintRange(l.Range(p))) {
		d.Hints = append(d.Hints, p)
		remove(kvstore.HintTallyKey(p))
	}
	if d.Lost.Overlaps(kvstore.CacheEntryRange(p, 0, kvstore.MaxDatabase)) { // keys without an entry would never be evicted
		remove(kvstore.CacheTallyKey(p))
	}
	if data || d.Lost.Overlaps(kvstore.RowIndexRange(p)) {
		// With an incomplete index, ranges would lack rows. A new index also resets the watchers, which may have seen a
		// row that is lost.
		d.Writes = append(d.Writes, kvstore.Write{Key: kvstore.ReindexKey(p)})
	}
	if mark := kvstore.DueKey(p, kvstore.DueMark, 0, nil); d.Lost.Overlaps(mark, kvstore.DueKey(p+1, kvstore.DueMark, 0, nil)) {
		remove(mark)
	}
}

// planControl adds the writes that make the node get its data and its vote back.
func (d *Discard) planControl(store kvstore.Store, s *stored.State, self id.Node, name uint64) (err error) {
	var out core.Out
	fill := s.Fill
	if len(d.Data) > 0 {
		// The discarded records may have acknowledged writes. If their partitions stayed filled, this node's answers
		// would count for reads, which could miss these writes.
		disk := handoff.Disk{Store: store, Self: self, Cluster: s.Cluster, Layouts: s.Layouts, Joined: fill.Joined}
		if out.Writes, err = disk.Unfill(d.Data); err != nil {
			return err
		}
		fill.Joined = true
		fill.Filling = fill.Filling || slices.ContainsFunc(d.Data, func(p ring.Partition) bool { return s.Layouts.Reading().Owns(self, p) })
	}
	if len(d.Hints) > 0 { // other owners may lack what the lost markers stood for
		fill.Compared = 0
		if core.Format(s.Decisions.Format) >= core.FormatLostHints { // otherwise the disk's own release must still be able to read the record
			// An owner may now have the only copy of a write, and must not stop before it has compared its partitions.
			fill.LostHints = name
		}
	}
	if fill != s.Fill {
		stored.Write(&out, stored.FillRecord, stored.EncodeFill(fill))
	}
	if d.Vote {
		// The node has lost promises or accepted values of guarded keys, so it becomes another voter, which must copy
		// first. With its old vote, a majority could miss a decided value and decide another one.
		stored.WriteGuard(&out, stored.Guard{Guard: s.Guard.Guard, Renewed: name})
	}
	d.Writes = append(d.Writes, out.Writes...)
	return nil
}

// withoutScans is a store whose scans find nothing, so that they cannot meet the damage.
type withoutScans struct{ kvstore.Store }

// Scan implements kvstore.Store.
func (withoutScans) Scan(_, _ []byte, _ kvstore.Limit, _ func(key, value []byte) bool) (next []byte, err error) {
	return nil, nil
}
