package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// In some runs nodes stop in order, as after SIGTERM: they refuse their clients, answer those that wait, and then go through the
// phases of core.Shutdown. Most of these stops begin while a peer forwards an increment, a transaction or a guarded write to the node.

const (
	// clientGrace is how long a stopping node waits for the requests of its own clients.
	clientGrace = time.Second
	// shutdownPoll is the interval in which the simulator looks at a stopping process.
	shutdownPoll = 200 * time.Microsecond
)

// WithShutdowns adds orderly stops to a plan, unless its processes must seldom end.
func (p *Plan) WithShutdowns() *Plan {
	if p.HintsOnly || p.fewStops {
		return p
	}
	rng, others := core.Stream(p.Seed, "sim/shutdowns"), len(p.Faults)
	for range max(1, p.times(pick(rng, 15, 40))) {
		at := drawTime(rng, p.Length)
		if others > 0 && rng.IntN(4) == 0 { // the stop meets another fault
			at = min(p.Faults[rng.IntN(others)].At+drawTime(rng, time.Second), p.Length)
		}
		f := Fault{At: at, For: drawTime(rng, 6*time.Second), Kind: Shutdown, Nodes: 1 << rng.IntN(p.Nodes)}
		if rng.IntN(4) > 0 {
			f.On, f.Nodes = onForward, 1<<p.Nodes-1
		}
		p.Faults = append(p.Faults, f)
		p.Bursts = append(p.Bursts, p.drawBurst(rng, max(0, at-time.Second), onForward.maxWait()+2*time.Second))
	}
	p.sortFaults()
	return p
}

// triggerByForward starts the faults that wait for a message, if it hands such a write to another node. They begin while the
// message is under way, or while its receiver executes it.
func (w *injector) triggerByForward(e *core.Envelope) {
	switch m := e.Msg.(type) {
	case *core.Forward:
		if m.Update == nil || !m.Update.Counts() {
			return
		}
	case *core.Propose:
		if m.Write == nil {
			return
		}
	default:
		return
	}
	w.latestReceiver = peerIndex(e.To)
	w.fireTrigger(onForward, w.nodes[w.latestReceiver], w.plan.Latency)
}

// beginShutdown begins the orderly stop of a process for a fault, and reports whether it did. Of the nodes of a fault that has
// waited for a forward, only the receiver stops.
func (w *injector) beginShutdown(fault int, p *process) bool {
	isOther := w.plan.Faults[fault].On == onForward && p.index != w.latestReceiver
	if !p.up || p.stopping || isOther {
		return false
	}
	w.trace.printf(w.now, "%v begins to stop", p.id)
	w.emit(shutdownBegins{p})
	p.stopping = true
	for _, c := range w.clients { // peers hear of the stop within milliseconds, in which clients would otherwise send little
		w.queue.push(w.now+drawTime(w.rng, 3*w.plan.Latency), func() { w.load.runClient(c) })
	}
	limit := w.now + clientGrace
	isDrained := func() bool {
		return w.now >= limit || !slices.ContainsFunc(p.shards, func(l *loop) bool { return l.clients > 0 })
	}
	w.awaitIn(p, isDrained, func() {
		w.input(p, controlLoop, shutdown{})
		w.awaitIn(p, func() bool { return p.ctl.control.Shutdown() == core.ShutdownDone }, func() { w.endShutdown(fault, p) })
	})
	return true
}

// awaitIn calls then as soon as a process runs and a condition holds, unless the process ends before.
func (w *world) awaitIn(p *process, holds func() bool, then func()) {
	if w.now >= p.stalledUntil && holds() {
		then()
		return
	}
	w.inProcess(p, max(w.now, p.stalledUntil)+shutdownPoll, func() { w.awaitIn(p, holds, then) })
}

// endShutdown ends the process. It starts again at once if its fault has ended meanwhile.
func (w *injector) endShutdown(fault int, p *process) {
	if withGuarded && w.guarded != nil {
		w.guarded.noteStop(p)
	}
	w.stop(p)
	p.stoppedInOrder = true
	p.downBy, w.lastDisturbance = fault, w.now
	if !slices.Contains(w.activeFaults, fault) && !w.isAway(p) {
		w.restart(p)
	}
}

// orderlyStop is what trouble knows of the orderly stop of a node, until the node starts again.
type orderlyStop struct {
	// since is a time shortly before the stop.
	since time.Duration
	// partners has the nodes, as bits, that have worked since then, and that no other fault has kept from the stopping node.
	partners uint32
}

// observeStops keeps the partners of the stopping nodes up to date.
func (t *trouble) observeStops(e event) {
	switch e := e.(type) {
	case shutdownBegins:
		s := orderlyStop{since: t.now - catchUpTime}
		for _, q := range t.nodes {
			if both := t.working([]*process{e.node, q}, s.since, func(delay) bool { return true }); e.node.isIn(both) {
				s.partners |= both
			}
		}
		t.stops[e.node.index] = s
	case starts:
		t.stops[e.node.index] = orderlyStop{}
	case syncDelayed:
		t.stops[e.at.index].partners = 0
	case messageDelayed:
		t.part(t.nodes[e.from], t.nodes[e.to])
	}
}

// part notes a fault between two nodes, of which one may be stopping.
func (t *trouble) part(p, q *process) {
	if p.up && q.up {
		t.stops[p.index].partners &^= 1 << q.index
		t.stops[q.index].partners &^= 1 << p.index
	}
}

// noteStop records the present faults that keep a stopping node from finishing, or its peers from hearing of it.
func (t *trouble) noteStop(p *process) {
	s := &t.stops[p.index]
	if s.partners == 0 {
		return
	}
	wasKilled := !p.up && !p.stoppedInOrder
	if wasKilled || p.up && t.anyFault(func(f *Fault) bool { return f.hinders(p) }) {
		s.partners = 0
	}
	for _, q := range t.nodes {
		if q != p && (t.isCut(p, q) || t.isCut(q, p) || t.node[q.index] >= s.since) {
			s.partners &^= 1 << q.index
		}
	}
}

// stoppedInOrder returns the node of a group, as a bit, that has not worked since a time only because of an orderly stop. It returns
// 0 unless all other nodes of the group have worked.
func (t *trouble) stoppedInOrder(group, working uint32, since time.Duration) uint32 {
	for p := range t.membersIn(group &^ working) {
		t.noteStop(p)
		if s := t.stops[p.index]; group&^working == 1<<p.index && since >= s.since && group&^s.partners == 0 {
			return 1 << p.index
		}
	}
	return 0
}
