package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// An overwrite must replace all that was acknowledged, also what its coordinator has missed. Nearly always it has
// missed nothing, so a put does not read first. It mints its version at once, and the other owners answer with what they
// had beside it. Only if they had anything, a second version replaces that and the first one (contributing/design.md,
// "Overwrites").

// comparison is what an overwrite has learnt from the other owners.
type comparison struct {
	// open is set while their answers are needed.
	open bool
	// known is the written set, merged with the answers.
	known version.Siblings
	// followed is set if a node had the version of the write beside another one that may have seen it.
	followed bool
}

// mayMiss reports whether the write is a put that must replace everything, and has not read a quorum.
func (w *writing) mayMiss() bool {
	// Other owners may have a value that this node has missed. Unless the put asks them, that value stays as a sibling,
	// and readers may get it instead of the new one.
	overwrites := w.r.Op == clientop.OpPut && w.r.Options.Overwrite
	return overwrites && w.read != quorum.Won
}

// openComparison has the owners say what the write has missed, if that is needed.
func (w *writing) openComparison(res core.LocalResult) {
	// The first coordinator of a repeated write may have stopped before the second version. Unless the repeat completes
	// that work, the overwrite is acknowledged while the old value stays.
	completes := res.Repeated && w.r.Op == clientop.OpPut && w.r.Options.Overwrite && !w.r.mustRead()
	w.compared = comparison{open: w.mayMiss() || completes, known: res.Set}
	w.compared.followed = res.Repeated && w.isFollowedIn(res.Set)
	if w.compared.open {
		w.r.c.comparing[w.r.Key.Position()]++
	}
}

// closeComparison notes that the write gets no further version.
func (w *writing) closeComparison() {
	if w.compared.open {
		at := w.r.Key.Position()
		invariant.Check(w.r.c.comparing[at] > 0, "an open comparison is counted")
		if w.r.c.comparing[at]--; w.r.c.comparing[at] == 0 {
			delete(w.r.c.comparing, at)
		}
	}
	w.compared = comparison{}
}

// compare adds what an owner had before it got the write. It reports whether this is consistent with the others.
func (w *writing) compare(had version.Siblings) bool {
	c := &w.compared
	if !c.open {
		return true
	}
	ok := w.r.c.merge(&c.known, had)
	c.followed = c.followed || ok && w.isFollowedIn(had)
	return ok
}

// isFollowedIn reports whether a set has the version of the write, and a newer one that must stay. A change of a counter,
// set or map may have built on the write. If the change names its life, the life decides this; otherwise the
// timestamp does. Any write may have begun after one with an idempotency key was acknowledged.
func (w *writing) isFollowedIn(set version.Siblings) bool {
	own, ok := set.Find(w.r.Options.WriteID)
	return ok && slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		newer := v.Timestamp > own.Timestamp
		afterAnswer := newer && w.repeated && w.r.repeat() != clientop.RepeatUnanswered
		switch {
		case v.Kind == version.Expiry: // those of earlier lives stay beside each put
			return v.Life == own.LifeOf()
		case v.Life > version.OwnLife:
			// Timestamps would mislead here. If the writer's clock is behind, an earlier increment looks newer, and would
			// be added to the value that should replace it.
			return v.Life == own.LifeOf() || afterAnswer
		}
		return newer && v.Kind != version.Value || afterAnswer
	})
}

// endComparison mints a second version if the first one has missed anything, or ends the write if it cannot. In both
// cases the votes so far are void, and o says what follows.
func (w *writing) endComparison(now core.Now, out *core.Out) (o outcome, void bool) {
	r := w.r
	invariant.Check(!r.replied, "an overwrite is answered after its last version")
	c := w.compared
	id := r.Options.WriteID
	value := r.Value
	w.closeComparison()
	r.Value = nil
	missed := slices.ContainsFunc(c.known.Versions, func(v version.Version) bool { return v.WriteID != id && !v.Tombstone })
	if !missed || c.followed {
		return o, false
	}
	here, _ := r.c.readLocal(r.Key, r.standsIn, out)
	first, stands := c.known.Find(id)
	_, standsHere := here.Find(id)
	if !stands || !standsHere {
		// Another write has replaced the first version. A second version would undo that later write.
		return o, false
	}
	if r.IsLate(now.Mono, now.Resumed) {
		// The client may have retried elsewhere and written a newer value since, which a second version would replace.
		return w.expire(now, out), true
	}
	res := r.c.local.Write(core.LocalWrite{
		For: w.hintsFor(), Key: r.Key, Context: c.known.Clock, Known: c.known, Earlier: core.EarlierIncomplete, Wall: int64(now.Wall),
		Write: version.Write{ID: id, Timestamp: first.Timestamp, Expires: r.Options.Expires, Data: value},
	}, out)
	if res.Code != contract.CodeOK {
		r.answer(now, clientop.Result{Code: res.Code, Outcome: clientop.Unknown}, out)
		return w.end(now, out), true
	}
	r.renew()
	return w.replicate(now, res, out), true
}
