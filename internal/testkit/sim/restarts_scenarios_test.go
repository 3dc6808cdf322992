package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// restartScenarios has the cases of TestRestarts that need a rule, and restarts that the enumeration does not include.
func restartScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "removed-source", Bug: "trust-any-seed", Run: playCase("replaced/short-outage/n3=intact,n1=empty,n2=intact,n4=intact")},
		{Name: "removed-voter", Bug: "accept-removed-source", Run: removedVoter},
		{Name: "removed-voter", Bug: "provisional-vouch", Run: removedVoter},
		{Name: "removed-voter", Bug: "ignore-older-removal", Run: removedVoter},
		{Name: "inherited-source", Bug: "forget-sources", Run: inheritedSource},
		{Name: "source-removed-later", Bug: "set-aside-known-disk", Run: sourceRemovedLater},
		{Name: "first-view", Bug: "serve-before-checks", Run: firstViewOfProvisionalDisk},
		{Name: "unverified-owners", Bug: "reduce-despite-owners", Run: unverifiedOwners},
		{Name: "last-copy-at-next-owner", Bug: "salvage-old-owners", Run: playCase("n-raised-without-member/long-outage/n4=empty,n1=empty,n2=empty,n3=intact")},
		{Name: "overlapping-restart", Bug: "memory-waits", Run: playCase("formed-3/memory/n1=stop,n2=stop,n1=empty,n3=stop,n2=empty,n3=empty")},
		{Name: "silent-seed", Bug: "recover-without-seeds", Run: waitsForOperator(func(o *node.Options) { o.Seeds = append(o.Seeds, "n9:7171") })},
		{Name: "member-with-disk", Bug: "recover-with-disks", Run: waitsForOperator(func(o *node.Options) { o.InMemory = false })},
		{Name: "restart-by-probe", Bug: "ready-without-guarded", Run: restartByProbe},
	}
}

func TestRestartScenarios(t *testing.T) {
	long.Only(t)
	coretest.RunScenarios(t, restartScenarios())
}

// findCase returns the first case whose name begins with a prefix.
func findCase(prefix string) *restartCase {
	all := restartCases()
	return &all[slices.IndexFunc(all, func(c restartCase) bool { return strings.HasPrefix(c.String(), prefix) })]
}

func playCase(name string) func(*testing.T) string {
	return func(*testing.T) string { return strings.Join(findCase(name).play(nil).problems, "; ") }
}

// takeSteps lets the running machines be alone for a while after each step.
func (r *rack) takeSteps(action restartAction, machines ...int) {
	for _, machine := range machines {
		r.takeStep(restartStep{machine, action})
		r.run(30 * time.Second)
	}
}

// finish waits until the machines serve, checks that no key is back or missing, and returns all problems.
func (r *rack) finish() string {
	var all []uint64
	for i := range r.keys {
		if k := &r.keys[i]; !k.deleted {
			all = append(all, k.withValue...)
		} else {
			k.withValue = nil
		}
	}
	if r.operate() {
		r.checkKeys(all, true)
	}
	return strings.Join(r.problems, "; ")
}

// removedVoter: the removed node admits two new disks, and then further ones, until it has made more decisions than the cluster. Only
// the member that returns at last knows of the removal.
func removedVoter(*testing.T) string {
	r := findCase("replaced/short-outage").prepare(nil)
	removed, instance := r.w.nodes[2], r.w.nodes[2].instance
	r.takeSteps(startIntact, removed.index)
	for range 5 {
		r.takeSteps(startEmpty, 0, 1)
	}
	r.w.crash(r.w.nodes[1]) // so that the next disk joins through the removed node
	r.takeSteps(startEmpty, 0, 1)
	r.w.hold = func(e *core.Envelope) time.Duration { // a member sends its decisions unasked only once
		if request, ok := e.Msg.(*core.Gossip); ok && request.State.Decisions.Number > 0 {
			return core.Never
		}
		return 0
	}
	r.takeSteps(startIntact, 3)
	if removed.instance == instance {
		return "the removed node keeps its disk"
	}
	return r.finish()
}

// inheritedSource: a new disk copies from the removed node and restarts. Another new disk copies from it, and never meets the removed
// node. Both must be set aside, and the write of a client must survive that.
func inheritedSource(*testing.T) string {
	r := findCase("replaced/short-outage").prepare(nil)
	r.takeSteps(startIntact, 2)
	r.takeSteps(startEmpty, 0)
	r.w.crash(r.w.nodes[2])
	r.w.crash(r.w.nodes[0])
	r.takeSteps(startIntact, 0)
	r.takeSteps(startEmpty, 1)
	r.addKey("carried")
	r.takeSteps(startIntact, 3)
	return r.finish()
}

// addKey writes an ordinary key with the default quorum.
func (r *rack) addKey(name string) {
	keys := r.mustWrite(clientop.OpPut, []rackKey{{name: name}})
	r.noteHolders(keys)
	r.keys = append(r.keys, keys...)
}

// sourceRemovedLater: with one node dead, one empty and one restarted, default requests work. The dead node gets a new disk too. Then
// the source of both disks is removed, which is no reason to set them aside.
func sourceRemovedLater(*testing.T) string {
	r := findCase("formed-3/short-outage").prepare(nil)
	r.takeSteps(startIntact, 2)
	r.takeSteps(startEmpty, 0)
	r.addKey("with-two-nodes")
	r.takeSteps(startEmpty, 1)
	if !r.operate() || !r.w.nodes[0].view.Provisional {
		return "the new disks do not serve, or are not provisional"
	}
	r.switchOff(2)
	r.mustChange(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{nodeID(2)}})
	r.run(time.Minute)
	r.takeSteps(startEmpty, 2)
	if r.w.report.Stats.LostDisks.SetAside > 0 {
		return "a disk was set aside"
	}
	return r.finish()
}

// firstViewOfProvisionalDisk: nobody can vouch for the second of two new disks. Its node must reach both peers as soon as it serves.
func firstViewOfProvisionalDisk(*testing.T) string {
	r := findCase("formed-3/short-outage").prepare(nil)
	r.takeSteps(startIntact, 2)
	r.takeSteps(startEmpty, 0)
	r.takeStep(restartStep{1, startEmpty})
	p := r.w.nodes[1]
	for end := r.w.now + time.Minute; p.view == nil && r.w.now < end; {
		r.run(50 * time.Microsecond)
	}
	switch {
	case p.view == nil || !p.view.Provisional:
		return "the new disk does not serve, or is not provisional"
	case len(p.view.Untrusted) > 0:
		return "the new disk serves without a running peer"
	}
	return r.finish()
}

// unverifiedOwners: n1 has set an old disk aside, and does not use its running peers until the last member has verified their disks.
// With --min-r 1, it must not answer from its empty disk meanwhile.
func unverifiedOwners(*testing.T) string {
	r := findCase("formed-4/short-outage").prepare(nil)
	r.w.plan.MinR, r.w.plan.MinW = 1, 1
	p := r.w.nodes[0]
	r.w.configure = func(q *process, o *node.Options) {
		r.configure(q, o)
		o.HasSetAside = o.HasSetAside || q == p
	}
	r.takeSteps(startIntact, 1, 2)
	r.takeSteps(startEmpty, 0)
	if p.view == nil || len(p.view.Untrusted) != len(r.w.nodes)-1 {
		return "the new disk does not serve, or uses a peer"
	}
	for _, op := range []clientop.Op{clientop.OpGet, clientop.OpPut} {
		q := &clientop.Request{Op: op, Key: kvstore.NewKey("new key")}
		reply := r.send(p, q)
		if r.await(reply); isReduced(&reply.Result) {
			return "the new disk answers a " + op.String() + " by itself, although other owners are running"
		}
	}
	r.takeSteps(startIntact, 3)
	return r.finish()
}

// waitsForOperator returns a scenario in which the restarts of an in-memory cluster overlap, and the last node has other options.
func waitsForOperator(change func(*node.Options)) func(*testing.T) string {
	return func(*testing.T) string {
		r := findCase("formed-3/memory").prepare(nil)
		r.w.configure = func(p *process, o *node.Options) {
			if r.configure(p, o); p.index == 2 {
				change(o)
			}
		}
		r.takeSteps(stopMachine, 0, 1)
		r.takeSteps(startEmpty, 0, 2, 1)
		r.run(5 * time.Minute)
		if !r.w.nodes[0].view.VotersLost {
			return "the cluster has accepted the loss by itself"
		}
		return ""
	}
}

// restartByProbe restarts each node of an in-memory cluster as soon as the previous one passes the readiness probe. Guarded keys are
// copied more slowly than ordinary ones.
func restartByProbe(*testing.T) string {
	r := findCase("formed-3/memory").prepare(nil)
	r.w.hold = func(e *core.Envelope) time.Duration {
		if _, ok := e.Msg.(*core.Scan); ok {
			return time.Second
		}
		return 0
	}
	for _, p := range r.w.nodes {
		r.takeStep(restartStep{p.index, startEmpty})
		isReady := func() bool {
			st := p.ctl.control.Status()
			return st.Serving && st.Reachable > 0 && nodestatus.WhyNotFilled(&st) == ""
		}
		if !r.within(5*time.Minute, isReady) {
			return string(p.id) + " never gets ready"
		}
	}
	if !r.serves(time.Minute) {
		return r.whyNotServing()
	}
	return r.finish()
}
