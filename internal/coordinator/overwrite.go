package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// An overwrite must replace all that was acknowledged, also what its coordinator has missed. Nearly always it has
// missed nothing, so a put does not read first. It mints its version at once, and the other owners answer with what they
// had beside it. Only if they had anything, a second version replaces that and the first one (docs/design.md,
// "Overwrites").

// comparison is what an overwrite has learnt from the other owners.
type comparison struct {
	open  bool             // their answers are still needed
	known version.Siblings // the written set, merged with the answers
	// followed is set if a node had the version of the write beside another one that may have seen it.
	followed bool
}

// mayMiss reports whether the write is a put that must replace everything, and has not read a quorum.
func (w *writing) mayMiss() bool {
	return w.Op == core.OpPut && w.Options.Overwrite && w.read.ended != won && !bug.On(bug.OverwriteOwnCopy)
}

// openComparison has the owners say what the write has missed, if that is needed. A repeated write also completes the
// work of its first coordinator, which may have stopped before the second version.
func (w *writing) openComparison(res core.LocalResult) {
	completes := res.Repeated && w.Op == core.OpPut && w.Options.Overwrite && !w.mustRead()
	w.compared = comparison{open: w.mayMiss() || completes, known: res.Set}
	w.compared.followed = res.Repeated && w.isFollowedIn(res.Set)
	if w.compared.open {
		w.c.comparing[w.Key.Position()]++
	}
}

// closeComparison notes that the write gets no further version.
func (w *writing) closeComparison() {
	if w.compared.open {
		at := w.Key.Position()
		if w.c.comparing[at]--; w.c.comparing[at] == 0 {
			delete(w.c.comparing, at)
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
	ok := w.c.merge(&c.known, had)
	c.followed = c.followed || ok && w.isFollowedIn(had)
	return ok
}

// isFollowedIn reports whether a set has the version of the write, and a newer one that must stay. A change of a counter,
// set or map may have built on the write. If the change names its life, the life decides this; otherwise the
// timestamp does. Any write may have begun after one with an idempotency key was acknowledged.
func (w *writing) isFollowedIn(set version.Siblings) bool {
	own, ok := set.Find(w.Options.WriteID)
	return ok && slices.ContainsFunc(set.Versions, func(v version.Version) bool {
		newer := v.Timestamp > own.Timestamp
		afterAnswer := newer && w.repeated && w.repeat() != core.RepeatUnanswered
		switch {
		case v.Kind == version.End: // those of earlier lives stay beside each put
			return v.Life == own.LifeOf()
		case v.Life > version.OwnLife:
			return v.Life == own.LifeOf() || afterAnswer
		}
		return newer && v.Kind != version.Value || afterAnswer
	})
}

// isCompared reports whether R owners have answered. If fewer can be reached, the write is complete without them as soon
// as it has its votes.
func (w *writing) isCompared(v verdict) bool {
	for _, l := range w.layouts() {
		answered, awaited := 0, false
		for _, owner := range l.Owners(w.partition) {
			switch p := w.owner(owner); {
			case owner == w.c.shard.Self && w.localUnfilled && w.local != done:
				// Its answer counts when it is durable, because comparedSurplus discounts it only then.
			case p == nil, p.state == done: // this node has no part as a peer
				answered++
			case p.state == stale, p.state == asked && !p.missed && w.c.status(owner) == core.Alive:
				awaited = true
			}
		}
		need := l.ReadQuorum(w.c.config.R)
		if answered-w.comparedSurplus(l, need) < need && (awaited || v != won) {
			return false
		}
	}
	return true
}

// comparedSurplus is surplus for the answers with which an overwrite compares its version.
func (w *writing) comparedSurplus(l *ring.Layout, need int) int {
	if !w.anyUnfilled || bug.On(bug.CompareUnfilled) {
		return 0
	}
	return w.surplus(l, need)
}

// votesOfFilled corrects the votes of a strict overwrite that still compares. It may be complete with W answers, and
// as many of these must be from filled owners as in a read.
func (w *writing) votesOfFilled(v verdict, t tally) (verdict, tally) {
	if v != won || w.sloppy || !w.compared.open || !w.anyUnfilled {
		return v, t
	}
	for _, l := range w.layouts() {
		filled := w.count(l)
		filled.need = min(filled.need, filled.yes, l.ReadQuorum(w.c.config.R))
		surplus := w.comparedSurplus(l, filled.need)
		filled.yes, filled.no = filled.yes-surplus, filled.no+surplus
		if filled.verdict() < v {
			v, t = filled.verdict(), filled
		}
	}
	return v, t
}

// endComparison mints a second version if the first one has missed anything. It reports whether the write goes on as
// it is. A first version that somebody has replaced must not come back, and neither may a second one be late.
func (w *writing) endComparison(now core.Now, out *core.Out) (unchanged bool) {
	c, id, value := w.compared, w.Options.WriteID, w.Value
	w.closeComparison()
	w.Value = nil
	missed := slices.ContainsFunc(c.known.Versions, func(v version.Version) bool { return v.WriteID != id && !v.Tombstone })
	if !missed || c.followed {
		return true
	}
	here, _ := w.c.readLocal(w.Key, w.standsIn, out)
	first, stands := c.known.Find(id)
	if _, standsHere := here.Find(id); (!stands || !standsHere) && !bug.On(bug.OverwriteReplaced) {
		return true
	}
	if w.IsLate(now) {
		w.expire(now, out)
		return false
	}
	res := w.c.local.Write(core.LocalWrite{
		For: w.hintsFor(), Key: w.Key, Context: c.known.Clock, Known: c.known, Earlier: core.EarlierIncomplete, Wall: int64(now.Wall),
		Lives: w.c.view.Agreed >= core.FormatLives,
		Write: version.Write{ID: id, Timestamp: first.Timestamp, Expires: w.Options.Expires, Data: value},
	}, out)
	if res.Code != core.CodeOK {
		w.end(now, core.Result{Code: res.Code, Outcome: core.Unknown}, out)
		return false
	}
	w.renew()
	w.replicate(now, res, out)
	return false
}
