package sim

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A short round takes a few milliseconds, and needs owners that look healthy, so faults at random times seldom meet one. During the
// fault Disrupt, clients use hot keys (hotkeys.go), and some proposals trigger an incident: for up to a second, messages for guarded
// keys are lost or late, disks are slow, and nodes crash and restart. Gossip gets through, so the next rounds are short again.

const (
	disruptionsPerHour = 4
	disruptionTime     = 10 * time.Second
)

// WithDisruptions adds faults that aim at the rounds of guarded keys, if the plan has no other keys. It returns the plan.
func (p *Plan) WithDisruptions() *Plan {
	if p.Guarded == nil || !p.Guarded.Alone {
		return p
	}
	rng := core.Stream(p.Seed, "sim/disruptions")
	for range max(disruptionsPerHour, p.times(disruptionsPerHour)) {
		at := drawTime(rng, p.Length-disruptionTime)
		p.Faults = append(p.Faults, Fault{At: at, For: disruptionTime, Kind: Disrupt, Nodes: 1<<p.Nodes - 1, Share: pick(rng, 0.02, 0.1, 0.5)})
		if p.kinds&(1<<Skew) != 0 {
			// Nodes take a clock with so small an error for right, once they have compared it again after its jump.
			from, by := max(0, at-disruptionTime), pick(rng, -time.Second, time.Second)
			p.Faults = append(p.Faults, Fault{At: from, For: at + disruptionTime - from, Kind: Skew, Nodes: 1 << rng.IntN(p.Initial), By: by})
		}
		if rng.IntN(2) == 0 { // other nodes than the first owner propose too
			p.Faults = append(p.Faults, Fault{At: at, For: disruptionTime / 2, Kind: Misjudge, Nodes: p.someNodes(rng), Share: 0.3})
		}
	}
	p.sortFaults()
	return p
}

// disruptor carries out the faults of the kind Disrupt.
type disruptor struct {
	w     *world
	fault int        // index of the latest one
	rng   *rand.Rand // nil before the first one

	// The latest incident.
	until    time.Duration
	links    [maxNodes][maxNodes]linkFault // by sender and receiver
	slowDisk [maxNodes]time.Duration       // maximum additional time of an fsync
}

// linkFault is what an incident does to the messages for guarded keys on one link.
type linkFault struct {
	loss  float64       // share of the messages
	delay time.Duration // maximum for the others
}

// begin begins a fault. It has random numbers of its own, so that Shrink can remove the others.
func (d *disruptor) begin(fault int) {
	plan := d.w.plan
	d.fault = fault
	d.rng = core.Stream(plan.Seed, "sim/disruptions/"+strconv.Itoa(plan.Faults[fault].Number))
}

func (d *disruptor) isActive() bool {
	return d.rng != nil && slices.Contains(d.w.activeFaults, d.fault)
}

func (d *disruptor) hasIncident() bool { return d.w.now < d.until && d.isActive() }

// noteSend lets a message trigger faults, before it leaves its node.
func (d *disruptor) noteSend(s sent) {
	e := s.envelope
	if e.Reply || e.Req.Machine() != core.MachineGuarded || e.To == s.by.id || !d.isActive() {
		return
	}
	if writesTenure(s.loop.out.Writes, e.Partition) && d.rng.IntN(4) == 0 {
		// An owner raises its ceiling only once after each start, so incidents would seldom meet that.
		d.crashSoon(1<<s.by.index, d.w.plan.Fsync/2)
	}
	_, proposes := e.Msg.(*core.Accept)
	if proposes && !d.hasIncident() && d.rng.Float64() < d.w.plan.Faults[d.fault].Share {
		d.beginIncident(s.by)
	}
}

// writesTenure reports whether a batch changes what an owner stores for a whole partition.
func writesTenure(batch []kvstore.Write, p ring.Partition) bool {
	key := kvstore.TenureKey(p)
	return slices.ContainsFunc(batch, func(w kvstore.Write) bool { return bytes.Equal(w.Key, key) })
}

// beginIncident draws the faults that a proposal triggers.
func (d *disruptor) beginIncident(proposer *process) {
	w, rng := d.w, d.rng
	d.until = w.now + drawTime(rng, pick(rng, 20*time.Millisecond, 200*time.Millisecond, time.Second))
	self := uint32(1) << proposer.index
	d.drawLinks(pick(rng, self, self|1<<rng.IntN(w.plan.Nodes), w.plan.someNodes(rng)))
	slowest := pick(rng, 0, 20*time.Millisecond, 200*time.Millisecond)
	for i := range d.slowDisk {
		d.slowDisk[i] = pick(rng, 0, slowest)
	}
	w.report.Stats.Guarded.Incidents++
	w.trace.printf(w.now, "a proposal of %v triggers an incident until %v: links %v, disks %v", proposer.id, d.until, d.links, d.slowDisk)
	if rng.IntN(3) == 0 {
		roundTime := 2 * (w.plan.Latency + w.plan.Fsync)
		d.crashSoon(pick(rng, self, ^self, w.plan.someNodes(rng)), roundTime)
	}
}

// drawLinks disturbs the links between a group of nodes and the others, and a few further ones.
func (d *disruptor) drawLinks(group uint32) {
	outward, inward := d.drawLinkFault(), d.drawLinkFault()
	for _, from := range d.w.nodes {
		for _, to := range d.w.nodes {
			link := &d.links[from.index][to.index]
			switch {
			case d.rng.IntN(5) == 0:
				*link = d.drawLinkFault()
			case from.isIn(group) == to.isIn(group):
				*link = linkFault{}
			case from.isIn(group):
				*link = outward
			default:
				*link = inward
			}
		}
	}
}

func (d *disruptor) drawLinkFault() linkFault {
	return linkFault{
		loss:  pick(d.rng, 0, 0, 0.5, 1),
		delay: pick(d.rng, 0, 10*time.Millisecond, 100*time.Millisecond, time.Second),
	}
}

// crashSoon cuts the power of some nodes within some time, and restarts them soon.
func (d *disruptor) crashSoon(nodes uint32, within time.Duration) {
	w, fault := d.w, d.fault
	crashAt := w.now + drawTime(d.rng, within)
	startAt := crashAt + time.Millisecond + drawTime(d.rng, pick(d.rng, 10*time.Millisecond, 300*time.Millisecond, time.Second))
	for p := range w.membersIn(nodes) {
		w.inProcess(p, crashAt, func() {
			if slices.Contains(w.activeFaults, fault) {
				w.crash(p)
				p.downBy = fault
				d.restartAt(p, startAt)
			}
		})
	}
}

// restartAt starts a node that has just crashed, unless the end of the fault or an operator has dealt with it before.
func (d *disruptor) restartAt(p *process, at time.Duration) {
	w, gen, fault := d.w, p.gen, p.downBy
	w.queue.push(at, func() {
		if p.gen == gen && p.downBy == fault && !w.isAway(p) {
			w.restart(p)
		}
	})
}

// disturb returns the additional time of a message between two nodes, or that it is lost.
func (d *disruptor) disturb(from, to int, e *core.Envelope) (delay time.Duration, lost bool) {
	if !d.hasIncident() || e.Req.Machine() != core.MachineGuarded {
		return 0, false
	}
	link := d.links[from][to]
	return drawTime(d.rng, link.delay), d.rng.Float64() < link.loss
}

// syncDelay returns the additional time of an fsync.
func (d *disruptor) syncDelay(p *process) time.Duration {
	if !d.hasIncident() {
		return 0
	}
	return drawTime(d.rng, d.slowDisk[p.index])
}
