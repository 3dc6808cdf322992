package sim

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The roles of machines in a history that matter to the checks. Other letters only say which members are interchangeable.
const (
	absentRole   = 'o'  // a member that has been off since an earlier layout
	spareRole    = 's'  // a spare node that has been off since an earlier layout
	removedRoles = "xy" // nodes that were removed or replaced while they were off
)

// restartHistory is what has happened to a cluster before its machines restart.
type restartHistory struct {
	name string
	// roles has a letter for each machine. Machines with the same letter have had the same history, and each partition has keys,
	// so the cases include only one order of these machines.
	roles    string
	replicas int // N of the first layout
	expect   int // as --expect; 0: the first machine forms the cluster alone
	first    int // number of machines that run when the first keys are written
	then     func(r *rack)

	once   sync.Once
	played *rack // with all machines off
}

func restartHistories() []*restartHistory {
	grow := func(r *rack) { r.addMachines() }
	growWithout := func(machine int) func(*rack) {
		return func(r *rack) {
			r.switchOff(machine)
			r.addMachines()
		}
	}
	return []*restartHistory{
		{name: "formed-2", roles: "aa", replicas: 3, expect: 2, first: 2},
		{name: "formed-3", roles: "aaa", replicas: 3, expect: 3, first: 3},
		{name: "formed-4", roles: "aaaa", replicas: 3, expect: 4, first: 4},
		{name: "grown-beyond-expect", roles: "aaab", replicas: 3, expect: 3, first: 3, then: grow},
		{name: "grown-3", roles: "abb", replicas: 3, first: 1, then: grow},
		{name: "grown-4", roles: "abbb", replicas: 3, first: 1, then: grow},
		{name: "grown-without-spare", roles: "asbb", replicas: 3, first: 2, then: growWithout(1)},
		{name: "grown-without-member", roles: "aaob", replicas: 3, expect: 3, first: 3, then: growWithout(2)},
		{name: "replaced", roles: "aaxb", replicas: 3, expect: 3, first: 3, then: replaceThird},
		{name: "removed-of-3", roles: "aax", replicas: 3, expect: 3, first: 3, then: removeMachines(2)},
		{name: "removed-of-4", roles: "aaax", replicas: 3, expect: 4, first: 4, then: removeMachines(3)},
		{name: "removed-twice", roles: "aayx", replicas: 3, expect: 4, first: 4, then: removeMachines(3, 2)},
		{name: "removed-while-joining", roles: "axbb", replicas: 3, first: 1, then: removeJoiner},
		{name: "n-raised", roles: "aaaa", replicas: 1, expect: 4, first: 4, then: setReplicas(3)},
		{name: "n-lowered", roles: "aaaa", replicas: 3, expect: 4, first: 4, then: setReplicas(2)},
		{name: "n-raised-without-member", roles: "aaao", replicas: 3, expect: 4, first: 4, then: setReplicas(4)},
		{name: "n-lowered-without-member", roles: "aaao", replicas: 4, expect: 4, first: 4, then: setReplicas(3)},
	}
}

func (h *restartHistory) isRemoved(machine int) bool {
	return strings.Contains(removedRoles, h.roles[machine:machine+1])
}

// hasAbsentMember reports whether a member is off, which stops layout changes or the removal of tombstones.
func (h *restartHistory) hasAbsentMember() bool {
	return strings.ContainsRune(h.roles, absentRole) || strings.ContainsRune(h.roles, spareRole)
}

// isOff reports whether a machine has been off since an earlier layout.
func (h *restartHistory) isOff(machine int) bool {
	return h.isRemoved(machine) || h.roles[machine] == absentRole || h.roles[machine] == spareRole
}

// outcome returns the machines at the end of the history. The cases share them, and must not change them.
func (h *restartHistory) outcome() *rack {
	h.once.Do(func() {
		h.played = newRack(h, 1, nil)
		h.played.playHistory()
	})
	return h.played
}

// playHistory writes keys, changes the cluster, writes and deletes keys, and cuts the power.
func (r *rack) playHistory() {
	h := r.history
	for _, p := range r.w.nodes[:h.first] {
		if p.index == 0 && h.expect == 0 {
			r.found(p)
		} else {
			r.w.start(p)
		}
	}
	r.run(time.Minute)
	early := r.mustWrite(clientop.OpPut, r.keysOfAllPartitions("early"))
	gone := r.mustWrite(clientop.OpPut, r.keysOfAllPartitions("gone"))
	deleted := r.mustWrite(clientop.OpPut, r.keysOfAllPartitions("deleted"))
	r.run(time.Minute)
	if h.then != nil {
		h.then(r)
	}
	r.run(time.Minute)
	gone = r.mustWrite(clientop.OpDelete, gone)
	tombstonesGone := r.within(eraseTimeout, func() bool {
		r.noteHolders(gone)
		return !slices.ContainsFunc(gone, func(k rackKey) bool { return len(k.withTombstone) > 0 })
	})
	if !h.hasAbsentMember() && (!tombstonesGone || r.whyNotServing() != "") {
		r.failf("[history] the tombstones are not gone, or the cluster has not settled: %s", r.whyNotServing())
	}
	r.keys = slices.Concat(early, gone, r.mustWrite(clientop.OpDelete, deleted), r.mustWrite(clientop.OpPut, r.keysOfAllPartitions("late")))
	r.run(5 * time.Second)
	for _, p := range r.running() {
		r.w.crash(p)
	}
	for _, p := range r.w.nodes {
		p.disk.Recover()
	}
	r.noteHolders(r.keys)
}

func (r *rack) mustWrite(op clientop.Op, keys []rackKey) []rackKey {
	written := r.write(op, keys)
	if len(written) < len(keys) {
		r.failf("[history] only %d of %d writes like that of %v succeed", len(written), len(keys), &keys[0])
	}
	return written
}

func (r *rack) mustChange(c clientop.Change) {
	if reply := r.change(r.w.nodes[0], c); reply.Result.Code != contract.CodeOK {
		r.failf("[history] %v ends with %v: %s", c.Kind, reply.Result.Code, reply.Detail)
	}
}

// switchOff cuts the power of a machine, and waits until the others consider it dead.
func (r *rack) switchOff(machine int) {
	r.w.crash(r.w.nodes[machine])
	r.run(30 * time.Second)
}

// addMachines starts the machines that have never run.
func (r *rack) addMachines() {
	for _, p := range r.w.nodes {
		if !p.created {
			r.w.start(p)
		}
	}
	r.run(time.Minute)
}

func replaceThird(r *rack) {
	r.switchOff(2)
	r.replacement = r.w.nodes[3]
	r.addMachines()
	r.mustChange(clientop.Change{Kind: clientop.ReplaceNode, Nodes: []id.Node{nodeID(2)}, Replacement: nodeID(3)})
}

func removeMachines(machines ...int) func(*rack) {
	return func(r *rack) {
		for _, machine := range machines {
			r.switchOff(machine)
			r.mustChange(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{nodeID(machine)}})
			r.run(time.Minute)
		}
	}
}

// removeJoiner removes the second machine, which has copied keys but has never voted. Then the cluster grows.
func removeJoiner(r *rack) {
	joiner := r.w.nodes[1]
	r.w.start(joiner)
	for end := r.w.now + time.Minute; len(r.w.dataRows(joiner)) < rackPartitions && r.w.now < end; {
		r.run(time.Millisecond)
	}
	joiner.disk.Sync(joiner.disk.Last())
	removeMachines(joiner.index)(r)
	r.addMachines()
}

// setReplicas changes N. An absent member is switched off before it hears of that.
func setReplicas(n int) func(*rack) {
	return func(r *rack) {
		if absent := strings.IndexRune(r.history.roles, absentRole); absent >= 0 {
			r.w.crash(r.w.nodes[absent])
		}
		r.mustChange(clientop.Change{Kind: clientop.SetReplicas, Replicas: n})
	}
}
