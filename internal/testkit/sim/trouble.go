package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// harmlessDelay is the longest delay of a message or an fsync that is no fault for a request.
	harmlessDelay = 20 * time.Millisecond
	// catchUpTime is how long a node may still fail requests after it has begun to serve, or after its fault has ended.
	catchUpTime = time.Second
)

// trouble records until when faults have touched each node and link. So it can tell which nodes have worked throughout a request.
type trouble struct {
	*facts
	node        [maxNodes]time.Duration
	link        [maxNodes][maxNodes]time.Duration // by sender and receiver
	delays      []delay                           // of recent messages, oldest first
	guardedLost int                               // messages for guarded keys that were lost or late so far
	wrongClock  [maxNodes]time.Duration           // until when each node has had one
	clockJumped time.Duration                     // the same for any node, and by any amount
	stops       [maxNodes]orderlyStop
}

// delay is a message of a request that was lost or delayed.
type delay struct {
	nodes     uint32 // its sender and receiver, as bits
	machine   core.Machine
	partition ring.Partition
	until     time.Duration
}

func (t *trouble) observe(e event) {
	t.observeStops(e)
	switch e := e.(type) {
	case faultEnds:
		t.noteAll()
	case viewChanges:
		t.note(e.of)
	case syncDelayed:
		t.node[e.at.index] = max(t.node[e.at.index], t.now+e.by)
	case messageDelayed:
		if m := e.envelope.Req.Machine(); m == core.MachineCoordinator || m == core.MachineGuarded {
			t.delays = slices.DeleteFunc(t.delays, func(d delay) bool { return d.until+2*longestRequest < t.now })
			t.delays = append(t.delays, delay{1<<e.from | 1<<e.to, m, e.envelope.Partition, t.now + e.by})
			if m == core.MachineGuarded {
				t.guardedLost++
			}
		}
	}
}

func (t *trouble) noteAll() {
	for _, p := range t.nodes {
		t.note(p)
	}
	for _, p := range t.nodes {
		t.noteStop(p)
	}
}

// note records the present trouble of a node, and of its links to the others.
func (t *trouble) note(p *process) {
	if p.skew != 0 {
		t.clockJumped = t.now
	}
	if p.skew.Abs() > core.MaxClockError/2 {
		t.wrongClock[p.index] = t.now
	}
	serves := p.up && !p.stopping && p.joined && p.view != nil && !p.outsider && !p.drains()
	if !serves || t.anyFault(func(f *Fault) bool { return f.hinders(p) }) {
		t.node[p.index] = max(t.node[p.index], t.now+catchUpTime)
	}
	refusesData := spaceOf(p) == core.SpaceFull // it may have space, and keep that for its refill
	if refusesData || t.anyFault(func(f *Fault) bool { return f.Kind == Full && p.isIn(f.Nodes) }) {
		// A peer sends it no puts for catchUpTime after its last refusal, which may still have to cross the link.
		t.node[p.index] = max(t.node[p.index], t.now+catchUpTime+2*(t.plan.Latency+t.plan.Link.Latency))
	}
	for _, q := range t.nodes {
		if q != p && (t.isCut(p, q) || serves && !knowsAlive(p, q)) {
			t.link[p.index][q.index] = t.now
		}
	}
}

// hadWrongClock reports whether the clock of a node has been wrong after a time.
func (t *trouble) hadWrongClock(p *process, since time.Duration) bool {
	return p.skew.Abs() > core.MaxClockError/2 || t.wrongClock[p.index] > max(0, since)
}

func (t *trouble) anyFault(holds func(*Fault) bool) bool {
	return slices.ContainsFunc(t.activeFaults, func(i int) bool { return holds(&t.plan.Faults[i]) })
}

func (t *trouble) isCut(from, to *process) bool {
	return t.anyFault(func(f *Fault) bool { return t.plan.cuts(f, from.index, to.index) })
}

// hinders reports whether a fault keeps a running node from doing its part of a request.
func (f *Fault) hinders(p *process) bool {
	switch f.Kind {
	case Stall, Pause, Misjudge, Full, Disrupt:
		return p.isIn(f.Nodes)
	case Skew:
		return p.isIn(f.Nodes) && f.By.Abs() > core.MaxClockError/2
	default:
		return false
	}
}

// knowsAlive reports whether p has noticed that q has recovered. healthChecker and breakerChecker limit how long that takes.
func knowsAlive(p, q *process) bool {
	peer, _ := p.view.Peer(q.id)
	return peer.Status == core.Alive && peer.Circuit.State == core.CircuitClosed && peer.Start == q.start
}

// working returns those of some nodes, as bits, that have worked and have reached each other since a time. Of two nodes that have
// not, it takes the earlier one in the list. matters says which delayed messages count.
func (t *trouble) working(nodes []*process, since time.Duration, matters func(delay) bool) (group uint32) {
	t.noteAll()
	for _, p := range nodes {
		apart := func(q *process) bool {
			return q.isIn(group) && max(t.link[p.index][q.index], t.link[q.index][p.index]) >= since
		}
		delayed := func(d delay) bool {
			return matters(d) && d.until >= since && p.isIn(d.nodes) && d.nodes&group != 0
		}
		if t.node[p.index] < since && !slices.ContainsFunc(t.nodes, apart) && !slices.ContainsFunc(t.delays, delayed) {
			group |= 1 << p.index
		}
	}
	return group
}
