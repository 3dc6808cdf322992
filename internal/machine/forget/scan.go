package forget

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// chunkKeys and chunkBytes limit one step of a scan. Client requests of the same shard wait until the
	// step ends.
	chunkKeys  = 256
	chunkBytes = 64 << 10

	// maxRemovalBytes limits the total length of the keys in a removal, because each member gets them in
	// one message.
	maxRemovalBytes = 256 << 10

	// maxRemovalReads limits the total size of the sibling sets in a removal, because each member must
	// read them within answerTimeout.
	maxRemovalReads = 16 << 20

	// maxWaitingBytes limits the memory for removals. This is enough for about 500,000 keys in a shard.
	// At the limit no new removal begins.
	maxWaitingBytes = 32 << 20

	// keyOverhead is the memory that a key takes beside its bytes. removalOverhead is that of a removal
	// beside its keys.
	keyOverhead     = 40
	removalOverhead = 256
)

// scan is the search of one partition, which is repeated in each interval. It reads only the due index, so it
// costs as much as there is to forget.
type scan struct {
	partition ring.Partition
	due       time.Duration // Mono
	part      int           // of searches
	after     []byte        // the last entry of this part that was checked; nil at the start
}

// search is a part of the due index.
type search struct {
	kind        core.DueKind
	first, last int64 // times
}

// searches returns where a scan finds what can be forgotten. Tombstones wait there for Config.TTL. Those from the
// future were written by a wrong clock, and wait no longer than the rounds take.
func (f *Forget) searches(now core.Now) []search {
	return []search{
		{core.DueDeleted, 0, int64(now.Wall - (f.config.TTL - f.gap()))},
		{core.DueDeleted, int64(now.Wall + core.MaxClockError), math.MaxInt64 - 1},
		{core.DueEnded, 0, f.endedBy(now)},
		{core.DueClock, 0, 0},
	}
}

// batch collects the keys of the next removal.
type batch struct {
	keys     []core.KeyDigest
	keyBytes int // total length of the keys
	setBytes int // total size of their sibling sets
}

func (b *batch) add(item core.Item, digest uint64) {
	b.keys = append(b.keys, core.KeyDigest{Key: item.Key, Digest: digest})
	b.keyBytes += item.Key.Len()
	b.setBytes += item.Set.Size()
}

// full reports whether the next step of a scan may exceed the limits.
func (b *batch) full() bool {
	return len(b.keys) > core.MaxForgetKeys-chunkKeys || b.keyBytes >= maxRemovalBytes || b.setBytes >= maxRemovalReads
}

// planScans lists the partitions whose first owner this node is. Their first scans are spread over an
// interval.
func (f *Forget) planScans(now core.Now) {
	f.scans, f.batches = nil, [kinds]batch{}
	if f.layout == nil || len(f.view.Sites) > 0 && f.view.Sites[0].Name < f.view.Site { // the first site begins all removals
		return
	}
	for p := f.config.Shard; p < f.layout.Partitions(); p += f.config.Shards {
		if f.layout.Owners(ring.Partition(p))[0] == f.config.Self {
			due := now.Mono + time.Duration(f.rng.Int64N(int64(f.config.Interval)))
			f.scans = append(f.scans, scan{partition: ring.Partition(p), due: due})
		}
	}
	slices.SortStableFunc(f.scans, func(a, b scan) int { return cmp.Compare(a.due, b.due) })
}

// scan does one step of the current scan. It begins a removal when a batch is full or the scan is complete.
func (f *Forget) scan(now core.Now, out *core.Out) {
	s := &f.scans[0]
	if f.waitingBytes >= maxWaitingBytes {
		f.batches = [kinds]batch{}
		f.endScan(now)
		return
	}
	all := f.searches(now)
	in := all[s.part]
	items, next := f.local.DueItems(s.partition, in.kind, in.first, in.last, s.after, core.Limit{Keys: chunkKeys, Bytes: chunkBytes}, out)
	if out.Failed != nil {
		return
	}
	s.due, s.after = now.Mono, next
	f.pool.Charge(now.Mono, &f.slot, admission.MessageCost)
	for _, item := range items {
		f.pool.Charge(now.Mono, &f.slot, admission.ItemCost+item.Set.Size())
		f.check(now, item)
	}
	if next == nil {
		s.part++
	}
	partition, done := s.partition, s.part == len(all)
	if done {
		f.endScan(now)
	}
	if done || slices.ContainsFunc(f.batches[:], func(b batch) bool { return b.full() }) {
		f.makeReady(partition)
	}
	if len(f.ready) > 0 {
		f.beginReady(now, out)
	}
}

// check adds a key to the batches for which it qualifies, unless a removal already includes it.
func (f *Forget) check(now core.Now, item core.Item) {
	at, ended := item.Key.Position(), f.endedBy(now)
	gone := item.Set.IsGone(ended)
	if forgettable(item.Set, ended) {
		if number, ok := f.tokens.unchanged.get(at); !ok || f.removals[number] == nil {
			k := idleClocks
			if gone {
				k = deletedKeys
			}
			f.batches[k].add(item, digestOf(item.Set))
		}
	}
	if f.tokens.prunable(item.Set) && !gone {
		if token, ok := f.tokens.entries.get(at); !ok || f.removals[token.removal] == nil {
			f.batches[activeClocks].add(item, f.tokens.endedDigest(item.Set))
		}
	}
}

// makeReady turns the batches of a partition into removals.
func (f *Forget) makeReady(p ring.Partition) {
	for k := range kinds {
		if keys := f.batches[k].keys; len(keys) > 0 {
			f.ready = append(f.ready, &removal{partition: p, kind: k, keys: keys})
		}
	}
	f.batches = [kinds]batch{}
}

// endScan schedules the next scan of the current partition.
func (f *Forget) endScan(now core.Now) {
	s := f.scans[0]
	s.after, s.part, s.due = nil, 0, now.Mono+f.config.Interval
	at := sort.Search(len(f.scans)-1, func(i int) bool { return f.scans[1+i].due > s.due })
	f.scans = slices.Insert(f.scans[1:], at, s)
}
