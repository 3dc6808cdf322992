package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MintNew returns the set of a key that has nothing but a write. It neither reads nor stores the key. That is safe, because
// the actor of these versions mints no others.
func (r *Replica) MintNew(w core.LocalWrite) (version.Siblings, contract.Code) {
	rec, result := r.applyWrite(record{}, w)
	if result.Code != contract.CodeOK {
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
	epoch := r.epochFor(&rec, context)
	invariant.Require(epoch.Start == r.config.Start, "a node mints only in an epoch of its present start")
	actor := version.Actor{Node: r.config.Self, Epoch: epoch}
	known := rec.set
	if !w.Known.IsEmpty() {
		var err error
		if known, err = version.Merge(known, w.Known); err != nil {
			r.Conflict()
			return rec, core.LocalResult{Code: contract.CodeStopped}
		}
	}
	if w.Update != nil {
		return r.applyUpdate(rec, known, actor, &w)
	}
	nameLives(&w, known, actor)
	if types.HasOutgrown(known, context, w.Counts) || types.HasAbsorbed(known, context, w.Counts) {
		return rec, core.LocalResult{Code: contract.CodeRefused}
	}
	if known.HasCounts() || w.Counts != "" {
		// The write records how much of each node's share it has seen. Otherwise a concurrent increment would bring
		// the whole replaced count back.
		writes := types.Replace(known, context, w.Counts, w.Write)
		w.Write = writes[0]
		w.More = slices.Concat(writes[1:], w.More, types.MissedTTLs(known, w.Counts, w.Write.ID))
	}

	// One version replaces all that the context covers. So no owner can get a part of the delete of a set, and show
	// the other members.
	set, dot := mintVersion(rec.set, context, actor, w.Write)
	invariant.Require(dot.Counter > max(rec.set.Clock.Max(actor), context.Max(actor)), "a new dot is above the stored clock and the context")
	var others version.Clock // the dots of w.More
	if len(w.More) > 0 {
		var first uint64
		set, first = set.PutAll(version.Clock{}, actor, w.More)
		others = version.RangeClock(actor, first, len(w.More))
	}
	set = expiry.KeepExpiries(set, known)
	r.noteExpiredSiblings(set, &w)
	rec.epoch = epoch
	rec.set = set

	var seen version.Clock
	if w.Overwrite {
		// The whole clock covers the request's context and what the overwrite has replaced. An owner that has missed
		// the overwrite would otherwise keep the old value when the client deletes the new one.
		seen = set.Clock
	} else {
		// The stored clock may cover siblings that the client has not read. Its next write would delete them.
		seen = context.Join(others).With(dot)
	}
	if invariant.Checking() {
		checkMinted(&w, set, dot, seen)
	}
	return rec, core.LocalResult{Code: contract.CodeOK, Context: seen, Previous: known}
}

// epochFor returns the epoch in which this node mints the next version of a record.
func (r *Replica) epochFor(rec *record, context version.Clock) version.Epoch {
	// The disk may lack the last dots of an earlier start, after a crash or because it is an old copy. Continuing that
	// epoch would give two versions the same dot, and one of them would be lost.
	isOfThisStart := rec.epoch.Start == r.config.Start
	if !isOfThisStart || r.detectLostData(*rec, context) {
		return r.freshEpoch(rec.set.Clock, context)
	}
	return rec.epoch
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
	distrustsClock := w.ClockCode > contract.CodeOK
	if distrustsClock && expiry.DependsOnTime(known) && !w.Tie.AgreesOn(known) {
		// A clock that is ahead would take a live key for expired, and begin it again without its content. A clock that
		// is behind would add to a key that has expired.
		return rec, core.LocalResult{Code: w.ClockCode}
	}
	if w.Update.IsTransaction() {
		return r.applyTransaction(rec, known, actor, w)
	}
	result, code := w.Update.Apply(known, types.Stamp{
		ID: w.Write.ID, Actor: actor, Wall: w.Wall, Expires: w.Write.Expires, Unsure: !w.ReplaceExpired, IsRetry: w.Retry() > 0,
	})
	if code != contract.CodeOK {
		return rec, core.LocalResult{Code: code}
	}
	r.noteHidden(w.Key, result.Set, result.Hidden)
	if result.Hidden >= expiry.MaxHiddenLives && adds(w) {
		// Removal rounds are blocked. The key cannot make room by itself, because another node may have extended a life.
		return rec, core.LocalResult{Code: contract.CodeSetTooLarge}
	}
	if result.Grows && types.FieldsOverLimit(result.Set, w.Wall) > 0 {
		return rec, core.LocalResult{Code: contract.CodeSetTooLarge}
	}
	// A fallback does not trim: its actor ends with its hint, so it has few amounts of its own.
	if before := known.Clock.Max(actor); len(w.For) == 0 && result.Set.Clock.Max(actor) > before {
		durable := func() version.Clock { return r.store.durableClock(w.Key.Data(), rec.set.Clock) }
		result.Set = types.Trim(result.Set, actor, before, durable)
	}
	rec.epoch = actor.Epoch
	rec.set = result.Set
	return rec, core.LocalResult{Code: contract.CodeOK, Number: result.Number, Context: result.Set.Clock, Previous: known}
}

// mintVersion adds a version to a set, and removes the versions that the context covers.
func mintVersion(set version.Siblings, context version.Clock, a version.Actor, w version.Write) (version.Siblings, version.Dot) {
	// The new dot is above the stored clock as well as the context. Otherwise two puts without a context would get the
	// same dot, and one would be lost.
	//
	// The context becomes a part of the clock. Otherwise a value that arrives here after its delete would stay.
	return set.Put(context, a, w)
}

// maxExpired limits the siblings of a key together with those that have expired. There are many only if a
// key gets puts without a context all the time, while removal rounds are blocked.
const maxExpired = 100 * id.MaxSiblings

// checkLimits reports whether a client's write may change a key's set from before to
// after. Merges have no limits, so a set may already exceed them. Then a write is
// allowed if it does not make the set larger. Siblings that have expired do not count.
func checkLimits(before, after version.Siblings, w *core.LocalWrite) contract.Code {
	// An update adds no whole value. Its removals are tombstones, but no siblings that a client must resolve.
	if n := len(after.Versions); n > id.MaxSiblings && n > len(before.Versions) && w.Update == nil {
		parts := after.CountParts()

		// Expired siblings have a higher limit of their own. Otherwise many puts with a short TTL would leave a key
		// that reads as deleted, and refuses the next put.
		unexpired := expiry.CountUnexpired(after, w.Wall) - parts
		if unexpired > id.MaxSiblings || n > maxExpired+parts {
			return contract.CodeTooManySiblings
		}
	}
	if n := after.Size(); n > id.MaxSetBytes && n > before.Size() && adds(w) {
		return contract.CodeSetTooLarge
	}
	// Of the other writes only a restore has fields. applyUpdate checks those of an update.
	if (w.Write.Kind != version.Value || len(w.More) > 0) && types.FieldsOverLimit(after, w.Wall) > types.FieldsOverLimit(before, w.Wall) {
		return contract.CodeSetTooLarge
	}
	if overfillsClock(before, after, w) {
		return contract.CodeClockTooLong
	}
	return contract.CodeOK
}

// overfillsClock reports whether a write adds an entry to a clock that is too long for it.
func overfillsClock(before, after version.Siblings, w *core.LocalWrite) bool {
	if after.Clock.Len() <= max(id.MaxClockEntries, before.Clock.Len()) {
		return false
	}
	if !adds(w) {
		// If the limit refused removals, a client could never shrink a key whose clock is full.
		return false
	}
	keepsData := slices.ContainsFunc(after.Versions, func(v version.Version) bool { return v.IsLive() && before.Clock.Covers(v.Dot) })
	if !keepsData {
		// A client can always read the key, and then replace all that it has read.
		return false
	}
	if w.Update == nil {
		return true
	}
	// An entry with a version stays as long as its member, field or share, and these have their own limits.
	// If such entries counted, a set that has gained members in many starts would refuse additions after the next one.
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
