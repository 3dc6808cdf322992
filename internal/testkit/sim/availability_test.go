package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestAvailabilityIsJudgedBesideFaults lets a write fail in eu, because the test loses its messages unknown to the checker. That is a
// violation unless faults explain it.
func TestAvailabilityIsJudgedBesideFaults(t *testing.T) {
	for name, tt := range map[string]struct {
		fault  Fault
		judged bool
	}{
		"one owner is down":               {Fault{Kind: Crash, Nodes: 1 << 2}, true},
		"two owners are down":             {Fault{Kind: Crash, Nodes: 1<<2 | 1<<4}, false},
		"the other datacentre is cut off": {Fault{Kind: Cut}, true},
		"another clock is wrong":          {Fault{Kind: Skew, Nodes: 1 << 2, By: time.Hour}, true},
		"its node is cut off":             {Fault{Kind: Isolate, Nodes: 1}, false},
		"the network loses its messages":  {Fault{Kind: Loss, Share: 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPlaces(t)
			tt.fault.For, s.plan.MinW = time.Minute, 0
			s.plan.Fsync = 0 // a slow fsync would explain the failure
			s.inject(tt.fault)
			s.hold = func(*core.Envelope) time.Duration { return core.Never }
			o := s.eu.put(s.world, s.key, nil, false)
			o.via, o.final, o.timeout, o.strict, o.options.Quorum = s.nodes[0], true, time.Second, true, clientop.QuorumStrict
			s.load.startOperation(o)
			s.runUntil(s.now + o.timeout + answerGrace)
			if slices.Contains(s.report.Checkers(), "availability") != tt.judged {
				t.Errorf("the violations are %v; want one of availability: %v", s.report.Violations, tt.judged)
			}
		})
	}
}

// TestStaleReadAfterHandover lets F hand a hint over to the only owner while a read with its context begins. The owner is cut off
// from the read's node, so no node that the read reaches has the version any more.
func TestStaleReadAfterHandover(t *testing.T) {
	plan := manualPlan(1, 3)
	plan.N, plan.R, plan.W = 1, 1, 1
	s := newFillStage(t, plan)
	owner, fallback, reader := s.list[0], s.list[1], s.list[2]
	s.isolate(true, owner)
	s.mustDo(Request{Node: fallback, Op: clientop.OpPut, Key: "k", Value: "x"})
	s.cut(fallback, []int{owner}, false)
	s.run(time.Minute)
	s.w.plan.Faults = []Fault{{Kind: Misjudge, Nodes: 1 << owner}} // so the checker knows that the owner does not work
	s.w.activeFaults = []int{0}
	s.noRepairs = false
	s.also = func(e *core.Envelope) time.Duration { // the read begins before F gets the acknowledgement, and reaches F after it
		if _, isRead := e.Msg.(*core.Read); isRead {
			return 150 * time.Millisecond
		}
		if e.Reply && e.Req.Machine() == core.MachineHandoff {
			return 50 * time.Millisecond
		}
		return 0
	}
	for s.values(owner) == 0 {
		s.run(time.Millisecond)
	}
	s.w.manual = false // so that availability is judged
	code := s.do(Request{Node: reader, Op: clientop.OpGet, Key: "k", Seen: true})
	if n := s.w.report.Stats.Excuses[sessionStale]; code != contract.CodeStale || n == 0 || len(s.Violations()) > 0 {
		t.Errorf("the read ends with %v, the excuse was needed %d times, and the violations are %v", code, n, s.Violations())
	}
}

// TestStaleReadDuringRemoval removes the dead owner of a key shortly before the deadline of a read that searches for its value.
func TestStaleReadDuringRemoval(t *testing.T) {
	plan := manualPlan(1, 4)
	plan.N, plan.R, plan.W = 2, 1, 1
	plan.LayoutDelay = 10 * time.Second // a new layout would begin the search again
	s := newFillStage(t, plan)
	s.isolate(true, s.a)
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x"})
	s.must(s.Kill(s.a))
	s.run(time.Minute)
	s.After(defaultRequest*9/10, func() {
		s.w.crew.askWithoutWaiting(s.w.nodes[s.b], &clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{nodeID(s.a)}, Force: true})
	})
	s.w.manual = false // so that availability is judged
	code := s.do(Request{Node: s.b, Op: clientop.OpGet, Key: "k", Seen: true})
	if n := s.w.report.Stats.Excuses[sessionStale]; code != contract.CodeStale || n == 0 || len(s.Violations()) > 0 {
		t.Errorf("the read ends with %v, the excuse was needed %d times, and the violations are %v", code, n, s.Violations())
	}
}

// TestSearchMayTimeOut gives the checker a timeout of a read whose client's version is only on a node that does not work.
func TestSearchMayTimeOut(t *testing.T) {
	plan := manualPlan(1, 3)
	plan.N, plan.R, plan.W = 2, 1, 1
	s := newFillStage(t, plan)
	s.isolate(true, s.a)
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x"})
	s.w.plan.Faults = []Fault{{Kind: Misjudge, Nodes: 1 << s.a}} // so the checker knows that A does not work
	s.w.activeFaults = []int{0}
	s.w.manual = false // so that availability is judged
	o := &operation{client: s.w.clients[1], key: s.w.history.byKey["k"], op: clientop.OpGet, r: 1, timeout: defaultRequest}
	o.seen = o.client.contexts[o.key.index]
	reader := s.w.nodes[s.b]
	a := s.w.load.newAttempt(o, reader, s.w.now)
	a.view, a.seenAt = reader.view, s.w.holdersOfSeen(o)
	s.run(defaultRequest)
	availabilityChecker{s.w.facts}.checkAvailable(reader, a, &clientop.Result{Code: contract.CodeTimeout})
	if n := s.w.report.Stats.Excuses[sessionStale]; n == 0 || len(s.Violations()) > 0 {
		t.Errorf("the excuse was needed %d times, and the violations are %v", n, s.Violations())
	}
}

// TestFullNodeWorksAfterItsLastRefusal checks that a node does not count as working while a distant peer still takes it for full.
func TestFullNodeWorksAfterItsLastRefusal(t *testing.T) {
	s := newStory(t)
	s.w.plan.Link.Latency = 100 * time.Millisecond
	s.w.plan.Faults, s.w.activeFaults = []Fault{{Kind: Full, Nodes: 1}}, []int{0}
	s.w.trouble.note(s.w.nodes[0])
	if until := s.w.trouble.node[0]; until < s.w.now+catchUpTime+s.w.plan.Link.Latency {
		t.Errorf("the node works after %v", until-s.w.now)
	}
}

// TestWriteNeedsTimeToSearch gives the checker a write that returns the previous value, with a timeout of two trips across the link.
// That is too little if its client knows a version that no owner has.
func TestWriteNeedsTimeToSearch(t *testing.T) {
	s := newPlaces(t)
	o := s.eu.overwrite(s.world, s.key, true)
	o.timeout, o.options.Previous = 4*s.plan.Link.Latency, true
	c, p := availabilityChecker{s.facts}, s.nodes[0]
	a := s.load.newAttempt(o, p, s.now)
	a.view = p.view
	if !c.mustSucceed(a, c.reachOf(p, a)) {
		t.Error("a write that need not search may fail")
	}
	a.known = version.DotClock(version.Dot{Actor: version.Actor{Node: "gone", Epoch: version.Epoch{Start: 1, Seq: 1}}, Counter: 1})
	if c.mustSucceed(a, c.reachOf(p, a)) {
		t.Error("a write must succeed, although it has no time to search")
	}
}

// TestForwardedWriteNeedsNewerLayout checks that a new owner counts for a write if only the node that executes it knows that owner.
func TestForwardedWriteNeedsNewerLayout(t *testing.T) {
	s := newGrowingStage(t)
	s.mustDo(Request{Node: s.b, Op: clientop.OpPut, Key: "k", Value: "x"})
	p := s.w.nodes[s.c]
	before := p.view
	s.must(s.Kill(s.b)) // so that the change does not end
	s.startD()
	p.view = before
	o := s.w.clients[0].overwrite(s.w, s.w.history.byKey["k"], false)
	c, a := availabilityChecker{s.w.facts}, s.w.load.newAttempt(o, p, s.w.now)
	old := c.reachOf(p, a).owners
	o.write.forwardedTo = 1 << s.a
	if all := c.reachOf(p, a).owners; all == old || all&old != old {
		t.Errorf("the owners are %04b, and %04b without the forward", all, old)
	}
}
