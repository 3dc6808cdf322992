package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// story is a made-up history of one key, with the layout of its three owners.
type story struct {
	t      *testing.T
	w      *world
	k      *keyHistory
	layout *ring.Layout
}

func newStory(t *testing.T) *story {
	t.Helper()
	plan := &Plan{
		Seed: 1, Length: time.Hour,
		Initial: 3, Nodes: 3, Shards: 1, Partitions: 1, N: 3, R: 2, W: 2, Strict: true,
		RequestTimeout: time.Second, Seeds: make([]joinStyle, maxNodes), Weights: make([]uint32, maxNodes),
		Clients: 1, Keys: 1, TypedKeys: 3,
	}
	w := newWorld(plan, nil)
	var members []ring.Member
	for _, p := range w.nodes {
		members = append(members, ring.Member{ID: p.id, Weight: 1})
		p.created = true
		w.loadDisk(p)
	}
	l, err := ring.Form(1, 3, members)
	if err != nil {
		t.Fatal(err)
	}
	return &story{t: t, w: w, k: w.history.keys[0], layout: l}
}

func (s *story) layouts() []datacentreLayout { return []datacentreLayout{{s.layout, 0}} }

// put begins a write with a context, and mints its version at n1 on top of set.
func (s *story) put(set version.Siblings, context *clientContext) (*operation, version.Siblings, version.Dot) {
	s.t.Helper()
	h := s.w.history
	o := s.w.clients[0].put(s.w, s.k, context, false)
	clock := version.Clock{}
	if context != nil {
		clock = context.clock
	}
	a := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, dot := set.Put(clock, a, version.Write{ID: o.write.id, Data: o.write.value})
	v, ok := set.Find(o.write.id)
	if !ok {
		s.t.Fatal("a put is not in its own set")
	}
	h.noteMint(s.w.nodes[0], s.k, &set, &v)
	return o, set, dot
}

// acked acknowledges a write and returns the context that the client gets.
func (s *story) acked(o *operation, dot version.Dot) *clientContext {
	c := version.Clock{}
	if o.write.context != nil {
		c = o.write.context.clock
	}
	resultChecker{s.w.facts}.writeDone(o, &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: c.With(dot), Required: o.write.required, Acknowledged: o.write.required})
	return s.w.clients[0].contexts[0]
}

// expect fails unless exactly these checkers have reported violations.
func (s *story) expect(checkers ...string) {
	s.t.Helper()
	if got := s.w.report.Checkers(); !slices.Equal(got, checkers) {
		s.t.Errorf("the checkers %q have reported violations; want %q: %v", got, checkers, s.w.report.Violations)
	}
}

// allowExcuses lets a test call functions that ask for excuses.
func (s *story) allowExcuses() {
	s.w.trial = &trial{}
	for e := range excuseCount {
		s.w.trial.allowed[e] = true
	}
}

func copies(sets ...version.Siblings) []ownerCopy {
	var out []ownerCopy
	for i, set := range sets {
		out = append(out, ownerCopy{nodeID(i), set})
	}
	return out
}

func TestCorrectHistoryPasses(t *testing.T) {
	s := newStory(t)
	first, set, dot := s.put(version.Siblings{}, nil)
	seen := s.acked(first, dot)
	second, newer, dot2 := s.put(set, seen)
	s.acked(second, dot2)
	blind, both, dot3 := s.put(newer, nil)
	s.acked(blind, dot3)
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(both, both, set))
	get := s.w.clients[0].get(s.w, s.k)
	get.mustSee = s.w.history.mustBeRead(s.k, 0, 2)
	s.w.emit(finished{get, &clientop.Result{Code: contract.CodeOK, Set: both, Context: both.Clock}})
	s.expect()
}

// A read of each datacentre must find the writes of the other one, unless that datacentre is lost and removed meanwhile.
func TestReadOfEachDatacentre(t *testing.T) {
	for lost, want := range map[bool][]string{false: {"strict quorum"}, true: nil} {
		s := newStory(t)
		s.w.apart, s.w.nodes[2].home, s.w.datacentres = true, 1, slices.Repeat(s.w.datacentres, 2)
		s.put(version.Siblings{}, nil)
		s.k.strict[1][2].Add(0)
		get := s.w.clients[0].get(s.w, s.k)
		get.options.Quorum, get.apart = clientop.QuorumEach, true
		get.mustSee = s.w.history.mustSee(get, 2)
		s.w.apart, s.w.datacentreLost = !lost, lost
		s.w.emit(finished{get, &clientop.Result{Code: contract.CodeNotFound}})
		s.expect(want...)
	}
}

func TestLostWrite(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	s.put(set, nil) // another write at the same node, not acknowledged
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, nil)
	s.expect("lost write", "strict quorum")
}

func TestReadVersionIsLost(t *testing.T) {
	s := newStory(t)
	_, set, _ := s.put(version.Siblings{}, nil)
	s.w.emit(finished{s.w.clients[0].get(s.w, s.k), &clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock}})
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, nil)
	s.expect("lost write")
}

func TestFalseSibling(t *testing.T) {
	s := newStory(t)
	first, set, dot := s.put(version.Siblings{}, nil)
	seen := s.acked(first, dot)
	second, newer, dot2 := s.put(set, seen)
	s.acked(second, dot2)
	v, _ := newer.Find(second.write.id)
	forgetful := version.Siblings{Clock: version.DotClock(dot2), Versions: []version.Version{v}}
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set, forgetful, forgetful))
	s.expect("false sibling")
}

func TestPhantoms(t *testing.T) {
	s := newStory(t)
	a := version.Actor{Node: "n2", Epoch: version.Epoch{Start: 2, Seq: 1}}
	unwritten, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{ID: version.WriteID{1}, Data: []byte("nobody wrote this")})
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(unwritten, unwritten, unwritten))
	s.expect("phantom", "context") // the clock covers a dot that was never minted

	s = newStory(t)
	o, _, _ := s.put(version.Siblings{}, nil)
	resultChecker{s.w.facts}.writeDone(o, &clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.NotWritten})
	s.expect("phantom")
}

func TestStrictQuorum(t *testing.T) {
	s := newStory(t)
	o, _, dot := s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	get := s.w.clients[0].get(s.w, s.k)
	get.mustSee = s.w.history.mustBeRead(s.k, 0, 2)
	s.w.emit(finished{get, &clientop.Result{Code: contract.CodeNotFound}})
	s.expect("strict quorum")
	if must := s.w.history.mustBeRead(s.k, 0, 1); !must.mints.IsEmpty() {
		t.Errorf("a get with R=1 must find %v; want nothing, because the put had W=2 of 3 owners", must)
	}
}

// A node of a new datacentre has a write executed by the datacentre from which it copies, and is filled before it gets the result.
// The new datacentre need not have the write yet.
func TestAnsweredAfterFilling(t *testing.T) {
	s := newStory(t)
	o, _, dot := s.put(version.Siblings{}, nil)
	s.w.history.datacentres = append(s.w.history.datacentres, s.w.history.datacentres[0])
	o.answeredIn = 1
	s.acked(o, dot)
	if must := s.w.history.mustBeRead(s.k, 1, 2); !must.mints.IsEmpty() {
		t.Errorf("a get in the new datacentre must find %v; want nothing, because the other datacentre has executed the put", must)
	}
}

func TestSessions(t *testing.T) {
	s := newStory(t)
	o, _, dot := s.put(version.Siblings{}, nil)
	get := s.w.clients[0].get(s.w, s.k)
	get.seen = s.acked(o, dot)
	s.w.emit(finished{get, &clientop.Result{Code: contract.CodeStale}})
	s.expect()
	s.k.removed.Add(0)
	s.w.emit(finished{get, &clientop.Result{Code: contract.CodeNotFound}})
	s.expect()
	s.k.removed = nil
	s.w.emit(finished{get, &clientop.Result{Code: contract.CodeNotFound}})
	s.expect("session")
}

// A write with a reduced quorum must not be lost, but strict reads may miss it until it is copied.
func TestReducedQuorums(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	reduced := &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: version.DotClock(dot), Acknowledged: 1, Required: 2}
	n1 := s.w.nodes[0]
	n1.view = s.view()
	a := &attempt{operation: o, began: s.w.now}
	s.w.lastDisturbance = 1
	availabilityChecker{s.w.facts}.checkReduced(n1, a, reduced)
	s.expect("reduced quorum") // the cluster does not allow it

	s.w.report.Violations = nil
	s.w.plan.MinW = 1
	availabilityChecker{s.w.facts}.checkReduced(n1, a, reduced)
	n1.durable[0] = set
	durabilityChecker{s.w.facts}.checkDurable(n1, o, reduced)
	resultChecker{s.w.facts}.writeDone(o, reduced)
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set))
	s.expect()
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, nil)
	s.expect("lost write")
}

// Without a fault, a quorum is reduced only while a node that has set its disk aside avoids a peer in its datacentre.
func TestReducedQuorumBesideAvoidedPeer(t *testing.T) {
	for name, c := range map[string]struct {
		peer core.Peer
		want []string
	}{
		"trusted": {core.Peer{ID: "n1"}, []string{"reduced quorum"}},
		"remote":  {core.Peer{ID: "n1", Avoided: true, Remote: true}, []string{"reduced quorum"}},
		"avoided": {core.Peer{ID: "n1", Avoided: true}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.w.plan.MinW, s.w.now = 1, time.Hour
			n1, n2 := s.w.nodes[0], s.w.nodes[1]
			n1.view, n2.view = s.view(), s.view()
			n2.lostDisk.hasSetAside, n2.view.Peers = true, []core.Peer{c.peer}
			o, _, _ := s.put(version.Siblings{}, nil)
			reduced := &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 1, Required: 2}
			availabilityChecker{s.w.facts}.checkReduced(n1, &attempt{operation: o, began: s.w.now}, reduced)
			s.expect(c.want...)
		})
	}
}

func TestContexts(t *testing.T) {
	s := newStory(t)
	_, set, _ := s.put(version.Siblings{}, nil)
	second, newer, _ := s.put(set, nil)
	// The blind second put has not seen the first one.
	resultChecker{s.w.facts}.writeDone(second, &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: newer.Clock})
	s.expect("context")

	s = newStory(t)
	o, _, _ := s.put(version.Siblings{}, nil)
	resultChecker{s.w.facts}.writeDone(o, &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written})
	s.expect("reply")
}

func TestEqualDots(t *testing.T) {
	s := newStory(t)
	_, set, _ := s.put(version.Siblings{}, nil)
	other := version.Siblings{Clock: set.Clock, Versions: slices.Clone(set.Versions)}
	other.Versions[0].Timestamp++
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set, other, set))
	s.expect("equal dots")
}

func TestAnswersMustBeDurable(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	n1, n2 := s.w.nodes[0], s.w.nodes[1]
	n1.view = &core.View{Layouts: core.LayoutState{Live: []*ring.Layout{s.layout}, Phase: core.PhaseDone}}
	get := s.w.clients[0].get(s.w, s.k)
	n1.durable[0] = set
	durabilityChecker{s.w.facts}.checkDurable(n1, get, &clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock})
	s.expect()
	ok := &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: version.DotClock(dot)}
	n2.durable[0] = set
	durabilityChecker{s.w.facts}.checkDurable(n1, o, ok)
	s.expect()
	n2.durable[0] = version.Siblings{}
	durabilityChecker{s.w.facts}.checkDurable(n1, o, ok)
	s.expect("durable")
}

func TestNewOwnersMustHaveAcknowledgedWrites(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	for _, p := range s.w.nodes {
		p.joined = true
	}
	n2 := s.w.nodes[1]
	s.w.nodes[0].durable[0], n2.durable[0] = set, set
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect()

	n2.durable[0], n2.joined = version.Siblings{}, false
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect()
	n2.joined, n2.lostDisk.notRestored = true, true // it is down, and has discarded damaged keys
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect()
	n2.up, n2.shards = true, []*loop{{}} // it waits for the confirmation of its disk
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect()
	n2.shards[0] = &loop{reported: true, filling: true}
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect()
	n2.shards[0] = &loop{reported: true, copying: true} // its new disk copies again, and a peer has only heard the old one
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect()
	n2.shards[0].copying = false
	replicaChecker{s.w.facts}.checkMoved(s.layouts()[0])
	s.expect("strict quorum")
}

// remove deletes everything in a set at n1, and stores the tombstone durably at the nodes in
// at.
func (s *story) remove(set version.Siblings, at ...int) version.Siblings {
	s.t.Helper()
	seen := &clientContext{clock: set.Clock}
	for i := range s.k.mints {
		seen.seen.Add(i)
	}
	o := s.w.clients[0].put(s.w, s.k, seen, true)
	a := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, dot := set.Put(set.Clock, a, version.Write{ID: o.write.id, Tombstone: true})
	v, _ := set.Find(o.write.id)
	s.w.history.noteMint(s.w.nodes[0], s.k, &set, &v)
	s.acked(o, dot)
	for _, i := range at {
		s.w.nodes[i].durable[0], s.w.nodes[i].latest[0] = set, set
	}
	return set
}

// removeRecord lets node n remove its record of the key.
func (s *story) removeRecord(n int) {
	s.w.history.recordRemoved(s.w.nodes[n], &loop{view: s.view()}, kvstore.NewKey(s.k.key).Data())
}

func (s *story) view() *core.View {
	return &core.View{Layouts: core.LayoutState{Live: []*ring.Layout{s.layout}, Phase: core.PhaseDone}}
}

func TestCorrectRemovalPasses(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	s.remove(set, 0, 1, 2)
	for _, p := range s.w.nodes {
		s.removeRecord(p.index)
		p.durable[0] = version.Siblings{}
	}
	again, newer, dot2 := s.put(version.Siblings{}, nil)
	s.acked(again, dot2)
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(newer, newer, newer))
	s.expect()
	if n := s.w.report.Stats; n.RemovedKeys != 3 || n.Recreated != 1 {
		t.Errorf("%d removals, %d keys written again", n.RemovedKeys, n.Recreated)
	}
}

func TestResurrection(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	s.remove(set, 0, 1, 2)
	s.removeRecord(0)
	s.expect()
	s.w.emit(finished{s.w.clients[0].get(s.w, s.k), &clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock}})
	s.expect("resurrection")

	s = newStory(t) // without a removal
	o, set, dot = s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	s.remove(set)
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set, set, set))
	s.expect("lost write", "resurrection", "strict quorum")
}

func TestIncorrectRemoval(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	s.acked(o, dot)
	s.remove(set, 0, 1)
	s.w.nodes[2].durable[0] = version.Siblings{Clock: set.Clock}
	s.removeRecord(0)
	s.expect("forgetting") // n3 has heard of the key, and does not have the tombstone

	s = newStory(t)
	_, set, _ = s.put(version.Siblings{}, nil)
	s.w.nodes[0].latest[0] = set
	s.removeRecord(0)
	s.expect("forgetting") // it is a value

	s = newStory(t)
	_, set, _ = s.put(version.Siblings{}, nil)
	tombstone := s.remove(set, 0, 1, 2)
	s.w.nodes[1].latest[0] = set // only in memory
	s.w.nodes[1].up = true
	removalChecker{s.w.facts}.checkReplacedGone(s.w.nodes[0], s.k, tombstone)
	s.expect("forgetting")
	s = newStory(t)
	_, set, _ = s.put(version.Siblings{}, nil)
	tombstone = s.remove(set, 0, 1, 2)
	removalChecker{s.w.facts}.checkRemovedEntries(s.w.nodes[0], s.k, tombstone, version.Siblings{Clock: version.Clock{}})
	s.expect("forgetting") // the tombstone's own entry
}

// n1 has missed a change of a TTL, and then executes a delete that has seen this change. It keeps its own expiry version, which the
// other owners have replaced.
func TestOwnersKeepDifferentExpiries(t *testing.T) {
	s := newStory(t)
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	expire := version.Write{Tombstone: true, Kind: version.Expiry, Life: version.OwnLife + 1, Expires: 1}
	outdated, _ := version.Siblings{}.Put(version.Clock{}, actor, expire)
	changed, _ := outdated.Put(outdated.Clock, actor, expire)
	actor.Epoch.Seq++
	deleted, _ := outdated.Put(changed.Clock, actor, version.Write{Tombstone: true})
	atWriter := expiry.KeepExpiries(deleted, outdated)
	atOthers, err := version.Merge(changed, atWriter)
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		replicas    []version.Siblings
		antiEntropy time.Duration
		want        bool
	}{
		"different expiries":        {[]version.Siblings{atWriter, atOthers, atOthers}, 0, true},
		"with anti-entropy":         {[]version.Siblings{atWriter, atOthers, atOthers}, time.Minute, false},
		"equal expiries":            {[]version.Siblings{atWriter, atWriter, atWriter}, 0, false},
		"a node without the key":    {[]version.Siblings{{}, atWriter, atWriter}, 0, false},
		"a node without the delete": {[]version.Siblings{outdated, atWriter, atWriter}, 0, false},
	} {
		s.w.plan.AntiEntropy = c.antiEntropy
		for i, set := range c.replicas {
			s.w.nodes[i].latest[0] = set
		}
		if got := s.w.mayStayDifferent(s.k); got != c.want {
			t.Errorf("%s: mayStayDifferent returns %v", name, got)
		}
	}
}

// An owner loses its disk between its last answer in a round and the removal.
func TestRemovalBesideLostDisk(t *testing.T) {
	s := newStory(t)
	_, set, _ := s.put(version.Siblings{}, nil)
	s.remove(set, 0, 1, 2)
	s.w.replaceDisk(s.w.nodes[2], nil)
	s.removeRecord(0)
	s.expect()
}

func TestRemovedOwnersOfGuardedKeys(t *testing.T) {
	s := newStory(t)
	layouts := []*ring.Layout{s.layout}
	disks := []decision.Disk{{Node: "n1", Instance: 1}, {Node: "n2", Instance: 2}}
	for i, d := range disks {
		s.w.nodes[i].view = &core.View{Acceptor: d.Instance}
	}
	if s.w.lacksMajority(decision.NewGroup(layouts, disks)) {
		t.Error("two of three owners count as no majority")
	}
	if !s.w.lacksMajority(decision.NewGroup(layouts, disks[:1])) {
		t.Error("one of three owners counts as a majority")
	}
	s.w.nodes[1].view.Acceptor = 3
	if !s.w.lacksMajority(decision.NewGroup(layouts, disks)) {
		t.Error("a disk that was replaced counts for the majority")
	}
}

// TestSloppyWriteMayBeMissed checks that a strict read need not find a write with a sloppy
// quorum.
func TestSloppyWriteMayBeMissed(t *testing.T) {
	s := newStory(t)
	s.w.plan.Strict = false
	o, set, dot := s.put(version.Siblings{}, nil)
	o.strict = false
	s.acked(o, dot)
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set))
	s.expect()
}

// hintRecord returns a hint record of the key for n2.
func (s *story) hintRecord(set version.Siblings) []byte {
	s.t.Helper()
	store := coretest.NewStore()
	r := replica.New(replica.Config{Self: "n1", Start: 1, Shards: 1, MaxHintBytes: 1 << 20}, store)
	var out core.Out
	r.OpenHints(1, &out)
	if _, why := r.Hint(core.Now{}, &core.Hint{Key: kvstore.NewKey(s.k.key), Set: set, Owner: "n2"}, false, &out); why != 0 {
		s.t.Fatal(why)
	}
	return out.Writes[0].Value
}

func TestRemovedHintMustBeDurableAtItsOwner(t *testing.T) {
	for name, durable := range map[string]bool{"durable": true, "lost": false} {
		s := newStory(t)
		_, set, _ := s.put(version.Siblings{}, nil)
		n1, n2 := s.w.nodes[0], s.w.nodes[1]
		l := &loop{view: &core.View{Layouts: core.LayoutState{Live: []*ring.Layout{s.layout}, Phase: core.PhaseDone}}}
		hintChecker{s.w.facts}.hintChanged(n1, l, s.k, s.hintRecord(set))
		if durable {
			n2.hints.everDurable[0] = set.Clock
		}
		hintChecker{s.w.facts}.hintChanged(n1, l, s.k, nil)
		if durable {
			s.expect()
		} else {
			s.expect("hints")
		}
		if got := s.w.report.Stats.Hints; got.Stored != 1 || got.Removed != 1 {
			t.Errorf("%s: counted %+v", name, got)
		}
	}
}

func TestHintsCountAsDurable(t *testing.T) {
	s := newStory(t)
	_, set, dot := s.put(version.Siblings{}, nil)
	s.w.nodes[0].durable[0] = set
	s.w.nodes[1].hints.durable[0] = set
	if n := s.w.countHoldersOrLost(s.k, dot); n != 2 {
		t.Errorf("%d nodes have the version; want 2, an owner and a fallback", n)
	}
}

func TestWrongTally(t *testing.T) {
	s := newStory(t)
	_, set, _ := s.put(version.Siblings{}, nil)
	if _, err := s.w.nodes[0].disk.Append([]kvstore.Write{{Key: kvstore.NewKey(s.k.key).Hint(), Value: s.hintRecord(set)}}); err != nil {
		t.Fatal(err)
	}
	hintChecker{s.w.facts}.checkTallies()
	s.expect("hints")
}

// TestOwnersMustBeEqualByHints checks runs in which only hints repair owners.
func TestOwnersMustBeEqualByHints(t *testing.T) {
	s := newStory(t)
	s.w.plan.HintsOnly = true
	_, set, _ := s.put(version.Siblings{}, nil)
	_, newer, _ := s.put(set, nil)
	hintChecker{s.w.facts}.checkEqualByHints(s.layout, s.k, copies(newer, newer, newer))
	s.expect()
	hintChecker{s.w.facts}.checkEqualByHints(s.layout, s.k, copies(newer, set, newer))
	s.expect("convergence")
	s.w.report.Violations = nil
	hintChecker{s.w.facts}.checkEqualByHints(s.layout, s.k, copies(newer, newer))
	s.expect("convergence")
}

// TestMonotonicReads checks that a read may miss the result of an earlier blocking read only if
// it was removed meanwhile.
func TestMonotonicReads(t *testing.T) {
	for name, removed := range map[string]bool{"goes back": false, "forgotten": true} {
		s := newStory(t)
		w, h := s.w, s.w.history
		w.datacentres[0].stamp = s.view().Layouts.Stamp()
		for _, p := range w.nodes {
			p.created, p.joined, p.stamp, p.shards = true, true, w.datacentres[0].stamp, []*loop{{view: s.view()}}
		}
		get := func() *operation {
			o := w.clients[0].get(w, s.k)
			o.r, o.options.Repair = 2, clientop.RepairBlocking
			h.noteEarlierReads(o)
			return o
		}
		_, set, _ := s.put(version.Siblings{}, nil)
		tombstone := s.remove(set)
		resultChecker{h.facts}.getDone(get(), &clientop.Result{Code: contract.CodeNotFound, Set: tombstone, Context: tombstone.Clock})
		if removed {
			h.markRemoved(s.k, tombstone)
		}
		resultChecker{h.facts}.getDone(get(), &clientop.Result{Code: contract.CodeNotFound})
		if removed {
			s.expect()
		} else {
			s.expect("monotonic reads")
		}
		if n := w.report.Stats.Repairs.Checked; n != 1 {
			t.Errorf("%s: %d reads were compared with an earlier one; want 1", name, n)
		}
	}
}
