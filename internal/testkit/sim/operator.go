package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Operators change the cluster while clients work: nodes leave, lost nodes are removed, and
// layout changes are cancelled. A node that has left or was removed returns some time later,
// with its old disk or an empty one. Three promises are different then:
//
//   - A node that has left has nothing that the others lack.
//   - Writes that only removed disks had are lost, as with lost disks (lostdisk.go).
//   - A process on a removed disk does not know yet that it was removed. It is an outsider:
//     clients do not use it, and what members give it that have not heard of the removal is lost
//     with its disk.

// crew runs the operators.
type crew struct {
	*world
	nextLetJoin  time.Duration // when letJoin may act again
	letJoinPause time.Duration // after the latest request of letJoin
}

// operator carries out one fault of the kinds Leave, Remove, Cancel, Divide, Limit, Lose and Swap.
type operator struct {
	index  int // among all operators
	fault  int
	kind   FaultKind
	node   *process // nil for Cancel
	state  operatorState
	next   time.Duration // when to act again
	asked  int           // number of the latest request
	old    diskCopy      // the disk of a removed node
	within time.Duration // time until the node returns
	force  bool          // writes may be lost
	// The datacentre with the index datacentre had made this many decisions when the node was told to leave.
	home    int
	decided uint64
	// datacentre is the one that was lost, or whose nodes are asked to cancel.
	datacentre string
	fallbacks  int  // the limit to set
	draining   bool // it drains the datacentre before it removes it, and gives up at the time next
	// questions has the state of the cluster at each request to stop a node.
	questions map[*clientop.Change]stopQuestion
}

type operatorState uint8

const (
	opAsking    operatorState = iota // the change is not decided yet
	opLeaving                        // the node gives away its data
	opAway                           // the node does not belong to the cluster
	opStopped                        // the node was allowed to stop, and has
	opReturning                      // it has been started again
	opDone
)

// operatorPause is the time between two looks at the cluster.
const operatorPause = 2 * time.Second

// maxRemovals limits the requests to remove a node. Then it is started again.
const maxRemovals = 15

// changeReq is the first request ID of changes. The lower bits have the index of the operator
// and the number of its request.
const changeReq = clientop.ID(1 << 62)

// OperatorStats counts what operators have done.
type OperatorStats struct {
	Left, Removed, Cancelled, Returned, Refused uint64
}

// String lists the counts.
func (s *OperatorStats) String() string {
	return fmt.Sprintf("%d nodes left, %d removed, %d returned; %d layout changes cancelled; %d changes refused", s.Left, s.Removed, s.Returned, s.Cancelled, s.Refused)
}

// drawOperators adds operators to two fifths of the runs. It has random numbers of its own, so
// that the other runs do not change.
func (p *Plan) drawOperators(rng *rand.Rand) {
	count := p.times(pick(rng, 0, 0, 0, 4, 10))
	if p.HintsOnly || p.AntiEntropy == 0 || p.N == 1 {
		return
	}
	for range count {
		f := Fault{At: drawTime(rng, p.Length), For: drawDuration(rng), Kind: pick(rng, Leave, Leave, Remove, Remove, Cancel), Nodes: 1 << rng.IntN(p.Nodes)}
		if f.Kind == Cancel {
			f.Nodes, f.For, f.On = 0, 0, pick(rng, onCopy, onCopy, onMoved)
		}
		p.Faults = append(p.Faults, f)
		p.Bursts = append(p.Bursts, p.drawBurst(rng, f.At, time.Second+drawTime(rng, 6*time.Second)))
	}
}

// startOperator begins a fault of an operator, and reports whether that is possible now.
func (w *crew) startOperator(i int, f *Fault) bool {
	o := &operator{fault: i, kind: f.Kind, within: f.For}
	for _, p := range w.nodes {
		if p.isIn(f.Nodes) {
			o.node = p
		}
	}
	if f.Kind != Cancel && f.Kind != Divide && !w.mayGoAway(o.node, f.Kind) {
		return false
	}
	if f.Kind == Remove {
		w.crash(o.node)
		o.node.downBy = i
	}
	w.addOperator(o)
	return true
}

// addOperator lets an operator begin at once.
func (w *crew) addOperator(o *operator) {
	o.index = len(w.operators)
	w.operators = append(w.operators, o)
	w.queue.push(w.now, func() { w.operate(o) })
}

// mayGoAway reports whether an operator may take a node away now. Enough others must remain,
// and no other operator may take one away.
func (w *crew) mayGoAway(p *process, kind FaultKind) bool {
	members := 0
	for _, q := range w.nodes {
		if q.created && q.joined && !w.crossesLink(p.index, q.index) {
			members++
		}
	}
	busy := w.isOperated(p) || slices.ContainsFunc(w.operators, func(o *operator) bool { return o.node != nil && o.kind != Swap && o.state != opDone })
	safe := kind == Leave && w.plan.Swaps || w.faults.mayLoseDisk(p) // there the cluster must see to it
	return !busy && p.up && p.created && p.joined && p.index != 0 && members > 2 && safe
}

// operate does the next step of an operator, if it is due.
func (w *crew) operate(o *operator) {
	if o.state == opDone {
		return
	}
	w.queue.push(w.now+operatorPause, func() { w.operate(o) })
	if withPlans && o.draining {
		w.operateDrain(o)
		return
	}
	if o.kind == Lose {
		w.operateLoss(o)
		return
	}
	if o.kind == Swap {
		w.operateSwap(o)
		return
	}
	switch o.state {
	case opAsking:
		w.askChange(o)
	case opLeaving:
		w.stopIfLeft(o)
	case opAway:
		if w.now >= o.next || w.healing {
			w.returnNode(o)
		}
	case opReturning:
		if o.node.joined && o.node.created {
			w.endOperator(o)
		}
	case opStopped, opDone:
	}
}

// askChange sends the change to a random member. When all faults have ended, an operator whose
// change was not decided gives up.
func (w *crew) askChange(o *operator) {
	if o.kind == Remove && (w.healing || o.asked > maxRemovals) {
		w.endOperator(o)
		if !o.node.up && o.node.created {
			w.restart(o.node)
		}
		return
	}
	if o.kind == Limit && (w.healing || o.asked > maxLimitRequests) {
		w.endOperator(o)
		return
	}
	var able []*process
	for _, p := range w.nodes {
		if p.up && p.created && p.joined && (o.kind == Leave || o.kind == Swap || p != o.node) && (o.kind != Cancel || o.datacentre == "" || o.datacentre == w.datacentre(p.id)) {
			able = append(able, p)
		}
	}
	if len(able) == 0 {
		return
	}
	p := able[w.rng.IntN(len(able))]
	c := &clientop.Change{}
	switch o.kind {
	case Leave:
		c.Kind, c.Nodes = clientop.LeaveNode, []id.Node{o.node.id}
	case Remove:
		c.Kind, c.Nodes, c.Force = clientop.RemoveNodes, []id.Node{o.node.id}, o.force
	case Swap:
		c.Kind, c.Nodes = clientop.StopNode, []id.Node{o.node.id}
		o.questions[c] = w.newStopQuestion(o.node)
	case Divide:
		c = w.divide()
	case Limit:
		c.Kind, c.Fallbacks = clientop.SetFallbacks, o.fallbacks
		w.mayLimit = true
	case Lose:
		c = w.changeOf(o)
	default:
		c.Kind = clientop.CancelChange
	}
	w.sendChange(o, p, c)
}

func (w *crew) sendChange(o *operator, p *process, c *clientop.Change) {
	o.asked++
	req := changeReq | clientop.ID(o.index)<<16 | clientop.ID(o.asked)
	w.trace.printf(w.now, "an operator asks %v to %v %v %v", p.id, c.Kind, c.Nodes, c.Copies)
	w.input(p, controlLoop, &clientop.Request{Req: req, Op: clientop.OpChange, Change: c, Deadline: w.mono(p) + operatorPause})
}

// askWithoutWaiting asks a node for a change. Nobody waits for the answer.
func (w *crew) askWithoutWaiting(p *process, c *clientop.Change) {
	if p.up {
		w.trace.printf(w.now, "an operator asks %v to %v %d", p.id, c.Kind, c.Replicas)
		w.lastDisturbance = w.now
		w.input(p, controlLoop, &clientop.Request{Req: joinReq, Op: clientop.OpChange, Change: c, Deadline: w.mono(p) + operatorPause})
	}
}

// changeAnswered handles the answer to an operator.
func (w *crew) changeAnswered(p *process, r *clientop.Reply) {
	o := w.operators[int(r.Request.Req&^changeReq)>>16]
	w.trace.printf(w.now, "%v answers an operator: %v %s", p.id, r.Result.Code, r.Detail)
	if r.Result.Code != contract.CodeOK {
		w.report.Stats.Operators.Refused++
		o.force = o.force || strings.Contains(r.Detail, "--force") && w.rng.IntN(2) == 0
		return
	}
	kind := r.Request.Change.Kind
	ofDrain := o.kind == Lose && (kind == clientop.DrainDatacentre || kind == clientop.CancelChange) // its operator looks at the status
	if ofDrain || o.state != opAsking && o.kind != Lose {
		return
	}
	w.lastDisturbance = w.now
	switch o.kind {
	case Leave:
		o.state, o.home, o.decided = opLeaving, p.home, p.ctl.control.Status().Decisions.Number
	case Remove:
		w.removeNode(o)
	case Swap:
		w.checkPermission(new(o.questions[r.Request.Change]), o.node, p)
		w.queue.push(w.now, func() { w.swapDisk(o, p) }) // the node that stops may be in the middle of this step
	case Divide:
		w.divided = true
		w.endOperator(o)
	case Limit:
		w.endOperator(o)
	case Lose:
		if c := r.Request.Change; (c.Kind == clientop.RemoveNodes) == (o.state == opAsking) && o.state != opAway {
			w.lossAnswered(o)
		}
	default:
		if len(r.Notes) == 0 || !strings.HasPrefix(r.Notes[0], "there is nothing") {
			w.report.Stats.Operators.Cancelled++
		}
		w.endOperator(o)
	}
}

// removeNode takes a removed node out of the cluster. What only its disk has is lost.
func (w *crew) removeNode(o *operator) {
	p := o.node
	w.report.Stats.Operators.Removed++
	if o.force {
		w.faults.discardCopies(p)
	}
	if p.up { // it has started again, and sets its data aside when it hears of the removal
		w.endOperator(o)
		return
	}
	w.takeAway(o)
}

// stopIfLeft ends a node that has given away its data. If the leave was cancelled, the
// operator has nothing more to do.
func (w *crew) stopIfLeft(o *operator) {
	p := o.node
	if !p.up || !p.created || p.view == nil {
		return
	}
	st := p.ctl.control.Status()
	if slices.ContainsFunc(st.Members, func(m telemetry.MemberStatus) bool { return m.ID == p.id && m.State == core.Left }) {
		w.report.Stats.Operators.Left++
		w.stop(p)
		w.emit(nodeLeft{p})
		w.takeAway(o)
		return
	}
	knows := p.home != o.home || st.Decisions.Number >= o.decided // a new datacentre counts its decisions from 1
	if knows && !st.Decisions.IsLeaving(decision.Disk{Node: p.id, Instance: p.instance}) {
		w.endOperator(o)
	}
}

// takeAway takes a node that has ended out of the cluster. The operator keeps a copy of its disk.
func (w *crew) takeAway(o *operator) {
	p := o.node
	o.old = diskCopy{data: p.disk.durable(), instance: p.instance}
	w.startEmpty(p, w.memberAddrs(p), nil)
	p.created = false
	o.state, o.next = opAway, w.now+o.within
	w.lastDisturbance = w.now
}

// operatorsActive reports whether an operator is at work.
func (w *facts) operatorsActive() bool {
	return slices.ContainsFunc(w.operators, func(o *operator) bool { return o.state != opDone })
}

func (w *crew) endOperator(o *operator) {
	o.state, w.lastDisturbance = opDone, w.now
}

// isAway reports whether an operator has taken a node out of the cluster.
func (w *facts) isAway(p *process) bool {
	return slices.ContainsFunc(w.operators, func(o *operator) bool { return o.node == p && o.state == opAway })
}

// awaitsRemoval reports whether an operator has asked to remove a node, whose data is then lost.
func (w *crew) awaitsRemoval(p *process) bool {
	return slices.ContainsFunc(w.operators, func(o *operator) bool { return o.node == p && o.kind == Remove && o.state == opAsking })
}

// memberAddrs returns the addresses of the running members.
func (w *world) memberAddrs(except *process) []string {
	var addrs []string
	for _, p := range w.nodes {
		if p != except && p.created && p.joined {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// returnNode starts a node again that has left or was removed, on its old disk or on an empty
// one.
func (w *crew) returnNode(o *operator) {
	p := o.node
	o.state = opReturning
	w.report.Stats.Operators.Returned++
	w.lastDisturbance = w.now
	if w.rng.IntN(2) == 0 || w.datacentres[p.home].gone && w.isSeedOfNewNode(p) {
		w.start(p)
		return
	}
	w.returnOldDisk(o)
}

// isSeedOfNewNode reports whether a node that has never joined may ask p. Behind a cut link it would join a datacentre
// that was removed, and what clients write there is lost.
func (w *crew) isSeedOfNewNode(p *process) bool {
	isNew := func(q *process) bool { return q != p && q.created && !q.joined && q.lostDisk.seeds == nil }
	return p.index == 0 && slices.ContainsFunc(w.nodes, isNew)
}

// returnOldDisk starts a removed node on its old disk.
func (w *crew) returnOldDisk(o *operator) {
	p := o.node
	w.trace.printf(w.now, "%v returns with its old disk", p.id)
	p.nextInstance, p.instance = p.instance, o.old.instance
	p.disk.replace(o.old.data)
	// The cluster may have removed only an earlier disk of the node. The removal of a datacentre concerns all its disks, also
	// those that the others have never heard of.
	p.outsider = w.datacentres[p.home].gone || w.isDiskRemoved(p.instance)
	w.start(p)
	p.created = !p.outsider
}

// isDiskRemoved reports whether any node knows that a disk was removed, or knew it when it stopped.
func (w *crew) isDiskRemoved(instance uint64) bool {
	return slices.ContainsFunc(w.nodes, func(p *process) bool {
		removed := p.knewRemoved
		if p.up && p.ctl != nil {
			removed = p.ctl.control.Status().Decisions.Removed
		}
		return slices.ContainsFunc(removed, func(r decision.Removal) bool { return r.Instance == instance })
	})
}

// setRemovedAside replaces the removed disk of a running process by an empty one. The node
// joins the cluster again.
func (w *world) setRemovedAside(p *process) {
	w.trace.printf(w.now, "%v was removed, and sets its data aside", p.id)
	p.disk.Sync(p.disk.Last())
	w.endProcess(p)
	if p.outsider {
		p.outsider, p.instance = false, p.nextInstance
		w.replaceDisk(p, nil) // members that had not heard of its removal may have written to it
	} else {
		w.startEmpty(p, w.memberAddrs(p), nil)
	}
	w.lastDisturbance = w.now
	w.start(p)
}

// maxLetJoinPause is the longest time between two requests of letJoin.
const maxLetJoinPause = 2 * time.Minute

// letJoin asks a member to cancel once more if nodes that joined have no partitions because of
// an earlier cancellation, or if a datacentre still drains.
func (w *crew) letJoin() {
	leaves := func(o *operator) bool { return o.kind == Leave && o.state < opReturning }
	if w.now < w.nextLetJoin || slices.ContainsFunc(w.operators, leaves) {
		return
	}
	for i, p := range w.nodes {
		if first := i == 0 || w.crossesLink(0, i); first && p.up && p.ctl != nil && (len(p.ctl.control.Status().Decisions.Leaving) > 0 || p.drains()) {
			// The pause must outlast a layout change in the end. Otherwise each request would let one node join, and cancel the
			// join of another.
			w.letJoinPause = min(max(5*operatorPause, 2*w.letJoinPause), maxLetJoinPause)
			w.nextLetJoin = w.now + w.letJoinPause
			w.operators = append(w.operators, &operator{kind: Cancel, state: opDone})
			w.askChange(&operator{index: len(w.operators) - 1, kind: Cancel, datacentre: w.datacentre(p.id)})
			return
		}
	}
}
