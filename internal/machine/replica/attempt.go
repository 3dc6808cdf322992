package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// applyAttempt is applyWrite for a client's write. The versions of a retry cancel those of the earlier attempts.
func (r *Replica) applyAttempt(before record, w core.LocalWrite) (record, core.LocalResult) {
	if isCancelled(before.set.Clock, &w) || isCancelled(w.Known.Clock, &w) {
		// The next merge would remove the new version, and what it has replaced would be gone too. Only a wrong clock, or a
		// node that does not number attempts yet, lets an attempt get this far.
		return before, core.LocalResult{Code: contract.CodeTimeout}
	}
	after, result := r.applyWrite(before, w)
	if w.Attempt == 0 || result.Code != contract.CodeOK {
		return after, result
	}
	actor := version.Actor{Node: r.config.Self, Epoch: after.epoch}
	var added version.Clock
	after.set, added = types.SeparateSeen(after.set, result.Previous.Clock, actor)
	result.Context = result.Context.Join(added)
	if w.Retry() == 0 {
		return after, result
	}
	if w.Update != nil && !w.Update.IsExpire() { // what an earlier attempt has added is still news to the client
		result.Number = max(result.Number, w.Update.Repeated(result.Previous, w.Write.ID, w.Wall))
	}
	after.set = after.set.AsRetry(result.Previous.Clock, w.Write.ID, w.Retry(), w.Wall)
	return after, result
}

func isCancelled(c version.Clock, w *core.LocalWrite) bool { return c.Cancels(w.Write.ID, w.Retry()) }

// mayAdopt reports whether a write may be acknowledged with the versions that earlier attempts have left in a set.
func mayAdopt(set version.Siblings, w *core.LocalWrite, minted earlierVersions) bool {
	if w.Retry() == 0 || minted.left.IsEmpty() {
		return true
	}
	if w.Update != nil && minted.replaced != nil {
		return true // another execution would add the members again that a client has removed since
	}

	// An attempt between those versions and this retry may have been executed elsewhere. Nothing cancels it, so it would
	// appear again after another client has deleted what was acknowledged.
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.WriteID == w.Write.ID && v.Retry >= w.Retry()-1 })
}
