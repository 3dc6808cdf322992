package barrier

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// part is this shard's part of a barrier.
type part struct {
	scope
	leader member
	serial uint64        // of the barrier
	job    uint64        // names its comparisons
	began  time.Duration // Mono, of StepBegin
	step   core.BarrierStep
	// undelivered has the partitions that were not yet seen without hints and unowned keys in this step.
	undelivered []ring.Partition
	// cancelled parts are kept, so that a late copy of the first request cannot note a later time.
	cancelled bool
}

// Serve answers a leader's request. The caller has checked the cluster and the deadline.
func (m *Machine) Serve(now core.Now, e *core.Envelope, out *core.Out) {
	q, ok := e.Msg.(*core.Barrier)
	if !ok {
		return
	}
	answer := m.view.Answer(e, now.Mono+id.MaxMessageAge, &core.Refused{Why: core.RefusedBehind})
	if p := m.partFor(now, e, q); p != nil {
		answer.Msg = m.advance(p, q)
	}
	if q.Progress.Step == core.StepSync {
		// The answer waits until the compared data is durable. Otherwise a power loss could take writes from the target
		// after the barrier has reported that it has them.
		out.SendsHeld = append(out.SendsHeld, answer)
	} else {
		out.Sends = append(out.Sends, answer)
	}
}

// partFor returns the part that a request is about, which may begin with it. It returns nil if the request is outdated, or
// if this node and the leader have different views.
func (m *Machine) partFor(now core.Now, e *core.Envelope, q *core.Barrier) *part {
	leader, known := m.findMember(e.From)
	if !known || leader.start != e.Start || leader.datacentreID == q.Target {
		return nil
	}
	i := slices.IndexFunc(m.parts, func(p *part) bool { return p.leader == leader && p.target.id == q.Target })
	switch {
	case i >= 0 && m.parts[i].serial == q.Serial:
		return m.parts[i]
	case i >= 0 && m.parts[i].serial > q.Serial:
		return nil
	}
	s := m.scope(leader.datacentreID, q.Target, q.Skipped)
	if s.digest != q.Members || !s.has(m.config.Self) || !s.canPass() {
		return nil
	}
	if i >= 0 {
		m.cancel(m.parts[i])
		m.parts = slices.Delete(m.parts, i, i+1)
	}
	p := &part{scope: s, leader: leader, serial: q.Serial, job: m.sender.NextSerial(), began: now.Mono}
	m.parts = append(m.parts, p)
	return p
}

// advance begins the step of a request if it is the next one, and says how much of it is left.
func (m *Machine) advance(p *part, q *core.Barrier) *core.BarrierReply {
	reply := &core.BarrierReply{Shards: uint32(m.config.Shards)}
	switch step := q.Progress.Step; {
	case p.cancelled || step > p.step+1:
		reply.Cancelled = true
		return reply
	case step < p.step:
		return reply
	case step > p.step:
		p.step = step
		m.beginStep(p)
	}
	m.record(p, q.Progress)
	left, waitsFor := m.remaining(p)
	reply.Left, reply.WaitsFor = uint32(left), waitsFor
	return reply
}

// beginStep starts this shard's work for the present step of a barrier.
func (m *Machine) beginStep(p *part) {
	inSource := p.source.id == m.view.HomeID
	// A node that leaves passes its hints to other nodes, so it must finish before they look at their own.
	deliversEarly := p.step == core.StepBegin && !p.source.layout.Has(m.config.Self)
	delivers := p.step == core.StepHints || deliversEarly
	p.undelivered = nil
	for i := m.config.Shard; i < p.source.layout.Partitions(); i += m.config.Shards {
		switch partition := ring.Partition(i); {
		case inSource && delivers:
			// A write may be only in hints. The owners in both datacentres would be equal without it, and the barrier
			// would pass although the target lacks the write.
			p.undelivered = append(p.undelivered, partition)
		case inSource && p.step == core.StepCross:
			// Markers do not show all that the target lacks: a node may crash after it has acknowledged a write, and
			// before it stores the marker. So the owners compare their data.
			m.cross(p, partition)
		case !inSource && p.step == core.StepSpread:
			// A write may have reached only one owner in the target, and reads of the others would miss it.
			m.spread(p, partition)
		}
	}
}

// cross compares a partition with one owner in the target, if this node owns it.
func (m *Machine) cross(p *part, partition ring.Partition) {
	i := slices.Index(p.source.layout.Owners(partition), m.config.Self)
	if i < 0 {
		return
	}

	// Every owner compares, even if the target has fewer owners. Those without a partner of their own may be the only
	// ones with a write, and the barrier would pass without it.
	targets := p.owners(p.target, partition)
	m.comparer.Require(p.job, partition, targets[i%len(targets)])
}

// spread compares a partition with the owners that follow this node. So each pair of owners compares once.
func (m *Machine) spread(p *part, partition ring.Partition) {
	owners := p.owners(p.target, partition)
	if i := slices.Index(owners, m.config.Self); i >= 0 {
		for _, n := range owners[i+1:] {
			m.comparer.Require(p.job, partition, n)
		}
	}
}

// remaining returns how much of the present step is left, and a node that it needs.
func (m *Machine) remaining(p *part) (left int, waitsFor id.Node) {
	if p.step > core.StepHints { // the later steps compare replicas
		return m.comparer.Remaining(p.job)
	}
	drains := p.source.id == m.view.HomeID && p.source.drain != 0
	if p.step == core.StepBegin && drains && m.local.HasClients() {
		// A drain first waits for the running requests of clients. Such a write could otherwise be executed after the
		// barrier, and the target would lack it.
		return 1, m.config.Self
	}
	p.undelivered = slices.DeleteFunc(p.undelivered, func(partition ring.Partition) bool {
		needed := m.deliveryNeeds(p, partition)
		if needed != "" {
			waitsFor = needed
		}
		return needed == ""
	})
	return len(p.undelivered), waitsFor
}

// deliveryNeeds returns a node that must act before the owners have all that this node stores of a partition, or nothing.
func (m *Machine) deliveryNeeds(p *part, partition ring.Partition) id.Node {
	if m.local.HasUnowned(partition) || m.view.Kept.Touches(p.source.layout, partition) {
		return m.config.Self
	}
	hinted, pending, ok := m.local.NextHinted(partition)
	if !ok || hinted != partition {
		return ""
	}
	// Hints for whole datacentres repeat what local owners get, and never end under load. But after a lost disk they can be the
	// last copy, so a drain waits for them.
	awaitsTarget := p.source.drain != 0
	for _, h := range pending {
		forDatacentre := slices.ContainsFunc(m.view.OtherDatacentres, func(s core.Datacentre) bool { return s.Owner == h.Target })
		switch {
		case p.has(h.Target):
			return h.Target
		case forDatacentre && awaitsTarget && h.Target == core.DatacentreOwner(p.target.id):
			return p.owners(p.target, partition)[0]
		case !forDatacentre && !slices.Contains(p.skipped, h.Target): // for a former owner
			return m.config.Self
		}
	}
	return ""
}

func (m *Machine) cancel(p *part) {
	p.cancelled = true
	m.comparer.Cancel(p.job)
}

// Damaged cancels all barriers, because this node may have lost what it has confirmed.
func (m *Machine) Damaged() {
	for _, p := range m.parts {
		m.cancel(p)
	}
}

// reviewParts cancels the parts whose scope has changed, and forgets those of processes and datacentres that are gone.
func (m *Machine) reviewParts() {
	m.parts = slices.DeleteFunc(m.parts, func(p *part) bool {
		if m.isCurrent(&p.scope) {
			return false
		}
		m.cancel(p)
		targetExists := p.target.id == m.view.HomeID || m.view.FindDatacentre(p.target.id) != nil
		return !targetExists || !slices.Contains(m.members, p.leader)
	})
}
