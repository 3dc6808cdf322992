package sentinel

import (
	"cmp"
	"net"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

const (
	// suspicionGrace is how long a suspected member still counts as reachable. A busy member is often suspected until its next
	// answer, and a switch would only add to the load.
	suspicionGrace = 500 * time.Millisecond

	// sameFault is the time within which a node loses all the members from which one network partition separates it.
	sameFault = 20 * time.Second
)

// Local is what a node knows about itself beside its status.
type Local struct {
	Addr    string            // see core.RedisOffer
	Policy  nodestatus.Policy // the quorums of its clients
	Refuses bool              // it stops, or clients cannot connect to it
	Asked   bool              // one of its own clients has used Sentinel
}

// Tracker computes a Directory from each status of a node. The zero value is ready for use.
type Tracker struct {
	lostAt     map[id.Node]time.Duration // for each member that is not alive, the Mono since when
	latestLoss time.Duration             // the latest of these times
}

// Update returns the answers that follow from a status.
func (t *Tracker) Update(st *core.ClusterStatus, local Local) *Directory {
	d := &Directory{self: st.Self}
	self := st.Member(st.Self)
	if self == nil {
		return d
	}
	t.noteLosses(st)
	knowsClient := func(m core.MemberStatus) bool { return m.Redis.SentinelUsed }
	d.Offer = core.RedisOffer{
		Addr:         local.Addr,
		Readiness:    t.ownReadiness(st, local),
		SentinelUsed: local.Asked || slices.ContainsFunc(st.Members, knowsClient),
	}
	mayBeCutOff := d.Offer.Readiness == core.ReadinessNoQuorum && t.isInMinority(st, self.Datacentre)
	candidates := make([]candidate, 0, len(st.Members))
	for _, m := range st.Members {
		if m.ID == st.Self {
			m.Redis = d.Offer // the record still has the previous offer
		}
		host, port, err := net.SplitHostPort(cmp.Or(m.Redis.Addr, m.Addr))
		if err != nil {
			continue
		}
		node := Node{ID: m.ID, Host: host, Port: port, Start: m.Start}
		reach := t.reachOf(st.Mono, &m, mayBeCutOff)
		isLocal := m.Datacentre == self.Datacentre
		candidates = append(candidates, candidate{node, rankOf(m.Redis.Readiness, reach, isLocal)})
		if isLocal && m.ID != st.Self && m.Redis.Readiness != core.ReadinessUnknown {
			d.Sentinels = append(d.Sentinels, Peer{Node: node, Down: reach == down})
		}
		if m.Status == core.Suspected && reach == reachable {
			d.Provisional = true
		}
	}
	d.Masters = chooseMasters(namesIn(st, self.Datacentre), candidates)
	return d
}

func (t *Tracker) noteLosses(st *core.ClusterStatus) {
	earlier := t.lostAt
	t.lostAt = map[id.Node]time.Duration{}
	t.latestLoss = 0
	for i := range st.Members {
		m := &st.Members[i]
		if m.Status == core.Alive {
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

func (t *Tracker) isReachable(now time.Duration, m *core.MemberStatus) bool {
	if m.Status == core.Suspected {
		return now-t.lostAt[m.ID] < suspicionGrace
	}
	return m.Status == core.Alive
}

// isInMinority reports whether this node reaches fewer than half of the members of its datacentre.
func (t *Tracker) isInMinority(st *core.ClusterStatus, datacentre string) bool {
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

func (t *Tracker) reachOf(now time.Duration, m *core.MemberStatus, mayBeCutOff bool) reach {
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

func (t *Tracker) ownReadiness(st *core.ClusterStatus, local Local) core.Readiness {
	leaves := st.Decisions.IsLeaving(st.Member(st.Self).Disk())
	refusesTTLs := st.Clock == core.ClockWrong && !st.ClockTied
	switch {
	case local.Refuses || !st.Serving:
		return core.ReadinessNotServing
	case !t.canWriteAnyKey(*st, local.Policy):
		// A failure of only some partitions does not count. It usually affects all nodes, and if all of them sent their
		// clients away, the other keys would be unavailable too.
		return core.ReadinessNoQuorum
	case leaves || refusesTTLs:
		return core.ReadinessLastChoice
	}
	return core.ReadinessFull
}

// canWriteAnyKey reports whether the reachable members are a write quorum of at least one partition.
func (t *Tracker) canWriteAnyKey(st core.ClusterStatus, policy nodestatus.Policy) bool {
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
