package sentinel

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// weakClaim is the claim of a node in a minority. It keeps the name from nodes that restart, but loses to the other side of a
// network partition, which has most of the clients.
const weakClaim = 1

// chooseDefault returns the node of the default name. Only a node itself claims the name. If nodes could pass it to others, two
// with a broken link between them would take it from each other without end.
func chooseDefault(best []candidate) Node {
	highest := slices.MaxFunc(best, func(a, b candidate) int { return cmp.Compare(a.claim, b.claim) }).claim
	return choose(DefaultName, filter(best, func(c candidate) bool { return c.claim == highest }))
}

// nextClaim returns this node's claim, given the node that it has chosen for the default name.
func (t *Tracker) nextClaim(st *telemetry.ClusterStatus, chosen Node) uint64 {
	switch {
	case chosen.ID != st.Self:
		return 0
	case st.Mono < t.minorityUntil:
		return weakClaim
	case t.claim > weakClaim:
		return t.claim // it is not raised, or a rival that this node cannot reach would do the same
	}
	// Unreachable members count too, because a frozen node returns with its claim.
	highest := uint64(weakClaim)
	for i := range st.Members {
		highest = max(highest, st.Members[i].Redis.Claim)
	}
	return highest + 1
}

// lacksOffers reports whether this node knows a reachable member of its datacentre only from its own disk, which stores no
// offers. That member may have the default name.
func (t *Tracker) lacksOffers(st *telemetry.ClusterStatus, datacentre string) bool {
	return slices.ContainsFunc(st.Members, func(m telemetry.MemberStatus) bool {
		isStored := m.Changed == 0 && m.Redis == core.RedisOffer{}
		return isStored && m.ID != st.Self && m.Datacentre == datacentre && t.isReachable(st.Mono, &m)
	})
}
