package joining

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// howToJoin tells the operator of a node with keys or peers how it can join its seed's cluster.
const howToJoin = "to join, save the keys with 'dynamo backup FILE', start this node with an empty data directory, " +
	"and run 'dynamo restore FILE'; to stay, remove the address from --join (Seeds)"

// firstSeed returns the first configured seed that may be another node, or nil.
func (jn *Joiner) firstSeed() *seed {
	for i := range jn.seeds {
		if s := &jn.seeds[i]; s.configured && s.latest != ownAddress && s.latest != ownNode {
			return s
		}
	}
	return nil
}

// isForeign reports whether a watched seed has recently answered from another cluster.
func (jn *Joiner) isForeign(s *seed) bool {
	return s.isWatched() && jn.roster.Cluster != 0 && s.cluster != 0 && s.cluster != jn.roster.Cluster && jn.now-s.answeredAt <= jn.health.SilenceTimeout()
}

// foreignSeed returns the first watched seed that is in another cluster, or nil.
func (jn *Joiner) foreignSeed() *seed {
	for i := range jn.seeds {
		if jn.isForeign(&jn.seeds[i]) {
			return &jn.seeds[i]
		}
	}
	return nil
}

// PollSeeds says whether this node must ask its configured seeds in each round, for AllSeedsAnswer.
func (jn *Joiner) PollSeeds(on bool) { jn.polling = on }

// AllSeedsAnswer reports whether each configured seed is this node, or has recently answered from its cluster.
func (jn *Joiner) AllSeedsAnswer() bool {
	return !slices.ContainsFunc(jn.seeds, func(s seed) bool {
		isMember := s.latest == ownNode || s.latest == inCluster && s.cluster == jn.roster.Cluster
		answers := isMember && jn.now-s.answeredAt <= jn.health.SilenceTimeout()
		return s.configured && s.latest != ownAddress && !answers
	})
}

// checksSeeds reports whether this node may be in the wrong cluster or miss members, so that it asks its watched
// seeds in each round. Join requests go first.
func (jn *Joiner) checksSeeds() bool {
	doubtsSeeds := len(jn.cfg.Seeds) > 0 && (jn.polling || jn.isAlone() && jn.hasOtherSeeds() || jn.foreignSeed() != nil)
	isCalledBack := jn.roster.Cluster != 0 && jn.callers() > 0
	return len(jn.joins) == 0 && (doubtsSeeds || isCalledBack)
}

// checkSeeds asks the watched seeds for their clusters. It asks the first one that is in another
// cluster to admit this node, or notes why this node stays.
func (jn *Joiner) checkSeeds(now core.Now, out *core.Out) {
	foreign := jn.foreignSeed()
	jn.leaving, jn.NotJoined = false, ""
	if foreign != nil {
		where := fmt.Sprintf("seed %s is in cluster %016x", foreign.addr, foreign.cluster)
		why := jn.reasonToStay(now, out)
		jn.leaving = why == ""
		switch {
		case !jn.leaving && jn.callers() > 0:
			jn.NotJoined = fmt.Sprintf("%s, but %s; %s", where, why, howToReturn)
		case !jn.leaving:
			jn.NotJoined = fmt.Sprintf("%s, but %s; %s", where, why, howToJoin)
		case foreign.latest == refused:
			jn.NotJoined = fmt.Sprintf("%s, and does not admit this node: %s", where, foreign.reason)
		}
	}
	for i := range jn.seeds {
		s := &jn.seeds[i]
		s.asked = jn.leaving && s == foreign
		switch {
		case s.asked:
			jn.sendToSeed(now, i, 0, out)
		case s.isWatched() && s.latest != ownAddress && !jn.health.IsOlderAt(s.addr):
			jn.sendToSeed(now, i, jn.roster.Cluster, out)
		}
	}
}
