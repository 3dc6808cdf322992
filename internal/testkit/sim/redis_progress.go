//go:build !js

package sim

import (
	"math/bits"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The checker "progress" starts crowds whose transactions must succeed: one after all faults, and some while a fault lasts.

const (
	// A run looks for a lasting fault at each faultPoll, and at most once in each crowdPause it starts a crowd.
	faultPoll  = 5 * time.Second
	crowdPause = 5 * time.Minute

	// steadyTime is how long the same nodes must have worked before a crowd begins.
	steadyTime = 2 * time.Second

	// tripsPerTurn is the number of round trips for which one node uses a shared key, as docs/guarded.md says.
	tripsPerTurn = 10

	// crowdRetries is how often each client of such a crowd repeats a failed transaction.
	crowdRetries = 60
)

// checkProgress checks that all transactions of a crowd succeed when the cluster has healed.
func (r *redisRun) checkProgress() {
	w := r.w
	clients := pick(r.rng, 20, 100)
	large := r.rng.IntN(2) == 0
	if w.plan.Calls.MaxRunning != 0 {
		// A shard that runs one request at a time cannot read hundreds of keys within the timeout.
		clients = 10
		large = false
	}
	c := r.newCrowd(clients, large)
	nodes := slices.Collect(w.members())
	turns := len(nodes)
	if large {
		turns *= 3 // the small transactions before and after a large one need turns of their own
	}
	if !large && r.rng.IntN(2) == 0 {
		c.useSlots()
		turns *= 3 // the first run of a script, which is discarded, needs a turn too, and previews make the second one longer
	}
	r.demandProgress(c, nodes, r.timeoutFor(turns), func(*redisCall) bool { return true })
	r.awaitCrowd(c)
}

// timeoutFor returns the request timeout for transactions that may wait for some turns at a shared key. Within a datacentre it is the
// default. Two further turns allow for the first attempts, which compete, and for the transaction's own turn.
func (r *redisRun) timeoutFor(turns int) time.Duration {
	trip := 2 * r.w.plan.Link.Latency
	return defaultRequest + time.Duration((turns+2)*tripsPerTurn)*trip
}

// demandProgress starts the clients of a crowd at some nodes. It reports each call that fails although it must succeed.
func (r *redisRun) demandProgress(c *redisCrowd, nodes []*process, timeout time.Duration, mustSucceed func(*redisCall) bool) {
	c.pace = redisPace{timeout: timeout, prompt: true}
	c.ended = func(call *redisCall) {
		if !mustSucceed(call) {
			return
		}
		r.stats.Contended++
		if len(r.w.activeFaults) > 0 {
			r.stats.ContendedInFaults++
		}
		if call.outcome != redisReplied {
			r.w.fail("progress", "one of %d clients of %s gets an error, although its keys are available: %v", len(c.own), c.name, call)
		}
	}
	for i, own := range c.own {
		r.increment(c, nodes[i%len(nodes)], own, c.each, c.retries)
	}
}

// pollFaults starts a crowd if some nodes work steadily while the others are down or cut off.
func (r *redisRun) pollFaults() {
	w := r.w
	if w.healing {
		return
	}
	first := pick(r.rng, w.nodes...)
	group := r.steadyGroup(first)
	if group == 0 || bits.OnesCount32(group) == len(slices.Collect(w.members())) {
		w.queue.push(w.now+faultPoll, r.pollFaults)
		return
	}
	w.queue.push(w.now+crowdPause, r.pollFaults)

	clients := pick(r.rng, 10, 40)
	if w.plan.Calls.MaxRunning != 0 {
		clients = 10
	}
	c := r.newCrowd(clients, false)
	c.retries = crowdRetries

	nodes := slices.Collect(w.membersIn(group))
	nodes = nodes[:1+r.rng.IntN(len(nodes))]
	timeout := r.timeoutFor(2 * len(nodes)) // a turn may need a second attempt without the unavailable keys
	before := r.situation()
	r.demandProgress(c, nodes, timeout, func(call *redisCall) bool {
		// As in checkAvailable, a node may refuse a request that the plan has kept in a queue for half of its time.
		if slices.ContainsFunc(nodes, func(p *process) bool { return w.timeAfterWait(p, call.began, timeout) == 0 }) {
			return false
		}
		// A further fault can interrupt a commit, and leave a hold that nobody can end. Lost messages can cost a key its majority.
		return r.situation() == before && r.hasMajorities(c, call, group)
	})
}

// situation changes when a fault begins or ends, a process starts or stops, guarded keys get other owners, or one of
// their messages is lost or late.
type situation struct {
	begun   uint64 // faults so far
	active  int
	lost    int
	guard   ring.Name
	running [maxNodes]uint64 // the start of each process that serves
}

func (r *redisRun) situation() situation {
	w := r.w
	s := situation{begun: w.report.Stats.FaultTotal(), active: len(w.activeFaults), lost: w.trouble.guardedLost, guard: w.guarded.disks.guard}
	for _, p := range w.nodes {
		if p.up && !p.stopping {
			s.running[p.index] = p.start
		}
	}
	return s
}

// steadyGroup returns the nodes that have worked with a node for steadyTime, as bits. It returns 0 unless they all vote by the same
// settled guard, and each other node is down or cut off from them.
func (r *redisRun) steadyGroup(first *process) uint32 {
	w := r.w
	since := w.now - steadyTime
	disks := &w.guarded.disks
	group := w.trouble.working(append([]*process{first}, w.nodes...), since, func(d delay) bool { return d.machine == core.MachineGuarded })
	slowsGroup := func(f *Fault) bool {
		return f.Kind == Loss || f.Kind == Duplicate || f.Kind == Reorder || f.Kind == SlowDisk && f.Nodes&group != 0
	}
	if !first.isIn(group) || w.trouble.anyFault(slowsGroup) || disks.changed > since {
		return 0
	}
	for p := range w.membersIn(group) {
		v := p.view
		votes := v.Acceptor != 0 && v.Guard != nil && v.Guard.Name == disks.guard && !v.Guard.IsChanging()
		interferes := func(q *process) bool {
			isDown := !q.up && q.downSince < since
			isCutOff := w.trouble.isCut(p, q) && w.trouble.isCut(q, p)
			return !q.isIn(group) && !isDown && !isCutOff
		}
		if !votes || slices.ContainsFunc(w.nodes, interferes) {
			return 0
		}
	}
	return group
}

// hasMajorities reports whether some running nodes have a majority of the votes for each key of a call.
func (r *redisRun) hasMajorities(c *redisCrowd, call *redisCall, group uint32) bool {
	guard := r.w.nodes[bits.TrailingZeros32(group)].view.Guard
	for _, command := range call.commands {
		partition := guard.At(kvstore.NewKey(c.member(command.on)).Position())
		votes := 0
		for _, d := range guard.Newest().Owners(partition) {
			if p := r.w.nodes[peerIndex(d.Node)]; p.isIn(group) && p.view.Acceptor == d.Instance {
				votes++
			}
		}
		if votes < guard.Newest().Majority(partition) {
			return false
		}
	}
	return true
}
