package joining

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// seedRounds is the number of rounds between two messages to a seed. Through the
	// seeds, two halves of a cluster find each other again after they have lost each
	// other's addresses.
	seedRounds = 10

	// maxJoins limits the number of Join requests that wait at the same time.
	maxJoins = 16
)

// Config has the settings of a Joiner, as in membership.Config.
type Config struct {
	GossipInterval time.Duration
	Seeds          []string
	Expect         int
	Spare          bool
	FixedAddr      bool
}

// Joiner is this node's search for its cluster. Only its methods change the fields.
type Joiner struct {
	NotJoined string // see telemetry.ClusterStatus.NotJoined

	cfg      Config
	store    kvstore.Store
	topology *topology.Topology
	health   *health.Monitor
	roster   *roster.Roster
	gossip   *gossip.Gossip
	rng      *rand.Rand
	counters *telemetry.GossipCounters

	now             time.Duration // time of the latest Advance
	seeds           []seed
	joins           []join
	nextSeedRequest time.Duration // when to ask the seeds again
	leaving         bool          // this node tries to leave its cluster, whose only member it is
	polling         bool          // see PollSeeds
	lastJoiner      id.Node       // the node that last got this cluster's layouts to join it
	lastJoinerUntil time.Duration // until when lastJoiner may still appear as a member
	formAt          time.Duration // when this node forms a cluster by itself, unless it is called; core.Never: it does not
	rival           call          // the latest call that this node has not followed, because its cluster has other members
	founding        founding
	older           olderSeed
}

// New returns a Joiner that asks its seeds as soon as this node may send.
func New(cfg Config, store kvstore.Store, t *topology.Topology, h *health.Monitor, r *roster.Roster, g *gossip.Gossip, rng *rand.Rand, counters *telemetry.GossipCounters) *Joiner {
	jn := &Joiner{cfg: cfg, store: store, topology: t, health: h, roster: r, gossip: g, rng: rng, counters: counters}
	jn.founding.turnSince = core.Never
	jn.formAt = core.Never
	for _, addr := range cfg.Seeds {
		jn.addSeed(addr)
	}
	return jn
}

// Reset ends the attempts to found or to leave a cluster, because this node has another one, or none.
func (jn *Joiner) Reset(now core.Now) {
	jn.founding, jn.leaving = founding{turnSince: core.Never}, false
	jn.older = olderSeed{}
	jn.formAt = core.Never
	jn.rival = call{}
	for i := range jn.seeds {
		jn.seeds[i].hasCalled = false
	}
	if jn.roster.Cluster == 0 {
		jn.nextSeedRequest = now.Mono
	}
}

// Next returns when Advance, FinishJoins or AskSeeds is due.
func (jn *Joiner) Next() time.Duration {
	next := core.Never
	for _, j := range jn.joins {
		next = min(next, j.deadline)
	}
	if jn.roster.CanSend() {
		next = min(next, jn.formAt)
	}
	if jn.roster.CanSend() && jn.needsSeeds() {
		next = min(next, jn.nextSeedRequest)
	}
	return next
}

// NoteAnswer notes the cluster in an answer, if it comes from a seed. It reports whether this
// seed was known to be in another cluster.
func (jn *Joiner) NoteAnswer(now core.Now, e *core.Envelope, cluster uint64) (wasForeign bool) {
	if s := jn.seedOf(e); s != nil {
		wasForeign = jn.isForeign(s)
		s.setAnswer(now, inCluster, cluster, "")
	}
	return wasForeign
}

// HandleOwnRequest handles a request of this node that has reached this node itself.
func (jn *Joiner) HandleOwnRequest(now core.Now, e *core.Envelope, out *core.Out) {
	if s := jn.seedOf(e); s != nil {
		s.redial(now, ownNode, out)
	}
}

// HandleNoCluster handles an answer from a node that has no cluster.
func (jn *Joiner) HandleNoCluster(now core.Now, e *core.Envelope, sender *core.Member, state *core.GossipState, out *core.Out) {
	jn.hearCandidates(now, sender, state)
	switch s := jn.seedOf(e); {
	case s == nil:
	case s.addr == sender.Addr: // a new connection would lead to the same node
		s.setAnswer(now, noCluster, 0, "")
	default:
		s.redial(now, noCluster, out)
	}
}

// HandleOtherCluster handles an answer from another cluster, and reports whether this node must
// join it. wasForeign is the result of NoteAnswer.
func (jn *Joiner) HandleOtherCluster(now core.Now, e *core.Envelope, sender *core.Member, state *core.GossipState, wasForeign bool, out *core.Out) bool {
	s := jn.seedOf(e)
	switch {
	case s != nil && (jn.roster.Cluster == 0 || jn.leaving && s.asked):
		return jn.isAdmitted(now, s, e, state, out)
	case jn.expects() && jn.gossip.IsOwn(e): // a candidate has found a cluster
		return jn.isAdmitted(now, &seed{addr: sender.Addr}, e, state, out)
	case s != nil && !wasForeign && s == jn.firstSeed():
		jn.nextSeedRequest = now.Mono // join before a client writes a key
	}
	jn.counters.Foreign++
	return false
}

// isAdmitted reports whether a seed's answer lets this node join. Otherwise it notes why not.
func (jn *Joiner) isAdmitted(now core.Now, s *seed, e *core.Envelope, state *core.GossipState, out *core.Out) bool {
	switch tooOld := topology.CheckFormat(&state.Decisions); {
	case len(state.Layouts.Live) == 0:
		s.setAnswer(now, refused, state.Cluster, jn.refusalReason(e, state))
	case topology.CheckLayouts(state.Layouts) != nil || topology.TooFarAhead(state.Layouts.Stamp().Layout.Number, 0):
		jn.counters.Invalid++
		s.setAnswer(now, refused, state.Cluster, fmt.Sprintf("seed %s sent invalid layouts", s.addr))
	case tooOld != nil:
		s.setAnswer(now, refused, state.Cluster, tooOld.Error())
	case state.Format == core.FormatOldest && core.Format(state.Decisions.Format) < core.FormatOldest:
		jn.refuseOlder(now, s, state.Cluster, topology.UnfinishedUpgradeError(string(e.From)))
	case jn.reasonToStay(now, out) != "":
		jn.leaving = false // joinResult returns the reason
	default:
		return true
	}
	return false
}

func (jn *Joiner) refusalReason(e *core.Envelope, state *core.GossipState) string {
	if state.Refusal != "" {
		return state.Refusal
	}
	for _, rec := range state.Members {
		if rec.ID == jn.roster.Self.ID {
			return fmt.Sprintf("node ID %s is already used by the live node at %s; give this node another ID, stop the other node, or wait a few seconds if it has stopped", rec.ID, rec.Addr)
		}
	}
	return fmt.Sprintf("node %s admits no more members; a cluster has at most %d", e.From, id.MaxMembers)
}

// isAlone reports whether this node is the only member of its cluster.
func (jn *Joiner) isAlone() bool {
	layouts := jn.topology.Layouts.Live
	return len(jn.roster.Peers) == 0 && len(layouts) == 1 && len(layouts[0].Members()) == 1 && layouts[0].Has(jn.roster.Self.ID)
}

// reasonToStay returns why this node must not leave its cluster, or "" if it may leave.
func (jn *Joiner) reasonToStay(now core.Now, out *core.Out) string {
	if jn.roster.Cluster == 0 {
		return ""
	}
	if !jn.isAlone() {
		return fmt.Sprintf("this node is in cluster %016x with %d members", jn.roster.Cluster, len(jn.roster.Peers)+1)
	}
	if now.Mono < jn.lastJoinerUntil {
		return fmt.Sprintf("node %s is joining this node's cluster %016x", jn.lastJoiner, jn.roster.Cluster)
	}
	found, err := stored.HasData(jn.store)
	if err != nil {
		out.Failed = err
		return err.Error()
	}
	if found {
		return fmt.Sprintf("this node has keys of its own cluster %016x", jn.roster.Cluster)
	}
	return ""
}

// RedialWrongAddress asks the transport for a new connection if a request has reached another node
// than the intended one, or this node itself. The host name of the intended node led there, for
// example because of an old DNS entry, and may be correct by now. sender is the node that it led to.
func (jn *Joiner) RedialWrongAddress(e *core.Envelope, sender *core.Member, out *core.Out) {
	if !jn.gossip.WentAstray(e, sender.ID) {
		return
	}
	redial := func(rec *core.Member) {
		if jn.gossip.WasFor(e, rec.ID) && rec.Addr != sender.Addr {
			out.Redial = append(out.Redial, rec.Addr)
		}
	}
	for _, p := range jn.roster.Peers {
		redial(&p.Record)
	}
	for _, c := range jn.founding.candidates {
		redial(&c.rec)
	}
}
