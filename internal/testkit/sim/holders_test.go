package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// In these scenarios A and B own the key k, and H is its only fallback under a limit of one. F is one of the four other nodes.
func holderScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "store-anywhere", Bug: "store-anywhere", Run: storeAnywhere},
		{Name: "former-holder-dies", Bug: "release-at-once", Run: formerHolderDies},
		{Name: "released-then-restored", Bug: "release-early", Run: releasedThenRestored},
		{Name: "carry-former-holder", Bug: "carry-former-holder", Run: func(t *testing.T) string { t.Helper(); return carryFormerHolder(t, 1) }},
		{Name: "carry-holder-again", Bug: "carry-former-holder", Run: func(t *testing.T) string { t.Helper(); return carryFormerHolder(t, ring.AllFallbacks) }},
		{Name: "holders-cut-off", Bug: "releases-in-minority", Run: holdersCutOff},
	}
}

func TestHolderScenarios(t *testing.T) {
	long.Only(t)
	coretest.RunScenarios(t, holderScenarios())
}

// removalTime is enough for a round that is under way, and another one.
const removalTime = 2*id.MinTombstoneTTL + 2*time.Minute

type holderStage struct {
	stage
	a, b, h, f int
	others     []int // that are no holders, with F
	partition  ring.Partition
}

func newHolderStage(t *testing.T) *holderStage {
	t.Helper()
	plan := manualPlan(1, MaxNodes)
	plan.N, plan.Gossip, plan.Breaker = 2, 3*time.Second, breaker.Config{}
	s := &holderStage{stage: stage{formCluster(plan, nil), t}}
	limited, err := s.Layout().WithFallbackLimit(1)
	if err != nil {
		t.Fatal(err)
	}
	s.partition = limited.Partition([]byte("k"))
	list := limited.AppendPreference(nil, s.partition, -1)
	s.a, s.b, s.h = peerIndex(list[0]), peerIndex(list[1]), peerIndex(list[2])
	for n := range MaxNodes {
		if !slices.Contains(list, nodeID(n)) {
			s.others = append(s.others, n)
		}
	}
	s.f = s.others[0]
	return s
}

// setLimit sets the limit of fallbacks, and runs until a node has a layout with it, and for another minute.
func (s stage) setLimit(limit, node int) {
	s.t.Helper()
	s.w.crew.addOperator(&operator{kind: Limit, fallbacks: limit})
	s.await("the new limit", func() bool { return s.w.nodes[node].view.Layouts.Newest().FallbackLimit() == limit })
	s.run(time.Minute)
}

func (s *holderStage) isolateF(cut bool) {
	s.cut(s.f, append([]int{s.a, s.b, s.h}, s.others[1:]...), cut)
}

// writeAtF writes x with W=1, when F has noticed whom it cannot reach.
func (s *holderStage) writeAtF() contract.Code {
	s.run(time.Minute)
	return s.do(Request{Node: s.f, Op: clientop.OpPut, Key: "k", Value: "x", Quorum: 1})
}

func (s *holderStage) expectOK(what string, code contract.Code) {
	s.t.Helper()
	if code != contract.CodeOK {
		s.t.Fatalf("%s ends with %v", what, code)
	}
}

// deleteAtA deletes x with the context of its write.
func (s *holderStage) deleteAtA() {
	s.t.Helper()
	s.expectOK("the delete", s.do(Request{Node: s.a, Op: clientop.OpDelete, Key: "k"}))
}

// leaveHintAtF gives F a hint with x, which it cannot deliver. Then F loses its role.
func (s *holderStage) leaveHintAtF() {
	s.t.Helper()
	s.w.hold = func(e *core.Envelope) time.Duration {
		if e.From == nodeID(s.f) && !core.KeyOf(e.Msg).IsZero() {
			return core.Never
		}
		return 0
	}
	s.isolateF(true)
	s.expectOK("the put", s.writeAtF())
	s.isolateF(false)
	s.setLimit(1, s.f)
}

// releases returns the size of the record in which A notes who is released.
func (s *holderStage) releases() int {
	record, _ := s.w.nodes[s.a].disk.Get(kvstore.ReleaseKey(s.partition))
	return len(record)
}

func (s *holderStage) expectRemoved() {
	s.t.Helper()
	s.run(removalTime)
	if !s.w.history.byKey["k"].tombstoneRemoved {
		s.t.Fatal("the tombstone is not removed, although all holders run")
	}
}

// end ends all faults, and returns what the checkers have found.
func (s *holderStage) end() string {
	s.w.hold = nil
	s.isolateF(false)
	s.run(time.Minute)
	return s.violations()
}

// storeAnywhere: F is no holder. It must forward a write to H if the owners are down, and refuse it if it is alone.
func storeAnywhere(t *testing.T) string {
	t.Helper()
	s := newHolderStage(t)
	s.setLimit(1, s.f)
	s.must(s.Kill(s.a))
	s.must(s.Kill(s.b))
	s.expectOK("the put through H", s.writeAtF())
	s.isolateF(true)
	if s.writeAtF() == contract.CodeOK {
		return fmt.Sprint("F takes a write alone: ", s.Violations())
	}
	return s.end()
}

// formerHolderDies: F has x, loses its role in a new layout, and dies. Rounds must wait for it.
func formerHolderDies(t *testing.T) string {
	t.Helper()
	s := newHolderStage(t)
	s.leaveHintAtF()
	s.run(removalTime)
	s.must(s.Kill(s.f))
	s.deleteAtA()
	s.run(removalTime)
	return s.end()
}

// releasedThenRestored: F's disk is copied just before it delivers x. F dies as soon as it is released, and returns with
// the copy when x is deleted and its tombstone removed. Its clock is that of the copy, so only its peers can show that the disk is old.
func releasedThenRestored(t *testing.T) string {
	t.Helper()
	s := newHolderStage(t)
	s.leaveHintAtF()
	s.await("the release of the others", func() bool { return s.releases() > 0 })
	s.run(time.Minute)
	before, copied := s.releases(), s.Now()
	s.must(s.Snapshot(s.f))
	s.w.hold = nil
	s.run(30 * time.Second)
	s.must(s.Kill(s.a)) // so that the next round begins at once
	s.must(s.Start(s.a))
	s.await("the release of F", func() bool { return s.releases() > before })
	s.must(s.Kill(s.f))
	s.run(time.Second)
	s.must(s.Kill(s.a)) // the release must survive
	s.must(s.Start(s.a))
	s.run(time.Minute)
	s.deleteAtA()
	s.expectRemoved()
	s.restoreF(copied)
	return s.end()
}

// restoreF starts F from its snapshot, with the clock of that time.
func (s *holderStage) restoreF(copied time.Duration) {
	s.t.Helper()
	s.must(s.Revert(s.f))
	s.SetClock(s.f, copied-s.Now())
	s.must(s.Start(s.f))
}

// carryFormerHolder: F is released, starts alone from an earlier snapshot, and takes a write. The owners delete it and remove its
// tombstone. When F returns, the cluster has the given limit. At first F gets only requests, which expose its disk but lack the
// decisions.
func carryFormerHolder(t *testing.T, lastLimit int) string {
	t.Helper()
	s := newHolderStage(t)
	s.run(2 * time.Minute)
	copied := s.Now()
	s.must(s.Snapshot(s.f))
	s.setLimit(1, s.f)
	s.run(removalTime)
	s.must(s.Kill(s.f))
	s.isolateF(true)
	s.restoreF(copied)
	s.expectOK("the put", s.writeAtF())
	s.deleteAtA()
	s.expectRemoved()
	s.setLimit(lastLimit, s.a)
	s.w.hold = func(e *core.Envelope) time.Duration {
		if e.From == nodeID(s.f) {
			return core.Never
		}
		return 0
	}
	s.isolateF(false)
	s.run(time.Minute)
	return s.end()
}

// holdersCutOff: all holders are cut off from the majority, whose next layout makes F a fallback again. F gets x, which a client
// deletes at the holders. They must not rely on F's release.
func holdersCutOff(t *testing.T) string {
	t.Helper()
	s := newHolderStage(t)
	s.setLimit(1, s.f)
	s.run(removalTime)
	for _, n := range s.others {
		s.cut(n, []int{s.a, s.b, s.h}, true)
	}
	s.setLimit(ring.AllFallbacks, s.f)
	s.expectOK("the put", s.writeAtF())
	s.deleteAtA()
	s.run(removalTime)
	return s.end()
}
