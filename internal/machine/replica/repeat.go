package replica

import (
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// earlierVersions has the dots of the versions that earlier executions of a write have minted.
type earlierVersions struct {
	left     version.Clock  // the versions that the key still has
	replaced *version.Clock // the versions that were replaced; nil if no owner knows of one
}

// findEarlier returns a record with what other owners know, if this shows that the write was executed before.
func (r *Replica) findEarlier(rec record, w *core.LocalWrite) (_ record, minted earlierVersions, found bool) {
	merged := rec.set
	if w.Earlier == core.EarlierPossible {
		var err error
		if merged, err = version.Merge(rec.set, w.Known.Without(r.dropped(w.Key))); err != nil {
			return rec, minted, false // applyWrite reports it
		}
		if !merged.IsEmpty() {
			// Another client may have replaced the version of the first execution. Owners remember the IDs of such
			// writes, because a second execution would bring the replaced value back.
			minted.replaced = core.JoinReplaced(w.Replaced, r.FindReplaced(w.Key, w.Write.ID, merged.Clock))
		}
	}
	minted.left = findWrites(merged, w)
	if minted.left.IsEmpty() && minted.replaced == nil {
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
func (r *Replica) repeatWrite(w *core.LocalWrite, before, after record, minted earlierVersions, batch uint64, out *core.Out) core.LocalResult {
	if !after.set.Equal(before.set) {
		if !r.space.reserve(w.Key, before.set, after.set) {
			return core.LocalResult{Code: contract.CodeStorageFull}
		}
		invariant.Require(after.set.Clock.Dominates(before.set.Clock), "a repeated write never lowers the clock of a replica")
		r.put(w.Key.Data(), before, after, out)
		batch = r.pendingBatch()
	}
	return repeated(w, after.set, minted, batch)
}

// findWrites returns the dots of the versions that a write has minted earlier. If a part of them was
// replaced since, it returns the others.
func findWrites(set version.Siblings, w *core.LocalWrite) version.Clock {
	minted := set.FindAll(w.More)
	if _, ok := set.Find(w.Write.ID); ok { // a change has a version for each of its fields
		minted = minted.Join(set.FindAll([]version.Write{w.Write}))
	}
	return minted
}

// repeated returns the result of a repeated write.
func repeated(w *core.LocalWrite, set version.Siblings, minted earlierVersions, batch uint64) core.LocalResult {
	invariant.Check(!minted.left.IsEmpty() || minted.replaced != nil, "a write counts as repeated only if an earlier version of it is known")
	r := core.LocalResult{Code: contract.CodeOK, Set: set, Context: repeatedContext(w, set, minted), Batch: batch, Repeated: true}
	if w.Update != nil && !w.Update.IsTransaction() {
		r.Number = w.Update.Repeated(set, w.Write.ID, w.Wall)
	}
	return r
}

// repeatedContext returns the context for a repeated write.
//
// The context of a repeated overwrite must not cover more than the first one did. Its
// request has the clock of a new quorum read, and the stored clock may cover versions
// that were written since. The client has not seen these versions, so its next write
// would wrongly replace them. If the version is the only one beside expiry versions, it has
// replaced everything that the clock covers, directly or through others, and the
// context is the whole clock (scenario overwrite-context).
func repeatedContext(w *core.LocalWrite, set version.Siblings, minted earlierVersions) version.Clock {
	own := minted.left
	if minted.replaced != nil {
		// The context also covers the versions of the write that were replaced. Otherwise a read with this context could
		// return what the key had before the write (scenario repeat-context).
		if w.Update != nil {
			// A change of a counter, set or map can have many versions, and owners remember only some. So the context is
			// the whole clock, as at the first execution.
			return w.Context.Join(set.Clock)
		}
		own = own.Join(*minted.replaced)
	}
	switch {
	case !w.Overwrite:
		return w.Context.Join(own)
	case len(set.Versions)-set.CountExpiries() == 1 && !minted.left.IsEmpty():
		return set.Clock
	}
	return own
}
