package quorum

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The votes on an overwrite are also a read: each owner answers with what it had before, and the coordinator compares
// that with its version (contributing/design.md, "Overwrites").

// DecideOverwrite is Decide for an overwrite that still compares. A strict one may be complete with W answers, and as many
// of these must be from filled owners as in a read.
func (q *Quorum) DecideOverwrite(layouts []*ring.Layout) (Verdict, Tally) {
	v, t := q.Decide(layouts)
	if v != Won || q.Sloppy {
		return v, t
	}
	for _, l := range layouts {
		filled := q.Count(l)
		filled.Need = min(filled.Need, filled.Yes, l.ReadQuorum(q.R))
		surplus := q.comparedSurplus(l, filled.Need)
		filled.Yes, filled.No = filled.Yes-surplus, filled.No+surplus
		if filled.Verdict() < v {
			v, t = filled.Verdict(), filled
		}
	}
	return v, t
}

// IsCompared reports whether R owners have answered an overwrite whose verdict is v. If fewer can be reached, it is
// complete without them as soon as it has its votes.
func (q *Quorum) IsCompared(layouts []*ring.Layout, v Verdict) bool {
	for _, l := range layouts {
		answered, awaited := 0, false
		for _, n := range l.Owners(q.Partition) {
			switch owner, hasPart := q.owner(n); {
			case n == q.Self.Node && owner.Unfilled && owner.State != Done:
				// Its answer counts when it is durable, because the surplus includes it only then.
			case n == q.Self.Node, !hasPart, owner.State == Done:
				answered++
			case owner.State == Stale, owner.State == Asked && !owner.Missed && q.Cluster.Status(n) == core.Alive:
				awaited = true
			}
		}
		need := l.ReadQuorum(q.R)
		if answered-q.comparedSurplus(l, need) < need && (awaited || v != Won) {
			return false
		}
	}
	return true
}

// comparedSurplus returns the surplus of the answers with which an overwrite compares its version.
func (q *Quorum) comparedSurplus(l *ring.Layout, need int) int {
	// An owner with a new disk may have lost the old value. If its answer counted like any other, the overwrite would end
	// without replacing that value at the owners that still have it.
	return q.surplus(l, need)
}
