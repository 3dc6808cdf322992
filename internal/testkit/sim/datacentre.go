package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Some clusters have nodes in two datacentres. An operator gives each datacentre its own copies, which divides
// the cluster into datacentres. The link between them is long, loses messages, and is cut for minutes to hours. All
// other faults happen in the datacentres.
//
// Each client works in one datacentre, and moves to the other one now and then. A datacentre keeps its
// promises alone: the checkers of strict quorums and of availability ignore the link once the cluster is divided.
// All other checkers cover both.

const (
	// divideShare is the number of plans of which one has two datacentres.
	divideShare = 7

	// datacentreNodes is the number of nodes that each datacentre has at the beginning, and maxDatacentreIDs that of the datacentres
	// that a run can have: the undivided cluster, and each datacentre.
	datacentreNodes  = 3
	maxDatacentreIDs = 3
)

// Link is the link between two datacentres.
type Link struct {
	Latency time.Duration // in one direction
	Loss    float64       // share of the messages
}

// DatacentreStats counts events of divided clusters.
type DatacentreStats struct {
	Divided uint64 // times that a datacentre got its own copies
	Lost    uint64 // datacentres that were lost whole and removed
	Drained uint64 // datacentres that were drained before
	Kept    uint64 // drains that operators have given up
	Lags    uint64 // times that a lag has covered a write
	Relayed uint64 // writes that another datacentre has stored
	Moves   uint64 // of clients to the other datacentre
}

// String lists the counts.
func (s *DatacentreStats) String() string {
	return fmt.Sprintf("%d got their own copies, %d were removed, %d drained, %d drains given up; %d writes stored by another datacentre, %d checked against the lag, %d clients moved to the other one",
		s.Divided, s.Lost, s.Drained, s.Kept, s.Relayed, s.Lags, s.Moves)
}

// NewDividedPlan returns the plan for a seed with two datacentres.
func NewDividedPlan(seed uint64, length time.Duration) *Plan { return newPlan(seed, length, true) }

// isDivided decides whether the plan of a seed has two datacentres.
func isDivided(seed uint64) bool {
	return core.Stream(seed, "sim/two-datacentres").IntN(divideShare) == 1
}

// drawDatacentres gives the cluster two datacentres of at least datacentreNodes nodes.
func (p *Plan) drawDatacentres(rng *rand.Rand) {
	p.Initial = 2 * datacentreNodes
	p.Nodes = p.Initial + rng.IntN(maxNodes-p.Initial+1)
	p.N = pick(rng, 3, 3, 2)
	majority := ring.Majority(p.N)
	p.R, p.W = majority.R, majority.W
	p.Strict, p.HintsOnly, p.NoWarmup, p.Warmup = rng.IntN(2) == 0, false, false, time.Minute
	p.AntiEntropy = pick(rng, 10*time.Second, 30*time.Second, time.Minute)
	for i := range maxNodes {
		p.Datacentres = append(p.Datacentres, pick(rng, "eu", "us"))
		if i < p.Initial {
			p.Datacentres[i] = [2]string{"eu", "us"}[i%2]
		}
		p.Seeds[i] = joinBySeeds
	}
	p.Link = Link{Latency: 5*time.Millisecond + drawTime(rng, 100*time.Millisecond), Loss: pick(rng, 0, 0.01, 0.03)}
}

// drawLink divides the cluster, and cuts the link several times.
func (p *Plan) drawLink(rng *rand.Rand) {
	p.Faults = append(p.Faults, Fault{At: drawTime(rng, pick(rng, 10*time.Second, p.Length/2)), Kind: Divide})
	for range 1 + p.times(cutsPerHour) {
		f := Fault{At: drawTime(rng, p.Length), Kind: Cut}
		f.For = min(pick(rng, drawTime(rng, time.Minute), drawTime(rng, 15*time.Minute), p.Length), p.Length-f.At)
		p.Faults = append(p.Faults, f)
		p.Bursts = append(p.Bursts, p.drawBurst(rng, f.At, time.Second+drawTime(rng, 10*time.Second)), p.drawBurst(rng, f.At+f.For, 5*time.Second))
	}
	p.drawLostDatacentre(rng)
}

// cutsPerHour is the number of cuts of the link.
const cutsPerHour = 6

// datacentreState is a datacentre as the nodes use it: the newest stamp that any of them has used, with its layouts.
type datacentreState struct {
	id         string
	stamp      core.Stamp
	layouts    []*ring.Layout
	moved      ring.Name // the latest layout to which reads have moved
	movedInUse bool      // they have moved after the first write
	gone       bool      // the datacentre was removed
}

// noteDatacentre handles a view of a node that may belong to another datacentre than before. The stamps of two datacentres cannot be compared.
func (w *facts) noteDatacentre(p *process, v *core.View) {
	at := slices.IndexFunc(w.datacentres, func(s datacentreState) bool { return s.id == v.HomeID })
	if at < 0 {
		at = len(w.datacentres)
		w.datacentres = append(w.datacentres, datacentreState{id: v.HomeID, gone: true})
	}
	if w.datacentres[at].gone {
		w.foundDatacentre(at, w.sourceOf(v, at))
	}
	if at == p.home {
		return
	}
	w.trace.printf(w.now, "%v belongs to datacentre %q", p.id, v.HomeID)
	p.home, p.stamp, p.lostDisk.newestStamp = at, core.Stamp{}, core.Stamp{}
	w.lossEvents++ // reads and writes that are under way use the owners of either datacentre
}

// foundDatacentre notes that a new datacentre begins. It copies from enough owners that have what reads in the source had to find.
func (w *facts) foundDatacentre(at, from int) {
	w.report.Stats.Datacentres.Divided++
	w.datacentres[at] = datacentreState{id: w.datacentres[at].id}
	for _, k := range w.history.keys {
		for n := range k.strict[from] {
			k.strict[at][n] = k.strict[from][n].Clone()
		}
	}
}

// sourceOf returns the datacentre whose owners answer reads in a view of the datacentre at. While a new datacentre copies its data,
// these are the owners in the datacentre from which it copies.
func (w *facts) sourceOf(v *core.View, at int) int {
	if len(v.Layouts.Live) < 2 {
		return at
	}
	for _, m := range v.Layouts.Reading().Members() {
		if q := w.nodes[peerIndex(m.ID)]; !w.crossesLink(q.index, peerIndex(v.Self)) || q.home == at {
			return at
		}
	}
	return w.nodes[peerIndex(v.Layouts.Reading().Members()[0].ID)].home
}

// readDatacentre returns the datacentre whose owners answer the requests of a node.
func (w *facts) readDatacentre(p *process) int {
	if p.view == nil {
		return p.home
	}
	return w.sourceOf(p.view, p.home)
}

// areDatacentresApart reports whether the datacentres go on without each other. It remains so until one is removed.
func (w *facts) areDatacentresApart() bool {
	if w.apart || !w.divided {
		return w.apart
	}
	for _, p := range w.nodes {
		if p.created && (p.view == nil || !w.isApart(p)) {
			return false
		}
	}
	w.apart, w.lastDisturbance = true, w.now
	return true
}

// isApart reports whether the layout of a node has only nodes of its datacentre, and it knows the other one.
func (w *facts) isApart(p *process) bool {
	l := p.view.Layouts
	return len(l.Live) == 1 && len(p.view.OtherDatacentres) > 0 &&
		!slices.ContainsFunc(l.Live[0].Members(), func(m ring.Member) bool { return w.crossesLink(p.index, peerIndex(m.ID)) })
}

// datacentre returns the datacentre of a node, or "".
func (w *facts) datacentre(n id.Node) string { return w.plan.datacentreOf(peerIndex(n)) }

func (p *Plan) datacentreOf(node int) string {
	if p.Datacentres == nil {
		return ""
	}
	return p.Datacentres[node]
}

// crossesLink reports whether messages between two nodes cross the link between the datacentres.
func (w *facts) crossesLink(a, b int) bool { return w.plan.datacentreOf(a) != w.plan.datacentreOf(b) }

// transitTo draws how long a message travels between two nodes, and whether the link loses it.
func (w *world) transitTo(from, to int) (d time.Duration, lost bool) {
	d = w.net.transit()
	if !w.crossesLink(from, to) {
		return d, false
	}
	return min(d+w.plan.Link.Latency, maxTransit), !w.healing && w.net.rng.Float64() < w.plan.Link.Loss
}

// nodesOf returns the nodes of a datacentre, as bits.
func (p *Plan) nodesOf(datacentre string) (nodes uint32) {
	for i := range p.Nodes {
		if p.datacentreOf(i) == datacentre {
			nodes |= 1 << i
		}
	}
	return nodes
}

// linkWorks reports whether two nodes could reach each other all the time since a point in time, as far as the link
// between the datacentres matters.
func (w *facts) linkWorks(a, b *process, since time.Duration) bool {
	cut := slices.ContainsFunc(w.activeFaults, func(i int) bool { return w.plan.Faults[i].Kind == Cut })
	return !w.crossesLink(a.index, b.index) || !cut && (w.linkHealed == 0 || w.linkHealed < since)
}

// isLinkFault reports whether a fault affects only the link. It disturbs no request in a divided cluster.
func (w *facts) isLinkFault(f *Fault) bool { return f.Kind == Cut && w.areDatacentresApart() }

// divide returns the change that gives each datacentre its own copies.
func (w *crew) divide() *clientop.Change {
	return &clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{{Datacentre: "eu", Replicas: w.plan.N}, {Datacentre: "us", Replicas: w.plan.N}}}
}

// whyUndivided says why the datacentres do not have their own copies although an operator has decided it, or returns "".
func (w *facts) whyUndivided() string {
	if !w.divided {
		if slices.ContainsFunc(w.operators, func(o *operator) bool { return o.kind == Divide || o.kind == Lose }) {
			return "the cluster is not divided yet"
		}
		return ""
	}
	for p := range w.members() {
		for _, q := range w.nodes {
			if q.created && (p.home == q.home) == w.crossesLink(p.index, q.index) {
				return fmt.Sprintf("%v in %s has datacentre %q, and %v in %s has %q", p.id, w.datacentre(p.id), w.datacentres[p.home].id, q.id, w.datacentre(q.id), w.datacentres[q.home].id)
			}
			if q.created && p.home != q.home {
				if s := p.view.FindDatacentre(w.datacentres[q.home].id); s == nil || s.Layouts.Stamp() != q.view.Stamp() {
					return fmt.Sprintf("%v does not know the layout of %v in datacentre %q", p.id, q.id, w.datacentres[q.home].id)
				}
			}
		}
	}
	return ""
}

// datacentreLayout is the layout of a datacentre.
type datacentreLayout struct {
	*ring.Layout
	home int
}

// finalLayouts returns the layout of each datacentre when the cluster has settled.
func (w *facts) finalLayouts() (all []datacentreLayout) {
	for _, p := range w.nodes {
		if p.created && !slices.ContainsFunc(all, func(l datacentreLayout) bool { return l.home == p.home }) {
			all = append(all, datacentreLayout{p.view.Layouts.Live[0], p.home})
		}
	}
	return all
}

// ownersIn returns the owners of a partition in all datacentres.
func ownersIn(all []datacentreLayout, partition ring.Partition) (owners []id.Node) {
	for _, l := range all {
		owners = append(owners, l.Owners(partition)...)
	}
	return owners
}

// anyMember returns a member for clients that know no node of their datacentre.
func (w *workload) anyMember() *process {
	if i := slices.IndexFunc(w.nodes, func(p *process) bool { return p.joined }); i >= 0 {
		return w.nodes[i]
	}
	return w.nodes[0]
}

// moveClient lets a client change its datacentre now and then.
func (w *workload) moveClient(c *client) {
	if w.plan.Datacentres == nil || w.healing {
		return
	}
	if c.datacentre == "" {
		c.datacentre = w.plan.Datacentres[c.index%2]
	} else if c.places.IntN(20) == 0 || !slices.ContainsFunc(w.nodes, func(p *process) bool { return p.created && w.datacentre(p.id) == c.datacentre }) {
		c.datacentre = w.plan.Datacentres[c.places.IntN(2)]
		w.report.Stats.Datacentres.Moves++
	}
}
