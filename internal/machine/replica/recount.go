package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The tallies of hints are exact unless the disk loses records. If it has lost a hint,
// the tally still counts it. If it has lost a tally, its hints would never be
// delivered, and they may be the only copies of acknowledged writes. In both cases the
// hints of the partition are counted again. This reads all of them in one step, which
// is acceptable for an event as rare as a damaged disk.

// recountKeys and recountBytes limit one scan.
const (
	recountKeys  = 256
	recountBytes = 1 << 20
)

// checkTally compares the tally of a partition with the number of hints that a scan has
// found between its first and last position. If they differ, it counts the hints again.
func (r *Replica) checkTally(first, last ring.Position, hints int, out *core.Out) {
	h := &r.hints
	p := h.partitionAt(first)
	if p != h.partitionAt(last) {
		return // more than one partition
	}
	if i, found := h.find(p); found && h.tallies[i].records != uint64(hints) {
		h.markDirty(p)
		r.recount(p, out)
	}
}

// countMissingTallies counts the hints of the partitions that have no tally.
func (r *Replica) countMissingTallies(out *core.Out) {
	h := &r.hints
	for from, to := kvstore.AllHints(); from != nil && out.Failed == nil; {
		p, exists := ring.Partition(0), false
		_, err := r.store.base.Scan(from, to, kvstore.Limit{Keys: 1, Bytes: 1}, func(key, _ []byte) bool {
			p, exists = h.partitionAt(kvstore.DataPosition(key)), true
			return false
		})
		if err != nil {
			r.fail(from, err, out)
		}
		if !exists || err != nil {
			return
		}
		if _, found := h.find(p); !found && h.inShard(p, r.config) {
			r.recount(p, out)
		}
		_, from = kvstore.HintRange(h.span(p)) // the start of the next partition
		if string(from) >= string(to) {
			return
		}
	}
}

// recount counts the hints of a partition and replaces its tally.
func (r *Replica) recount(p ring.Partition, out *core.Out) {
	h := &r.hints
	t := tally{partition: p}
	for from, to := kvstore.HintRange(h.span(p)); from != nil; {
		found, next, _, ok := r.scan(from, to, kvstore.Limit{Keys: recountKeys, Bytes: recountBytes}, out)
		if !ok {
			return
		}
		for _, e := range found {
			t.bytes += uint64(len(e.key) + e.record.size())
			t.records++
			for _, o := range e.record.owners {
				t.pending = changePending(t.pending, o.Node, 1)
			}
		}
		from = next
	}
	i, known := h.find(p)
	if !known {
		h.tallies = slices.Insert(h.tallies, i, t)
	}
	h.tallies[i] = t
	h.writeTally(i, out)
	h.updateReport()
	h.revision++ // so that handoff looks at the hints again
}
