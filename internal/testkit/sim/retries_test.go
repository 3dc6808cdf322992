package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func retryScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "forwarded-then-deleted", Bug: "forwards-share-number", Run: forwardedThenDeleted},
		{Name: "failed-then-deleted", Bug: "forget-failed-writes", Run: failedThenDeleted},
		{Name: "missed-then-deleted", Bug: "forget-acknowledged-writes", Run: missedThenDeleted},
		{Name: "superseded-success", Bug: "accept-superseded", Run: supersededSuccess},
		{Name: "next-attempt-next-owner", Bug: "retry-same-owner", Run: nextAttemptNextOwner},
	}
}

func TestRetryScenarios(t *testing.T) { coretest.RunScenarios(t, retryScenarios()) }

// retryStage is a cluster of five nodes whose clients number their attempts.
type retryStage struct {
	stage
	owners, others []int // of the key k
}

// newRetryStage returns a stage on which the first other node knows the clocks of all owners, so that it forwards writes at once.
func newRetryStage(t *testing.T, n numbering) retryStage {
	t.Helper()
	s := retryStage{stage: stage{NewCluster(1, 5, nil), t}}
	var list []int
	for _, node := range s.Layout().AppendPreference(nil, s.Layout().Partition([]byte("k")), -1) {
		list = append(list, peerIndex(node))
	}
	s.owners, s.others = list[:Replicas], list[Replicas:]
	for i := range s.owners {
		s.cut(s.others[0], s.owners, true)
		s.SetCut(s.others[0], s.owners[i], false)
		s.mustSucceed(Request{Node: s.others[0], Op: clientop.OpDelete, Key: "k", Client: 7})
	}
	s.cut(s.others[0], s.owners, false)
	s.run(2 * time.Second) // the clocks are forgotten after 10 s
	s.w.load.scenarioNumbering, s.w.plan.RetryShare = n, 1
	return s
}

func (s retryStage) mustSucceed(r Request) {
	s.t.Helper()
	if code := s.do(r); code != contract.CodeOK {
		s.t.Fatalf("the %v ends with %v", r.Op, code)
	}
}

// mute lets a node get messages, and loses all that it sends.
func (s retryStage) mute(node int) {
	for other := range s.w.nodes {
		s.w.net.cut[node][other] = other != node
	}
}

func (s retryStage) heal() {
	for node := range s.w.nodes {
		s.cut(node, append(s.owners[:Replicas:Replicas], s.others...), false)
	}
	s.run(10 * time.Second)
}

// outcome heals the network, and says what is wrong unless the key stays deleted.
func (s retryStage) outcome() string {
	s.heal()
	if code := s.do(Request{Node: s.owners[1], Op: clientop.OpGet, Key: "k", Quorum: Replicas, Strict: true}); code != contract.CodeNotFound {
		return fmt.Sprintf("a get of the deleted key ends with %v", code)
	}
	return s.violations()
}

// forwardedThenDeleted: an owner executes a forwarded put, but nothing leaves it. The next owner executes the put again. Another
// client deletes the key.
func forwardedThenDeleted(t *testing.T) string {
	t.Helper()
	twice := uint64(0)
	for i := range Replicas { // any of them may be asked first
		s := newRetryStage(t, numberedByNode)
		s.mute(s.owners[i])
		s.mustSucceed(Request{Node: s.others[0], Op: clientop.OpPut, Key: "k", Value: "x", Blind: true})
		s.cut(s.owners[i], append(s.owners[:Replicas:Replicas], s.others...), true)
		s.mustSucceed(Request{Node: s.owners[(i+1)%Replicas], Op: clientop.OpDelete, Key: "k", Client: 1})
		if bad := s.outcome(); bad != "" {
			return bad
		}
		twice += s.w.report.Stats.Attempts.Cancelled
	}
	if twice == 0 {
		t.Fatal("no put was executed twice")
	}
	return ""
}

// failedThenDeleted: an isolated owner stores a put, which fails. The client deletes the key at another owner.
func failedThenDeleted(t *testing.T) string {
	t.Helper()
	s := newRetryStage(t, numberedByClient)
	s.cut(s.owners[0], append(s.owners[1:Replicas:Replicas], s.others...), true)
	if s.do(Request{Node: s.owners[0], Op: clientop.OpPut, Key: "k", Value: "x", Blind: true}) == contract.CodeOK {
		t.Fatal("an isolated node has acknowledged a put")
	}
	s.mustSucceed(Request{Node: s.owners[1], Op: clientop.OpDelete, Key: "k", Overwrite: true})
	return s.outcome()
}

// missedThenDeleted: an owner and a fallback acknowledge a put. The client deletes the key on the other side of the partition.
func missedThenDeleted(t *testing.T) string {
	t.Helper()
	s := newRetryStage(t, numberedByClient)
	for _, near := range []int{s.owners[0], s.others[0]} {
		s.cut(near, []int{s.owners[1], s.owners[2], s.others[1]}, true)
	}
	s.mustSucceed(Request{Node: s.owners[0], Op: clientop.OpPut, Key: "k", Value: "x", Blind: true})
	s.mustSucceed(Request{Node: s.owners[1], Op: clientop.OpDelete, Key: "k", Overwrite: true})
	return s.outcome()
}

// supersededSuccess: the first owner answers a forwarded put late. The second one has executed the put meanwhile, and cannot answer.
func supersededSuccess(t *testing.T) string {
	t.Helper()
	for muted := range Replicas { // any of them may be asked second
		for _, delay := range []time.Duration{defaultPeer, 3 * defaultPeer / 2, 2 * defaultPeer} {
			s := newRetryStage(t, numberedByNode)
			s.cut(s.owners[muted], append(s.owners[:Replicas:Replicas], s.others[1]), true)
			s.mute(s.owners[muted])
			for node := range s.w.nodes {
				if node != s.owners[muted] {
					s.SetSlowDisk(node, delay)
				}
			}
			s.do(Request{Node: s.others[0], Op: clientop.OpPut, Key: "k", Value: "x", Blind: true})
			if len(s.Violations()) > 0 {
				return fmt.Sprint(s.Violations())
			}
		}
	}
	return ""
}

// nextAttemptNextOwner: a client sends all its attempts to a node whose first two owners have just stopped answering.
func nextAttemptNextOwner(t *testing.T) string {
	t.Helper()
	s := newRetryStage(t, numberedByClient)
	s.w.net.cut[s.owners[0]][s.others[0]] = true
	s.w.net.cut[s.owners[1]][s.others[0]] = true
	if code := s.do(Request{Node: s.others[0], Op: clientop.OpPut, Key: "k", Value: "x", Overwrite: true}); code != contract.CodeOK {
		return fmt.Sprintf("the put ends with %v", code)
	}
	return s.violations()
}

// The first attempt at a put has no answer from the only owner, so the next one goes to the fallbacks. They find a value
// that is too large for their hints, and the owner has to take the write.
func TestAttemptReturnsToOwnerIfHintsDoNotFit(t *testing.T) {
	plan := manualPlan(1, 3)
	plan.N, plan.R, plan.W, plan.HintBytes = 1, 1, 1, 4<<10
	s := newFillStage(t, plan)
	s.w.load.scenarioNumbering, s.w.plan.RetryShare = numberedByClient, 1
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: strings.Repeat("v", 8<<10), Blind: true})
	for _, via := range []int{s.b, s.c} {
		lost := false
		s.also = func(e *core.Envelope) time.Duration {
			if m, ok := e.Msg.(*core.Forwarded); ok && !lost && m.Result.Outcome == clientop.Written {
				lost = true
				return core.Never
			}
			return 0
		}
		if code := s.do(Request{Node: via, Op: clientop.OpPut, Key: "k", Value: "x", Blind: true}); code != contract.CodeOK || !lost {
			t.Errorf("the put through node %d ends with %v; an answer was lost: %v", via, code, lost)
		}
	}
}

// An overwrite needs three round trips, which take longer than the timeout of a peer. The forwarding node has not measured them yet.
func TestFirstForwardOnSlowLinks(t *testing.T) {
	plan := manualPlan(1, 5)
	plan.Latency = time.Millisecond
	s := newFillStage(t, plan)
	s.w.load.scenarioNumbering = numberedByClient
	s.also = func(*core.Envelope) time.Duration { return defaultPeer / 4 }
	if code := s.do(Request{Node: s.f, Op: clientop.OpPut, Key: "k", Value: "x", Overwrite: true}); code != contract.CodeOK || len(s.w.load.attempts) != 1 {
		t.Errorf("the put ends with %v after %d attempts", code, len(s.w.load.attempts))
	}
}

// A key that is written all the time loses its cuts too.
func TestCutsAreRemovedFromHotKey(t *testing.T) {
	s := newRetryStage(t, numberedByNode)
	a, b := s.owners[0], s.owners[1]
	cuts := func() int { return len(s.w.nodes[b].latest[0].Clock.Cuts()) }
	s.cut(a, append(s.owners[1:Replicas:Replicas], s.others...), true)
	for range id.ShortenCuts + 1 {
		s.do(Request{Node: a, Op: clientop.OpPut, Key: "k", Value: "x", Blind: true})
	}
	s.mustSucceed(Request{Node: b, Op: clientop.OpPut, Key: "k", Value: "y", Overwrite: true})
	if cuts() != id.ShortenCuts+1 {
		t.Fatalf("the key has %d cuts after %d failed puts", cuts(), id.ShortenCuts+1)
	}
	s.heal()
	for end := s.Now() + 10*time.Minute; s.Now() < end; s.run(10 * time.Second) {
		s.mustSucceed(Request{Node: b, Op: clientop.OpPut, Key: "k", Value: "z", Overwrite: true, Client: 1})
	}
	if cuts() != 0 {
		t.Errorf("the key still has %d cuts", cuts())
	}
	if bad := s.violations(); bad != "" {
		t.Error(bad)
	}
}
