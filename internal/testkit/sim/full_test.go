package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// In these scenarios A, B and C own the key k.
func fullScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "deleted-twice-when-full", Bug: "refuse-newer-tombstone", Run: deletedTwiceWhenFull},
		{Name: "delete-of-missed-value", Bug: "refuse-newer-tombstone", Run: deleteOfMissedValue},
		{Name: "refill-when-full", Bug: "refill-without-reserve", Run: refillWhenFull},
		{Name: "write-during-full-refill", Bug: "write-during-full-refill", Run: writeDuringFullRefill},
	}
}

func TestFullScenarios(t *testing.T) { coretest.RunScenarios(t, fullScenarios()) }

// measure tells some nodes how many bytes of their disks are free, and runs until the other nodes know their state.
func (s *fillStage) measure(left uint64, nodes ...int) {
	for _, node := range nodes {
		s.w.input(s.w.nodes[node], controlLoop, kvstore.SpaceReport{Left: left, Total: diskBytes})
	}
	s.run(3 * time.Second)
}

// fullDisk is the free space of a node that has just become full.
const fullDisk = diskBytes / 20

// deletedTwiceWhenFull: all owners are full. A delete fails at A, which is cut off, and succeeds at B. Then the owners must agree on
// the tombstones, and remove them.
func deletedTwiceWhenFull(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.noRepairs = false
	s.put(s.a, true)
	s.measure(fullDisk, s.list...)
	s.cut(s.a, []int{s.b, s.c}, true)
	s.do(Request{Node: s.a, Op: clientop.OpDelete, Key: "k"})
	if code := s.do(Request{Node: s.b, Op: clientop.OpDelete, Key: "k"}); code != contract.CodeOK {
		t.Fatalf("the second delete ends with %v", code)
	}
	s.cut(s.a, []int{s.b, s.c}, false)
	s.run(2 * s.w.plan.removalTime())
	for _, p := range s.w.nodes {
		if _, found := p.disk.data.find(s.key().Data()); found {
			return fmt.Sprintf("%v still has a tombstone", p.id)
		}
	}
	return s.end()
}

// deleteOfMissedValue: C has missed x, because it is full. While B is down, a delete needs the vote of C.
func deleteOfMissedValue(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.measure(fullDisk, s.c)
	s.put(s.a, true)
	s.cutPower(s.w.nodes[s.b])
	if code := s.do(Request{Node: s.a, Op: clientop.OpDelete, Key: "k"}); code != contract.CodeOK {
		return fmt.Sprintf("the delete ends with %v", code)
	}
	return s.end()
}

// refillWhenFull: the new disk of A becomes full shortly before the end of its refill.
func refillWhenFull(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true)
	s.noPulls = true
	s.replace(s.a)
	s.measure(fullDisk, s.list...)
	s.noPulls = false
	if s.run(2 * time.Minute); s.fill(s.a).IsFilling() {
		return "A has not finished its refill"
	}
	return s.end()
}

// writeDuringFullRefill: B and C are full, so A alone would store a write, in the space that its refill needs.
func writeDuringFullRefill(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.noPulls = true
	s.replace(s.a)
	s.measure(fullDisk, s.b, s.c)
	s.measure(diskBytes, s.a)
	s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x"})
	if _, found := s.w.nodes[s.a].disk.data.find(s.key().Data()); found {
		return "A has stored a write that cannot be acknowledged"
	}
	s.measure(diskBytes, s.b)
	if code := s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "y"}); code != contract.CodeOK {
		return fmt.Sprintf("when B has space, a put ends with %v", code)
	}
	s.measure(diskBytes, s.c)
	return s.end()
}
