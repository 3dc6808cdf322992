package barrier

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// The pause before shards are asked again doubles from firstPoll to lastPoll, so that a short step ends soon, and a long
	// one costs little.
	firstPoll = 250 * time.Millisecond
	lastPoll  = 4 * time.Second

	// minPause is the least time between two barriers, because each one involves all shards of two datacentres.
	minPause = time.Second
)

// lead runs the barriers to one datacentre, one after the other.
type lead struct {
	target string
	due    time.Duration    // Mono, of the next requests or the next barrier; core.Never: it waits for another view
	step   core.BarrierStep // core.NoBarrier between two barriers

	scope  scope
	serial uint64
	req    core.ReqID    // of all requests of the step
	poll   time.Duration // pause after the next requests
	shards [][]shard     // by index in scope.members; a node has one until it has said how many
	open   int           // shards that have not completed the step
}

// shard is the latest answer of a shard in the present step.
type shard struct {
	done     bool
	left     uint32
	waitsFor id.Node
}

// isLeader reports whether this shard leads the barriers of its datacentre.
func (m *Machine) isLeader() bool {
	precedes := func(p member) bool {
		return p.datacentreID == m.view.HomeID && p.node < m.config.Self && !m.isDead(p.node)
	}
	return m.measures(m.view.HomeID) && !slices.ContainsFunc(m.members, precedes)
}

func (m *Machine) isDead(n id.Node) bool {
	p, _ := m.view.Peer(n)
	return p.Status == core.Dead
}

// reviewLeads gives a leader one lead for each other datacentre. A barrier that cannot end begins again.
func (m *Machine) reviewLeads(now core.Now, scopesChanged bool) {
	if !m.isLeader() {
		m.leads = nil
		return
	}
	m.leads = slices.DeleteFunc(m.leads, func(l *lead) bool {
		stuck := l.step != core.NoBarrier && slices.ContainsFunc(l.scope.members, m.isDead)
		returned := l.step == core.NoBarrier && slices.ContainsFunc(l.scope.skipped, func(n id.Node) bool { return !m.isDead(n) })
		outdated := scopesChanged && !m.isCurrent(&l.scope)
		return stuck || returned || outdated || l.due == core.Never || m.view.FindDatacentre(l.target) == nil
	})
	for i := range m.view.OtherDatacentres {
		target := m.view.OtherDatacentres[i].ID
		if !slices.ContainsFunc(m.leads, func(l *lead) bool { return l.target == target }) {
			m.leads = append(m.leads, &lead{target: target, due: now.Mono + minPause})
		}
	}
}

// Next returns when Tick is due, or core.Never.
func (m *Machine) Next() time.Duration {
	at := core.Never
	for _, l := range m.leads {
		at = min(at, l.due)
	}
	return at
}

// Tick begins the barriers that are due, and repeats requests.
func (m *Machine) Tick(now core.Now, out *core.Out) {
	for _, l := range m.leads {
		switch {
		case l.due > now.Mono:
		case l.step == core.NoBarrier:
			m.begin(now, l, out)
		default:
			m.askAll(now, l, out)
		}
	}
}

// begin begins a barrier, if it can pass in the present view.
func (m *Machine) begin(now core.Now, l *lead, out *core.Out) {
	var dead []id.Node
	for _, n := range m.scope(m.view.HomeID, l.target, nil).members {
		if m.isDead(n) {
			dead = append(dead, n)
		}
	}
	l.scope = m.scope(m.view.HomeID, l.target, dead)

	// A drain skips no node. A dead one may have the only copy of a write, which would be lost with the datacentre.
	lacksMember := m.view.Drain != 0 && len(dead) > 0
	if lacksMember || !l.scope.canPass() {
		l.due = core.Never
		return
	}
	l.serial = m.sender.NextSerial()
	l.shards = make([][]shard, len(l.scope.members))
	for i := range l.shards {
		l.shards[i] = make([]shard, 1) // until the node answers how many shards it has
	}
	m.nextStep(now, l, out)
}

// nextStep begins the next step, or ends the barrier after the last one.
func (m *Machine) nextStep(now core.Now, l *lead, out *core.Out) {
	if l.step == core.StepPassed {
		l.step, l.due = core.NoBarrier, now.Mono+max(minPause, m.config.Interval)
		return
	}
	l.step++
	l.req = m.sender.NewID(0)
	l.poll, l.open = firstPoll, 0
	for _, shards := range l.shards {
		clear(shards)
		l.open += len(shards)
	}
	m.askAll(now, l, out)
}

// askAll asks the shards that have not completed the step. The first shard of each node is always asked, because its node
// shows the progress.
func (m *Machine) askAll(now core.Now, l *lead, out *core.Out) {
	q := l.request()
	for i, n := range l.scope.members {
		for index, s := range l.shards[i] {
			if wanted := !s.done || index == 0; wanted && !m.sender.Open(n) {
				out.Sends = append(out.Sends, m.sender.Envelope(n, ring.Partition(index), l.req, now.Mono+lastPoll, q))
			}
		}
	}
	l.due = now.Mono + l.poll
	l.poll = min(2*l.poll, lastPoll)
}

// request returns the request for the present step.
func (l *lead) request() *core.Barrier {
	progress := core.BarrierProgress{Step: l.step}
	for i, n := range l.scope.members {
		for _, s := range l.shards[i] {
			progress.Left += s.left
			if wasAsked := l.poll > firstPoll; wasAsked && !s.done {
				progress.WaitsFor = cmp.Or(progress.WaitsFor, s.waitsFor, n)
			}
		}
	}
	return &core.Barrier{Target: l.target, Serial: l.serial, Members: l.scope.digest, Skipped: l.scope.skipped, Progress: progress}
}

// Deliver handles an answer. After a refusal the shard is asked again, because gossip makes the views equal.
func (m *Machine) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	reply, ok := e.Msg.(*core.BarrierReply)
	at := slices.IndexFunc(m.leads, func(l *lead) bool { return l.step != core.NoBarrier && l.req == e.Req })
	if !ok || at < 0 {
		return
	}
	l := m.leads[at]
	i, isMember := slices.BinarySearch(l.scope.members, e.From)
	if !isMember || int(e.Partition) >= len(l.shards[i]) {
		return
	}
	if reply.Cancelled {
		l.step, l.due = core.NoBarrier, now.Mono+minPause
		return
	}
	for len(l.shards[i]) < min(int(reply.Shards), l.scope.source.layout.Partitions()) { // the next poll asks them
		l.shards[i] = append(l.shards[i], shard{})
		l.open++
	}
	s := &l.shards[i][e.Partition]
	if s.done {
		return
	}
	*s = shard{done: reply.Left == 0, left: reply.Left, waitsFor: reply.WaitsFor}
	if s.done {
		l.open--
	}
	if l.open == 0 {
		m.nextStep(now, l, out)
	}
}
