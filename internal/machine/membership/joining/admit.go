package joining

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// JoinableCluster returns the cluster that another node may join through this node, or 0.
func (jn *Joiner) JoinableCluster(joiner id.Node) uint64 {
	if jn.leaving || jn.callers() > 0 || jn.topology.Forming() && !jn.admitsToForming(joiner) {
		return 0
	}
	return jn.roster.Cluster
}

// AnswerJoiner answers a node that has no cluster.
func (jn *Joiner) AnswerJoiner(now core.Now, e *core.Envelope, joiner core.Member, asked *core.GossipState, out *core.Out) {
	jn.hearCandidates(now, &joiner, asked)
	state := jn.gossip.OwnRecord(jn.JoinableCluster(joiner.ID))
	holder, taken := jn.liveHolder(now, joiner)
	switch {
	case state.Cluster == 0:
		// This node is joining a cluster itself. The joiner gets an answer without a
		// cluster, and waits.
		jn.addCandidates(&state)
	case jn.isGoneOwner(joiner.ID):
		state.Refusal = fmt.Sprintf("node %s was removed, and the others are still taking over its partitions; it can join when that is done", joiner.ID)
	case jn.health.IsTooOld(asked.Format):
		state.Refusal = "the node's release is too old for this cluster; install the release of the other nodes"
	case taken:
		jn.counters.Taken++
		if holder.ID != jn.roster.Self.ID {
			state.Members = append(state.Members, holder)
		}
	case !jn.roster.IsKnown(joiner.ID) && jn.roster.AtLimit(len(jn.roster.Peers)):
	case len(jn.topology.Published.Live) > 0:
		jn.lastJoiner, jn.lastJoinerUntil = joiner.ID, now.Mono+id.MaxMessageAge
		state = jn.joinState(&joiner)
		state.Vouches = jn.gossip.Vouches(now)
	}
	jn.gossip.Reply(now, e, joiner.Addr, state, out)
}

// joinState returns what a joiner needs to become a member: the layouts and as many
// members as fit into a message.
func (jn *Joiner) joinState(joiner *core.Member) core.GossipState {
	state := jn.gossip.OwnRecord(jn.roster.Cluster)
	state.DatacentreID = jn.topology.HomeOf(joiner)
	state.Layouts, state.Decisions = jn.topology.State(state.DatacentreID)
	state.Members = jn.roster.AppendForJoiner(state.Members, joiner.ID)
	return state
}

// isGoneOwner reports whether a node was removed and is still a member of a live layout.
func (jn *Joiner) isGoneOwner(n id.Node) bool {
	return slices.ContainsFunc(jn.topology.Layouts.Live, func(l *ring.Layout) bool { return jn.roster.IsGone(n, l) })
}

// liveHolder returns the record of a live instance that already uses a joiner's ID.
func (jn *Joiner) liveHolder(now core.Now, joiner core.Member) (core.Member, bool) {
	if joiner.ID == jn.roster.Self.ID {
		return jn.roster.Self, true
	}
	p, found := jn.roster.Peer(joiner.ID)
	if !found || jn.roster.MayReplace(now, p, joiner) {
		return core.Member{}, false
	}
	return p.Record, true
}
