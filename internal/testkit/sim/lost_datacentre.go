package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// A datacentre can be lost whole. An operator removes it, and its nodes return later, with empty or old disks. Then the
// operator gives the datacentre its own copies again. What only its disks had is lost, as with removed nodes.

// maxDatacentreRemovals limits the requests to remove a datacentre. The other nodes must first consider all its nodes dead.
const maxDatacentreRemovals = 120

// drawLostDatacentre lets a datacentre be lost in a third of the runs, and be drained and removed in another third.
func (p *Plan) drawLostDatacentre(rng *rand.Rand) {
	f := Fault{At: p.Length/4 + drawTime(rng, p.Length/2), For: drawDuration(rng), Kind: Lose}
	f.Nodes = p.nodesOf(pick(rng, "eu", "us"))
	if third := rng.IntN(3); third < 2 {
		f.Drains = third == 1
		p.Faults = append(p.Faults, f)
	}
}

// loseDatacentre begins to drain a datacentre or cuts its power, if the other one can go on with its own copies.
func (w *crew) loseDatacentre(i int, f *Fault) bool {
	o := &operator{fault: i, kind: Lose, within: f.For}
	for p := range w.membersIn(f.Nodes) {
		o.datacentre = w.datacentre(p.id)
	}
	switch {
	case f.Drains && w.areDatacentresApart():
		o.draining, o.next = true, w.now+pick(w.rng, 2*operatorPause, drainPatience, drainPatience, drainPatience)
	case w.mayLoseDatacentre(o):
		w.cutDatacentrePower(o)
	default:
		return false
	}
	w.addOperator(o)
	return true
}

// mayLoseDatacentre reports whether both datacentres have all their copies, and no other operator is at work.
func (w *crew) mayLoseDatacentre(o *operator) bool {
	w.updateRestored()
	incomplete := func(p *process) bool { return p.created && (!p.joined || p.lostDisk.notRestored) }
	works := func(other *operator) bool { return other != o && other.state != opDone }
	return w.areDatacentresApart() && !slices.ContainsFunc(w.operators, works) && !slices.ContainsFunc(w.nodes, incomplete)
}

func (w *crew) cutDatacentrePower(o *operator) {
	for p := range w.membersIn(w.plan.Faults[o.fault].Nodes) {
		if p.up {
			w.crash(p)
		}
		p.downBy = o.fault
	}
}

// operateLoss does the next step after the loss of a datacentre.
func (w *crew) operateLoss(o *operator) {
	switch o.state {
	case opAsking:
		if w.healing || o.asked > maxDatacentreRemovals {
			w.endOperator(o)
			for _, p := range w.lostNodes(o) {
				if p.created && !p.up {
					w.restart(p)
				}
			}
			return
		}
		w.askChange(o)
	case opAway:
		if !slices.ContainsFunc(w.lostNodes(o), func(p *process) bool { return !p.created || !p.joined }) {
			o.state = opReturning
		}
	case opReturning:
		w.askChange(o)
	case opLeaving, opStopped, opDone:
	}
}

// lostNodes returns the nodes of a datacentre that was lost.
func (w *crew) lostNodes(o *operator) (all []*process) {
	for _, p := range w.nodes {
		if p.isIn(w.plan.Faults[o.fault].Nodes) && p.starts > 0 {
			all = append(all, p)
		}
	}
	return all
}

// changeOf returns the change that an operator wants after the loss of a datacentre: to remove it, or to fill it again.
func (w *crew) changeOf(o *operator) *clientop.Change {
	if o.state == opAsking {
		return &clientop.Change{Kind: clientop.RemoveNodes, Datacentre: o.datacentre, Force: true}
	}
	return &clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{{Datacentre: o.datacentre, Replicas: w.plan.N}}}
}

// lossAnswered handles the answer to such a change.
func (w *crew) lossAnswered(o *operator) {
	if o.state == opReturning {
		w.divided = true
		w.endOperator(o)
		return
	}
	w.report.Stats.Datacentres.Lost++
	w.divided, w.apart, w.datacentreLost = false, false, true
	lost := w.lostNodes(o)
	for _, p := range lost {
		p.created = false // so that the others do not name it as a seed
	}
	if len(lost) > 0 {
		w.datacentres[lost[0].home].gone = true
	}
	for _, p := range lost {
		each := &operator{fault: o.fault, kind: Remove, node: p, within: o.within + drawTime(w.rng, 10*time.Second)}
		w.addOperator(each)
		w.removeNode(each)
	}
	o.state = opAway
}

// isDatacentreOwner reports whether the owner of a hint is another datacentre. A datacentre that was removed is in no view.
func isDatacentreOwner(owner id.Node) bool { return owner[0] == '_' }
