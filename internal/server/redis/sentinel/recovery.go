package sentinel

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// recoveryTime is how long a node must be healthy after a failure until its own name returns. A node in a crash loop
// would otherwise take its clients at every start.
const recoveryTime = time.Minute

// recovery is the time at which a node will have recovered from its latest failure. The zero value means that it has had none.
type recovery time.Duration

const stillFailing = recovery(core.Never)

// after returns the recovery that follows from an observation of the node.
func (r recovery) after(now time.Duration, fails bool) recovery {
	switch {
	case fails:
		return stillFailing
	case r == stillFailing:
		return recovery(now + recoveryTime)
	}
	return r
}

func (r recovery) isPending(now time.Duration) bool { return now < time.Duration(r) }

// noteOwnRecovery follows the failures that this node knows about itself. Its offer tells peers that have not seen them.
func (t *Tracker) noteOwnRecovery(now time.Duration, self *telemetry.MemberStatus, readiness core.Readiness) {
	if self.Incarnation > max(1, t.incarnation) { // the node has restarted
		t.incarnation = self.Incarnation
		t.ownRecovery = stillFailing
	}
	isReady := readiness == core.ReadinessFull
	t.wasReady = t.wasReady || isReady
	if t.wasReady { // the wait of a new node for its cluster is not a failure
		t.ownRecovery = t.ownRecovery.after(now, !isReady)
	}
}

// notePeerRecoveries follows the failures that this node observes, because a frozen peer does not notice its own.
func (t *Tracker) notePeerRecoveries(st *telemetry.ClusterStatus) {
	earlier := t.recoveries
	t.recoveries = map[id.Node]recovery{}
	if st.Mono < t.minorityUntil {
		return // probably this node was cut off, and its peers have not failed
	}
	for i := range st.Members {
		m := &st.Members[i]
		if r := earlier[m.ID].after(st.Mono, !t.isReachable(st.Mono, m)); r.isPending(st.Mono) {
			t.recoveries[m.ID] = r
		}
	}
}

// chooseByID returns the node for a name that is the ID of a node. present has had the name so far, as far as self knows.
func chooseByID(name string, self, present id.Node, best []candidate) Node {
	if own, ok := find(best, name); ok && !own.recovering {
		return own.Node // the usual case, which must not take a pass over all nodes for each name
	}
	if steady := filter(best, func(c candidate) bool { return !c.recovering || c.ID == present }); len(steady) > 0 {
		return choose(name, steady)
	}
	// All nodes have failed recently, as in a rolling restart. If this one has just started, the others have given the name away without it.
	if others := filter(best, func(c candidate) bool { return c.ID != self }); present == "" && len(others) > 0 {
		return choose(name, others)
	}
	return choose(name, best)
}
