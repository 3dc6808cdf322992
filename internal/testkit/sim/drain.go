package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// drainPatience is how long most operators wait for a drain before they cancel it.
const drainPatience = 20 * time.Minute

// operateDrain does the next step of a drain. When all nodes of the datacentre say that it is drained, the operator cuts their
// power, and goes on as after the loss of a datacentre.
func (w *crew) operateDrain(o *operator) {
	nodes := slices.Collect(w.membersIn(w.plan.Faults[o.fault].Nodes))
	p := nodes[w.rng.IntN(len(nodes))]
	begun := slices.ContainsFunc(nodes, (*process).drains)
	givesUp := w.healing || w.now >= o.next
	switch {
	case givesUp && !begun:
		w.report.Stats.Datacentres.Kept++
		w.endOperator(o)
	case !p.up || !p.joined:
	case givesUp && p.drains():
		w.sendChange(o, p, &clientop.Change{Kind: clientop.CancelChange})
	case givesUp:
	case !begun:
		w.sendChange(o, p, &clientop.Change{Kind: clientop.DrainDatacentre, Datacentre: o.datacentre})
	case !slices.ContainsFunc(nodes, func(q *process) bool { return !q.isDrained() }) && w.mayLoseDatacentre(o):
		w.report.Stats.Datacentres.Drained++
		w.emit(datacentreDrained{p})
		w.cutDatacentrePower(o)
		o.draining, o.asked = false, 0
	}
}

// drains reports whether a node refuses clients, because its datacentre leaves.
func (p *process) drains() bool { return p.view != nil && p.view.Drain != 0 }

// isDrained reports whether the status of a node allows operators to stop its datacentre.
func (p *process) isDrained() bool {
	if !p.up || !p.drains() {
		return false
	}
	st := p.ctl.control.Status()
	d := nodestatus.DrainOf(&st)
	return d != nil && d.Drained
}
