package replica

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// A repeated write is recognized by the ID in its version. When that version is replaced, the ID goes with it. So a
// replica remembers the IDs of replaced versions for as long as a request can last.

// maxReplaced limits the IDs in one generation, to about 1 MiB. A shard that replaces more than 2,000 versions a second
// remembers them for less than a minute.
const maxReplaced = 1 << 17

// replacedWrites has hashes of the writes whose versions were replaced lately, in two generations.
type replacedWrites struct {
	newer, older hashLists
	added        int           // the number of hashes in newer
	turnAt       time.Duration // Mono, when the older generation is dropped
}

// hashLists is a set of hashes, in lists by their lowest bits. Most writes add a hash, and only repeated ones search.
// So it appends to memory that is in the processor's cache, which a map would not, and a search takes a microsecond.
type hashLists [64][]uint64

func (l *hashLists) listOf(hash uint64) *[]uint64 { return &l[hash%uint64(len(l))] }

func (l *hashLists) has(hash uint64) bool { return slices.Contains(*l.listOf(hash), hash) }

// writeHash names a write of the key with this key in the store. Clients may use one ID for several keys.
func writeHash(dataKey []byte, w version.WriteID) uint64 {
	var b [len(w) + 8]byte
	binary.BigEndian.PutUint64(b[copy(b[:], w[:]):], uint64(core.DataPosition(dataKey)))
	return xxhash.Sum64(b[:])
}

// add adds the writes of the versions that are in before and not in after.
func (r *replacedWrites) add(dataKey []byte, before, after []version.Version) {
	var last version.WriteID // the versions of one write follow each other
	for i := range before {
		v := &before[i]
		for len(after) > 0 && after[0].Dot.Compare(v.Dot) < 0 {
			after = after[1:]
		}
		if len(after) > 0 && after[0].Dot == v.Dot || v.WriteID == last {
			continue
		}
		if r.added >= maxReplaced {
			r.turn()
		}
		last = v.WriteID
		hash := writeHash(dataKey, last)
		list := r.newer.listOf(hash)
		*list = append(*list, hash)
		r.added++
	}
}

// turn drops the older generation, and uses its memory for a new one.
func (r *replacedWrites) turn() {
	for i := range r.older {
		r.newer[i], r.older[i] = r.older[i][:0], r.newer[i]
	}
	r.added = 0
}

// ForgetReplaced forgets the writes that were replaced one to two minutes ago. It must be called regularly.
func (r *Replica) ForgetReplaced(now core.Now) {
	if w := &r.replaced; now.Mono >= w.turnAt {
		*w = replacedWrites{older: w.newer, turnAt: now.Mono + id.MaxMessageAge}
	}
}

// WasReplaced reports whether a version of a write was replaced here lately.
func (r *Replica) WasReplaced(key core.Key, w version.WriteID) bool {
	if w.IsZero() {
		return false
	}
	hash := writeHash(key.Data(), w)
	return r.replaced.newer.has(hash) || r.replaced.older.has(hash)
}

// findEarlier returns a record with what other owners know, if this shows that the write was executed before. minted
// has the versions of the write that are left.
func (r *Replica) findEarlier(rec record, w *core.LocalWrite) (_ record, minted version.Clock, found bool) {
	if w.Earlier == core.EarlierIncomplete {
		return rec, minted, false
	}
	merged := rec.set
	if w.Earlier != core.EarlierUnknown {
		var err error
		if merged, err = version.Merge(rec.set, w.Known.Without(r.dropped(w.Key))); err != nil {
			return rec, minted, false // applyWrite reports it
		}
	}
	minted, found = findWrites(merged, w)
	if !found && (w.Earlier != core.EarlierReplaced || merged.IsEmpty()) {
		return rec, minted, false
	}
	if r.detectLostData(rec, merged.Clock) {
		rec.epoch = version.Epoch{}
	}
	rec.set = merged
	return rec, minted, true
}

// repeatWrite handles a write that was executed before. It stores what other owners know of the key, so that this node
// can vote for the write.
func (r *Replica) repeatWrite(w *core.LocalWrite, before, after record, minted version.Clock, batch uint64, out *core.Out) core.LocalResult {
	if !after.set.Equal(before.set) {
		if !r.space.reserve(w.Key, before.set, after.set) {
			return core.LocalResult{Code: core.CodeStorageFull}
		}
		r.put(w.Key.Data(), before, after, out)
		batch = r.pendingBatch()
	}
	return repeated(w, after.set, minted, batch)
}

// findWrites returns the dots of the versions that a write has minted earlier. If a part of them was
// replaced since, it returns the others.
func findWrites(set version.Siblings, w *core.LocalWrite) (minted version.Clock, found bool) {
	minted = set.FindAll(w.More)
	if _, ok := set.Find(w.Write.ID); ok { // a change has a version for each of its fields
		minted = minted.Join(set.FindAll([]version.Write{w.Write}))
	}
	return minted, !minted.IsEmpty()
}

// repeated returns the result of a repeated write. minted has its versions in set, which are none if they were replaced.
func repeated(w *core.LocalWrite, set version.Siblings, minted version.Clock, batch uint64) core.LocalResult {
	r := core.LocalResult{Code: core.CodeOK, Set: set, Context: repeatedContext(*w, set, minted), Batch: batch, Repeated: true}
	if w.Update != nil {
		r.Number = w.Update.Repeated(set, w.Write.ID, w.Wall)
	}
	return r
}

// repeatedContext returns the context for a repeated write.
//
// The context of a repeated overwrite must not cover more than the first one did. Its
// request has the clock of a new quorum read, and the stored clock may cover versions
// that were written since. The client has not seen these versions, so its next write
// would wrongly replace them. If the version is the only one beside ends, it has
// replaced everything that the clock covers, directly or through others, and the
// context is the whole clock (scenario overwrite-context).
func repeatedContext(w core.LocalWrite, set version.Siblings, minted version.Clock) version.Clock {
	switch {
	case !w.Overwrite:
		return w.Context.Join(minted)
	case len(set.Versions)-set.CountEnds() == 1 && !minted.IsEmpty():
		return set.Clock
	}
	return minted
}
