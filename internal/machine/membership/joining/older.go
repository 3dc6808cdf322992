package joining

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// olderSeed is the first sign that a configured seed is too old for this node. The zero value is none.
type olderSeed struct {
	reason   error
	giveUpAt time.Duration // when this node stops, unless it is in a cluster by then
}

// NoteOlderSeed notes that this node cannot join through addr, because the node there runs a release that is too old.
func (jn *Joiner) NoteOlderSeed(now core.Now, addr string, reason error) {
	for i := range jn.seeds {
		if s := &jn.seeds[i]; s.addr == addr {
			jn.refuseOlder(now, s, 0, reason)
		}
	}
}

// refuseOlder records that a seed's release or message format is too old for this node.
func (jn *Joiner) refuseOlder(now core.Now, s *seed, cluster uint64, reason error) {
	s.setAnswer(now, refused, cluster, reason.Error())
	if s.configured && jn.roster.Cluster == 0 && jn.older.reason == nil {
		// The seed may be a member that has missed the upgrade, so the other seeds get time to admit this node.
		jn.older = olderSeed{reason: reason, giveUpAt: now.Mono + jn.health.SilenceTimeout()}
	}
}

// GiveUpOnOlderSeeds stops a node that has found no cluster but one that is too old for it.
func (jn *Joiner) GiveUpOnOlderSeeds(now core.Now, out *core.Out) {
	if jn.older.reason != nil && now.Mono >= jn.older.giveUpAt && out.Failed == nil {
		out.Failed = jn.older.reason
	}
}

// AskConfiguredSeeds gossips with the configured seeds as a member of this node's cluster.
func (jn *Joiner) AskConfiguredSeeds(now core.Now, out *core.Out) {
	for i, s := range jn.seeds {
		if s.configured && s.latest != ownAddress {
			jn.sendToSeed(now, i, jn.roster.Cluster, out)
		}
	}
}
