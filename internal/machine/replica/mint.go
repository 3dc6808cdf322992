package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MintNew returns the set of a key that has nothing but a write. It neither reads nor stores the key. That is safe, because
// the actor of these versions mints no others.
func (r *Replica) MintNew(w core.LocalWrite) (version.Siblings, core.Code) {
	rec, result := r.applyWrite(record{}, w)
	if result.Code != core.CodeOK {
		return version.Siblings{}, result.Code
	}
	_, rec = rec.encode() // once for all messages
	return rec.set, checkLimits(version.Siblings{}, rec.set, &w)
}

// applyWrite returns the record after a write, without checking any limit, and the
// result for the coordinator. It has no set and no batch yet.
func (r *Replica) applyWrite(rec record, w core.LocalWrite) (record, core.LocalResult) {
	context := w.Context
	if w.Overwrite {
		// An overwrite covers only versions that have arrived. If it also covered a write that is still on its way from
		// another datacentre, that acknowledged write would be lost although nobody has seen it.
		context = rec.set.Clock.Join(context)
	}
	epoch := rec.epoch
	if epoch.Start != r.config.Start && (epoch.IsZero() || !bug.On(bug.ContinueEpoch)) || r.detectLostData(rec, context) {
		epoch = r.freshEpoch(rec.set.Clock, context)
	}
	invariant.Require(epoch.Start == r.config.Start, "a node mints only in an epoch of its present start")
	rec.set = withFewExpired(rec.set, &w)
	actor := version.Actor{Node: r.config.Self, Epoch: epoch}
	known := rec.set
	if !w.Known.IsEmpty() {
		var err error
		if known, err = version.Merge(known, w.Known); err != nil {
			r.Conflict()
			return rec, core.LocalResult{Code: core.CodeStopped}
		}
	}
	if w.Update != nil {
		return r.applyUpdate(rec, known, actor, &w)
	}
	nameLives(&w, known, actor)
	if bug.On(bug.DeleteHalf) && w.Write.Tombstone && known.CountParts() > 1 {
		context = version.DotsOf(known.Versions[:len(known.Versions)/2])
	}
	if known.HasCounts() && !bug.On(bug.ForgetCounts) {
		writes := types.Replace(known, context, w.Write)
		w.Write, w.More = writes[0], append(writes[1:], w.More...)
	}
	set, dot := r.mint(rec.set, context, actor, w.Write)
	invariant.Require(dot.Counter > max(rec.set.Clock.Max(actor), context.Max(actor)), "a new dot is above the stored clock and the context")
	var others version.Clock // the dots of w.More
	if len(w.More) > 0 {
		var first uint64
		set, first = set.PutAll(version.Clock{}, actor, w.More)
		others = version.RangeClock(actor, first, len(w.More))
	}
	set = expiry.KeepExpiries(set, known)
	rec.epoch, rec.set = epoch, set
	var seen version.Clock
	switch {
	case w.Overwrite && bug.On(bug.OverwriteOwnDot):
		seen = others.With(dot)
	case w.Overwrite, bug.On(bug.ContextCoversUnseen):
		seen = set.Clock // it includes the context of the request
	default:
		seen = context.Join(others).With(dot)
	}
	if invariant.Checking() {
		checkMinted(&w, set, dot, seen)
	}
	return rec, core.LocalResult{Code: core.CodeOK, Context: seen, Previous: known}
}

// checkMinted asserts the rules for contexts. set is the result of w, dot its first version, and seen the context that
// the client gets.
func checkMinted(w *core.LocalWrite, set version.Siblings, dot version.Dot, seen version.Clock) {
	invariant.Check(set.Clock.Dominates(w.Context), "a write adds its context to the stored clock")
	invariant.Check(seen.Covers(dot) && seen.Dominates(w.Context), "the returned context covers the new version and the context of the request")
	invariant.Check(set.Clock.Dominates(seen), "the stored clock covers the returned context")
	for i := range set.Versions {
		v := &set.Versions[i]
		isNew := v.Dot.Actor == dot.Actor && v.Dot.Counter >= dot.Counter
		invariant.Check(isNew || v.Kind == version.Expiry || !seen.Covers(v.Dot), "the returned context covers no sibling that the write has left")
	}
}

// applyUpdate is applyWrite for a change of a counter, set or map.
func (r *Replica) applyUpdate(rec record, known version.Siblings, actor version.Actor, w *core.LocalWrite) (record, core.LocalResult) {
	if w.ClockCode > core.CodeOK && expiry.DependsOnTime(known) && !w.Tie.AgreesOn(known) && !bug.On(bug.ChangeByWrongClock) {
		return rec, core.LocalResult{Code: w.ClockCode}
	}
	if w.Update.IsTransaction() {
		return r.applyTransaction(rec, known, actor, w)
	}
	result, code := w.Update.Apply(known, types.Stamp{
		ID: w.Write.ID, Actor: actor, Wall: w.Wall, Expires: w.Write.Expires, Lives: w.Lives, Ordered: w.Ordered,
		Hides: w.Hides, Unsure: !w.ReplaceExpired,
	})
	if code != core.CodeOK {
		return rec, core.LocalResult{Code: code}
	}
	if result.Grows && types.FieldsOverLimit(result.Set, w.Wall) > 0 {
		return rec, core.LocalResult{Code: core.CodeSetTooLarge}
	}
	// A fallback does not trim: its actor ends with its hint, so it has few amounts of its own.
	if before := known.Clock.Max(actor); len(w.For) == 0 && result.Set.Clock.Max(actor) > before {
		durable := func() version.Clock { return r.store.durableClock(w.Key.Data(), rec.set.Clock) }
		if set, trimmed := types.Trim(result.Set, actor, before, durable); trimmed {
			result.Set, result.Delta = set, version.Siblings{} // without a delta the owners get the whole set
		}
	}
	r.eviction.evictions.ByWrites += uint64(result.Evicted)
	rec.epoch, rec.set = actor.Epoch, result.Set
	return rec, core.LocalResult{Code: core.CodeOK, Delta: result.Delta, Number: result.Number, Context: result.Set.Clock, Previous: known}
}

// mint adds a version to a set, as Siblings.Put does. The rest are seeded bugs.
func (r *Replica) mint(set version.Siblings, context version.Clock, a version.Actor, w version.Write) (version.Siblings, version.Dot) {
	if bug.On(bug.EqualDots) { // plain vector clocks: only the client's context determines the dot
		fresh, dot := version.Siblings{Clock: context}.Put(version.Clock{}, a, w)
		if merged, err := version.Merge(set, fresh); err == nil {
			fresh = merged
		}
		return fresh, dot
	}
	if bug.On(bug.ContextNotJoined) {
		after, dot := set.Put(context, a, w)
		return version.Siblings{Clock: set.Clock.With(dot), Versions: after.Versions}, dot
	}
	return set.Put(context, a, w)
}

// maxExpired limits the siblings of a key together with those that have expired. There are many only if a
// key is written all the time through nodes with a wrong clock, which do not replace them.
const maxExpired = 100 * id.MaxSiblings

// checkLimits reports whether a client's write may change a key's set from before to
// after. Merges have no limits, so a set may already exceed them. Then a write is
// allowed if it does not make the set larger. Siblings that have expired do not count.
func checkLimits(before, after version.Siblings, w *core.LocalWrite) core.Code {
	// An update adds no whole value. Its removals are tombstones, but no siblings that a client must resolve.
	if n := len(after.Versions); n > id.MaxSiblings && n > len(before.Versions) && w.Update == nil {
		parts := after.CountParts()
		if expiry.CountUnexpired(after, w.Wall)-parts > id.MaxSiblings || bug.On(bug.KeepEndedSiblings) || n > maxExpired+parts {
			return core.CodeTooManySiblings
		}
	}
	if n := after.Size(); n > id.MaxSetBytes && n > before.Size() && adds(w) {
		return core.CodeSetTooLarge
	}
	// Of the other writes only a restore has fields. applyUpdate checks those of an update.
	if (w.Write.Kind != version.Value || len(w.More) > 0) && types.FieldsOverLimit(after, w.Wall) > types.FieldsOverLimit(before, w.Wall) {
		return core.CodeSetTooLarge
	}
	if overfillsClock(before, after, w) {
		return core.CodeClockTooLong
	}
	return core.CodeOK
}

// overfillsClock reports whether a write adds an entry to a clock that is too long for it. Removals never do, nor do writes
// that replace all data. So a client can always read the key, and then replace or delete what it has read.
func overfillsClock(before, after version.Siblings, w *core.LocalWrite) bool {
	if after.Clock.Len() <= max(id.MaxClockEntries, before.Clock.Len()) {
		return false
	}
	onlyRemoves := !adds(w) && !bug.On(bug.LimitRemovals)
	keepsData := slices.ContainsFunc(after.Versions, func(v version.Version) bool { return v.IsLive() && before.Clock.Covers(v.Dot) })
	if onlyRemoves || !keepsData {
		return false
	}
	if w.Update == nil || bug.On(bug.LimitUsedEntries) {
		return true
	}
	// An entry with a version stays as long as its member, field or share, and these have their own limits.
	unused := before.Unused()
	return unused >= id.MaxClockEntries && after.Unused() > unused
}

// adds reports whether a write may add data. Others are never too large, although what remains of a counter can be
// larger than the counter.
func adds(w *core.LocalWrite) bool {
	if w.Update == nil {
		return !w.Write.Tombstone
	}
	return w.Update.Adds()
}
