package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// diskScenario is a run of three nodes, of which one loses its disk.
type diskScenario struct {
	name    string
	bug     bug.Bug // turns the rule off; None: there is no rule
	checker string  // finds the bug
	faults  []Fault
	want    func(s *LostDiskStats) bool // checks that the scenario has happened
}

const firstNode, thirdNode = 1 << 0, 1 << 2

func diskScenarios() []diskScenario {
	return []diskScenario{
		{ // A restored disk lacks recent mints, and the node mints again before it learns of
			// them.
			name: "restored-disk-mints", bug: "continue-epoch", checker: "equal dots",
			faults: []Fault{
				{At: 4 * time.Minute, For: time.Second, Kind: Restore, Nodes: thirdNode, By: 20 * time.Second},
				{At: 4*time.Minute + time.Second, For: 20 * time.Second, Kind: Isolate, Nodes: thirdNode},
				{At: 8 * time.Minute, For: time.Second, Kind: Restore, Nodes: thirdNode, By: time.Minute},
			},
			want: func(s *LostDiskStats) bool { return s.YoungCopies == 2 && s.SetAside == 0 && s.Versions > 0 },
		},
		{ // The restored disk has keys that were removed meanwhile.
			name: "removal-then-restore", bug: "serve-old-disk", checker: "old disk",
			faults: []Fault{{At: 11 * time.Minute, For: time.Second, Kind: Restore, Nodes: thirdNode, By: id.MaxDiskAge + time.Minute}},
			want:   func(s *LostDiskStats) bool { return s.OldCopies == 1 && s.SetAside == 1 },
		},
		{ // As before, and for a minute only clients reach the node.
			name: "set-aside-too-much", bug: "serve-before-confirmation", checker: "old disk",
			faults: []Fault{
				{At: 11 * time.Minute, For: 5 * time.Second, Kind: Restore, Nodes: thirdNode, By: id.MaxDiskAge + time.Minute},
				{At: 11*time.Minute + time.Second, For: time.Minute, Kind: Isolate, Nodes: thirdNode},
			},
			want: func(s *LostDiskStats) bool { return s.OldCopies == 1 && s.SetAside == 1 },
		},
		{ // The machine's clock was restored with the old disk.
			name: "old-disk-and-clock", bug: "trust-clock", checker: "old disk",
			faults: oldClock(Fault{At: 11 * time.Minute, For: time.Second, Kind: Restore, Nodes: thirdNode, By: 8 * time.Minute}),
			want:   func(s *LostDiskStats) bool { return s.OldCopies == 1 && s.SetAside == 1 },
		},
		{ // As before, and for a minute the node reaches no peer, while clients write to it.
			name: "late-proof", bug: "drop-new-writes", checker: "set aside",
			faults: oldClock(
				Fault{At: 11 * time.Minute, For: time.Second, Kind: Restore, Nodes: thirdNode, By: 8 * time.Minute},
				Fault{At: 11*time.Minute + 500*time.Millisecond, For: time.Minute, Kind: Isolate, Nodes: thirdNode},
			),
			want: func(s *LostDiskStats) bool { return s.OldCopies == 1 && s.SetAside == 1 && s.KeysKept > 0 },
		},
		{ // The first node has no seeds. The members call it.
			name: "first-node-wiped", bug: "form-at-once", checker: "second cluster",
			faults: []Fault{{At: 8 * time.Minute, For: time.Second, Kind: Wipe, Nodes: firstNode}},
			want:   func(s *LostDiskStats) bool { return s.WithoutSeeds == 1 && s.SecondClusters == 0 },
		},
		{ // As before, but their calls arrive only after a minute.
			name: "first-node-called-late",
			faults: []Fault{
				{At: 8 * time.Minute, For: time.Second, Kind: Wipe, Nodes: firstNode},
				{At: 8*time.Minute + 500*time.Millisecond, For: time.Minute, Kind: Isolate, Nodes: firstNode},
			},
			want: func(s *LostDiskStats) bool { return s.WithoutSeeds == 1 && s.SecondClusters == 1 },
		},
		{ // The disk is empty, and the other nodes restore everything.
			name:   "wiped-disk",
			faults: []Fault{{At: 8 * time.Minute, For: time.Second, Kind: Wipe, Nodes: thirdNode}},
			want:   func(s *LostDiskStats) bool { return s.Wiped == 1 && s.Versions > 0 },
		},
	}
}

// oldClock adds the fault of a clock that was restored with the disk of the first fault.
func oldClock(faults ...Fault) []Fault {
	return append(faults, faults[0].clock(2*time.Minute))
}

// run runs the scenario for a quarter of an hour. The clients always work, with W=1, so some
// acknowledged writes are on one node only.
func (s diskScenario) run() *Report {
	p := NewPlan(1, 15*time.Minute)
	p.Initial, p.Nodes, p.N, p.R, p.W = 3, 3, 3, 1, 1
	p.Strict, p.HintsOnly, p.VaryQuorums, p.NoWarmup, p.Warmup = false, false, false, false, time.Minute
	p.AntiEntropy, p.Noise, p.PrefetchTime = 30*time.Second, Fault{}, 0
	p.HintBytes, p.Gossip = unlimitedHints, time.Second
	p.Keys, p.TypedShare, p.TypedKeys, p.MixedShare, p.MixedKeys = min(p.Keys, 10), 0, 0, 0, 0 // counters that are in use all the time take long to check
	p.Bursts = []Burst{{For: p.Length}}
	p.Faults = s.faults
	return Run(p, nil)
}

// TestDiskScenarios checks that nodes which lose their disks lose no data that others have.
func TestDiskScenarios(t *testing.T) {
	long.Only(t)
	for _, s := range diskScenarios() {
		t.Run(s.name, func(t *testing.T) {
			r := s.run()
			for _, v := range r.Violations {
				t.Error(v)
			}
			if !s.want(&r.Stats.LostDisks) {
				t.Errorf("the scenario has not happened: %v", &r.Stats.LostDisks)
			}
		})
	}
}

// The checkers would take a request to a second cluster for one to the first.
func TestGuardedClientsDoNotUseASecondCluster(t *testing.T) {
	r := newGuardedCluster(t, manualPlan(1, 3))
	w, first := r.w, r.w.nodes[0]
	faults := &places{world: w}
	faults.inject(Fault{Kind: Wipe, For: time.Second, Nodes: firstNode})
	faults.inject(Fault{Kind: Isolate, For: time.Minute, Nodes: firstNode})
	w.runUntil(w.now + 30*time.Second)
	if s := w.report.Stats.LostDisks; s.SecondClusters != 1 {
		t.Fatalf("the scenario has not happened: %v", &s)
	}
	var code contract.Code
	read := &clientop.Request{Op: clientop.OpGuardedGet, Key: kvstore.NewKey("k"), Guarded: &clientop.Guarded{Database: 1}}
	r.send(first, read, defaultRequest, func(result clientop.Result) { code = result.Code })
	if w.runUntil(w.now + defaultRequest); code != contract.CodeNotReady {
		t.Errorf("the read ends with %v", code)
	}
}

// TestLostWritesAreExact checks that only writes whose disks were all lost may be missing.
func TestLostWritesAreExact(t *testing.T) {
	for _, c := range []struct {
		name     string
		loses    []int // indexes of the nodes that lose their disks, of three
		holders  []int
		required int
		want     []string // checkers that report a violation
	}{
		{"one of two holders", []int{0}, []int{0, 1}, 1, []string{"lost write"}},
		{"the only holder", []int{0}, []int{0}, 1, nil},
		{"another node", []int{1}, []int{0}, 1, []string{"lost write"}},
		{"all holders, although only one node may lose its disk", []int{0, 1}, []int{0, 1}, 2, []string{"lost write"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStory(t)
			s.w.plan.R = 1 // quorums do not overlap
			o, set, dot := s.put(version.Siblings{}, nil)
			o.write.required = c.required
			o.strict = false
			s.acked(o, dot)
			for _, i := range c.holders {
				s.w.nodes[i].durable[s.k.index] = set
			}
			for _, i := range c.loses {
				s.w.replaceDisk(s.w.nodes[i], nil)
			}
			replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, nil)
			s.expect(c.want...)
		})
	}
}

// TestStrictReadAfterLostDisk checks that an empty disk excuses no strict read, and an old copy none after all
// owners have the write again.
func TestStrictReadAfterLostDisk(t *testing.T) {
	s := newStory(t)
	o, set, dot := s.put(version.Siblings{}, nil)
	o.strict = true
	s.acked(o, dot)
	first, second := s.w.nodes[0], s.w.nodes[1]
	first.durable[s.k.index], second.durable[s.k.index] = set, set
	s.w.datacentres[0].layouts = append(s.w.datacentres[0].layouts, s.layout)
	expect := func(when string, want int) {
		t.Helper()
		s.allowExcuses()
		if got := s.w.due(s.w.history.mustBeRead(s.k, 0, 2)).Count(); got != want {
			t.Errorf("%s, a read must find %d writes; want %d", when, got, want)
		}
	}
	expect("with both disks", 1)
	s.w.replaceDisk(first, nil)
	expect("with an empty disk", 1)
	first.durable[s.k.index] = set
	s.w.replaceDisk(first, table{{key: kvstore.ControlKey("identity")}})
	expect("with an old copy", 0)
	first.durable[s.k.index] = set
	expect("while the third owner has nothing", 0)
	s.w.nodes[2].durable[s.k.index] = set
	expect("when all owners have it", 1)
}

// ackStrictWrite acknowledges a strict write that the first two nodes have stored.
func (s *story) ackStrictWrite() {
	o, set, dot := s.put(version.Siblings{}, nil)
	o.strict = true
	s.acked(o, dot)
	s.w.nodes[0].durable[s.k.index], s.w.nodes[1].durable[s.k.index] = set, set
	s.w.datacentres[0].layouts = append(s.w.datacentres[0].layouts, s.layout)
}

// A node gets an empty disk, and then a copy of the disk that it had before.
func TestOldCopyAfterEmptyDisk(t *testing.T) {
	s := newStory(t)
	s.ackStrictWrite()
	first, stamp := s.w.nodes[0], core.Stamp{Layout: s.layout.Name(), Phase: core.PhaseDone}
	first.stamp = stamp
	s.w.replaceDisk(first, nil)
	s.w.replaceDisk(first, table{{key: kvstore.ControlKey("identity")}})
	s.allowExcuses()
	if must := s.w.due(s.w.history.mustBeRead(s.k, 0, 2)); !must.IsEmpty() {
		t.Errorf("a read must find %v, although the copy lacks it", must)
	}
	if first.lostDisk.newestStamp != stamp {
		t.Errorf("the node has left the layout %v; want %v", first.lostDisk.newestStamp, stamp)
	}
}

func TestOldCopyWhileAReadRuns(t *testing.T) {
	s := newStory(t)
	s.ackStrictWrite()
	get := s.w.clients[0].get(s.w, s.k)
	get.mustSee = s.w.history.mustBeRead(s.k, 0, 2)
	s.w.replaceDisk(s.w.nodes[0], table{{key: kvstore.ControlKey("identity")}})
	s.allowExcuses()
	if must := s.w.due(s.w.stillOwed(get, &clientop.Result{Code: contract.CodeNotFound}, get.mustSee)); !must.IsEmpty() {
		t.Errorf("the read must find %v, although the copy lacks it", must)
	}
}

func TestOldCopyKnowsNoOtherDatacentre(t *testing.T) {
	for _, onOldCopy := range []bool{false, true} {
		s := newStory(t)
		p := s.w.nodes[0]
		s.w.apart, p.view, p.lostDisk.onOldCopy = true, new(core.View), onOldCopy
		if got := s.w.usesLayoutOfCopy(p, s.k); got != onOldCopy {
			t.Errorf("the node is on an old copy: %v, and uses its layout: %v", onOldCopy, got)
		}
	}
}
