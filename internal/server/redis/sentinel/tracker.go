package sentinel

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// suspicionGrace is how long a suspected member still counts as reachable. A busy member is often suspected until its next
	// answer, and a switch would only add to the load.
	suspicionGrace = 500 * time.Millisecond

	// sameFault is the time within which a node loses all the members from which one network partition separates it.
	sameFault = 20 * time.Second

	// healingTime is how long a node still acts as part of a minority after it has reached half of the members. It reaches
	// them one by one when a network partition heals.
	healingTime = 10 * time.Second
)

// Local is what a node knows about itself beside its status.
type Local struct {
	Addr         string            // see core.RedisOffer
	SentinelAddr string            // likewise
	Aliases      []string          // further names for the node of DefaultName
	Policy       nodestatus.Policy // the quorums of its clients
	Stops        bool              // it shuts down gracefully
	Refuses      bool              // clients cannot connect to it
	OwesAnswers  bool              // Sentinel clients may be waiting for its replies, and would repeat their commands after a switch
	Asked        bool              // one of its own clients has used Sentinel
}

// Tracker computes a Directory from each status of a node. The zero value is ready for use.
type Tracker struct {
	lostAt        map[id.Node]time.Duration // for each member that is unresponsive or not alive, the Mono since when
	latestLoss    time.Duration             // the latest of these times
	minorityUntil time.Duration             // healingTime after this node was last in a minority

	masters   []Master       // of the latest directory that had any
	claim     uint64         // see core.RedisOffer
	readiness core.Readiness // of the latest offer

	recoveries  map[id.Node]recovery // the pending ones of peers
	ownRecovery recovery
	incarnation uint64 // of the latest restart that ownRecovery includes
	wasReady    bool   // this process has had core.ReadinessFull
}

// Update returns the answers that follow from a status.
func (t *Tracker) Update(st *telemetry.ClusterStatus, local Local) *Directory {
	self := st.Member(st.Self)
	if self == nil {
		return new(Directory)
	}
	t.noteLosses(st)
	inMinority := t.isInMinority(st, self.Datacentre)
	if inMinority {
		t.minorityUntil = st.Mono + healingTime
	}
	readiness, awaitsAnswers := t.offeredReadiness(st, local)
	t.readiness = readiness
	t.noteOwnRecovery(st.Mono, self, readiness)
	t.notePeerRecoveries(st)
	d := &Directory{AwaitsAnswers: awaitsAnswers, Offer: core.RedisOffer{
		Addr: local.Addr, SentinelAddr: local.SentinelAddr, Readiness: readiness, SentinelUsed: local.Asked,
		Claim: t.claim, Recovering: t.ownRecovery.isPending(st.Mono),
	}}
	mayBeCutOff := readiness == core.ReadinessNoQuorum && inMinority
	best := bestOf(t.survey(st, self.Datacentre, mayBeCutOff, d))
	// A restarted node that answered too early would name itself, and take the default name from its holder.
	isTooEarly := t.masters == nil && t.lacksOffers(st, self.Datacentre)
	var chosen Node
	if len(best) > 0 && !isTooEarly {
		chosen = chooseDefault(best)
		d.Masters = t.assign(st.Self, namesIn(st, self.Datacentre, local.Aliases), local.Aliases, chosen, best)
		d.Switches = d.switchesSince(t.masters)
		t.masters = d.Masters
		_, isAmongBest := find(best, string(st.Self))
		d.Redirects = !isAmongBest
	}
	t.claim = t.nextClaim(st, chosen)
	d.Offer.Claim = t.claim
	return d
}

// survey returns all members as candidates, sorted by ID, and adds what else follows from their records to d.
func (t *Tracker) survey(st *telemetry.ClusterStatus, datacentre string, mayBeCutOff bool, d *Directory) []candidate {
	candidates := make([]candidate, 0, len(st.Members))
	for _, m := range st.Members {
		if m.ID == st.Self {
			m.Redis = d.Offer // the record still has the previous offer
		}
		d.InUse = d.InUse || m.Redis.SentinelUsed
		node, ok := nodeAt(&m, cmp.Or(m.Redis.Addr, m.Addr))
		if !ok {
			continue
		}
		reach := t.reachOf(st.Mono, &m, mayBeCutOff)
		isLocal := m.Datacentre == datacentre
		candidates = append(candidates, candidate{
			Node: node, rank: rankOf(m.Redis.Readiness, reach, isLocal), claim: m.Redis.Claim,
			recovering: m.Redis.Recovering || t.recoveries[m.ID].isPending(st.Mono),
		})
		if isLocal && m.ID != st.Self && m.Redis.Readiness != core.ReadinessUnknown {
			d.Sentinels = append(d.Sentinels, Peer{Node: node, Down: reach == down})
			if port, ok := nodeAt(&m, m.Redis.SentinelAddr); ok {
				d.SentinelPorts = append(d.SentinelPorts, Peer{Node: port, Down: reach == down})
			}
		}
		if m.Status == core.Suspected && reach == reachable {
			d.Provisional = true
		}
	}
	return candidates
}

// assign returns a node for each name.
func (t *Tracker) assign(self id.Node, names, aliases []string, ofDefault Node, best []candidate) []Master {
	masters := make([]Master, len(names))
	for i, name := range names {
		node := ofDefault
		if name != DefaultName && !slices.Contains(aliases, name) {
			present, _ := masterIn(t.masters, name)
			node = chooseByID(name, self, present.ID, best)
		}
		masters[i] = Master{name, node}
	}
	return masters
}

func (t *Tracker) noteLosses(st *telemetry.ClusterStatus) {
	earlier := t.lostAt
	t.lostAt = map[id.Node]time.Duration{}
	t.latestLoss = 0
	for i := range st.Members {
		m := &st.Members[i]
		if m.Status == core.Alive && !m.Unresponsive {
			continue
		}
		since, known := earlier[m.ID]
		if !known {
			since = st.Mono
		}
		t.lostAt[m.ID] = since
		t.latestLoss = max(t.latestLoss, since)
	}
}

func (t *Tracker) isReachable(now time.Duration, m *telemetry.MemberStatus) bool {
	if m.Unresponsive {
		return false
	}
	if m.Status == core.Suspected {
		return now-t.lostAt[m.ID] < suspicionGrace
	}
	return m.Status == core.Alive
}

// isInMinority reports whether this node reaches fewer than half of the members of its datacentre.
func (t *Tracker) isInMinority(st *telemetry.ClusterStatus, datacentre string) bool {
	var reached, lost int
	for i := range st.Members {
		switch m := &st.Members[i]; {
		case m.Datacentre != datacentre:
		case t.isReachable(st.Mono, m):
			reached++
		default:
			lost++
		}
	}
	return reached < lost
}

// reach says whether clients can be expected to reach a member.
type reach uint8

const (
	reachable reach = iota
	behindCut       // this node does not reach the member, but that may be this node's fault
	down
)

func (t *Tracker) reachOf(now time.Duration, m *telemetry.MemberStatus, mayBeCutOff bool) reach {
	switch {
	case t.isReachable(now, m):
		return reachable
	case m.Stopped, m.DiskHangs, m.Older:
		return down
	case mayBeCutOff && t.latestLoss-t.lostAt[m.ID] <= sameFault:
		// This node cannot tell a cut from the death of the others. It assumes a cut, because some clients ask no second
		// sentinel. If it is wrong, they could not have written here either.
		return behindCut
	}
	return down
}

// offeredReadiness returns the readiness for this node's offer. A node that can still serve keeps its names until it owes no answers.
func (t *Tracker) offeredReadiness(st *telemetry.ClusterStatus, local Local) (r core.Readiness, awaitsAnswers bool) {
	own := t.ownReadiness(st, local)
	canServe := own == core.ReadinessFull || own == core.ReadinessLastChoice
	if local.Stops {
		own = core.ReadinessNotServing
	}
	givesUpNames := t.readiness == core.ReadinessFull && own != core.ReadinessFull
	if givesUpNames && canServe && local.OwesAnswers {
		return core.ReadinessFull, true
	}
	return own, false
}

func (t *Tracker) ownReadiness(st *telemetry.ClusterStatus, local Local) core.Readiness {
	leaves := st.Decisions.IsLeaving(st.Member(st.Self).Disk())
	refusesTTLs := st.Clock == core.ClockWrong && !st.ClockTied
	switch {
	case local.Refuses || !st.Serving:
		return core.ReadinessNotServing
	case !t.canWriteAnyKey(*st, local.Policy):
		// A failure of only some partitions does not count. It usually affects all nodes, and if all of them sent their
		// clients away, the other keys would be unavailable too.
		return core.ReadinessNoQuorum
	case nodestatus.LacksMajority(st, func(m *telemetry.MemberStatus) bool { return t.isReachable(st.Mono, m) }):
		return core.ReadinessNoMajority
	case leaves || refusesTTLs:
		return core.ReadinessLastChoice
	}
	return core.ReadinessFull
}

// canWriteAnyKey reports whether the reachable members are a write quorum of at least one partition.
func (t *Tracker) canWriteAnyKey(st telemetry.ClusterStatus, policy nodestatus.Policy) bool {
	if len(t.lostAt) == 0 {
		return true // no other node reaches more members
	}
	st.Members = slices.Clone(st.Members)
	for i := range st.Members {
		if m := &st.Members[i]; !t.isReachable(st.Mono, m) {
			m.Status = core.Dead
		}
	}
	return nodestatus.Judge(&st, nodestatus.Question{Policy: policy, IgnoresSpace: true}).Writes.Unavailable < st.Layouts.Newest().Partitions()
}
