package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// damage lets a node discard the record at a store key, and starts it again.
func (s *fillStage) damage(node int, key []byte) {
	p := s.w.nodes[node]
	s.cutPower(p)
	p.disk.Recover()
	s.w.discard(p, core.Lost{{From: key, To: append(key, 0)}})
	s.w.start(p)
	s.run(10 * time.Second)
}

// damagedBlockRead: A and B have x, and A discards it. A strict read without B must not say that there is no value, and B
// must not be allowed to stop. A copies only this partition, also after a restart.
func damagedBlockRead(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	for node := range 3 { // A has formed the cluster, so that it has no records of copied partitions
		if s.w.nodes[node].view.Joined {
			continue
		}
		s.a, s.b, s.c = node, (node+1)%3, (node+2)%3
	}
	s.put(s.a, true, s.c)
	s.noPulls = true
	s.damage(s.a, core.NewKey([]byte("k")).Data())
	mayStop := s.refusal(s.c, core.StopNode, s.b) == ""
	s.cutPower(s.w.nodes[s.b])
	if r := s.get(s.c, true); r.Code == core.CodeNotFound || mayStop {
		return fmt.Sprintf("without B a strict read ends with %v; B may stop: %v", r.Code, mayStop)
	}
	s.cutPower(s.w.nodes[s.a])
	s.w.start(s.w.nodes[s.a])
	s.w.start(s.w.nodes[s.b])
	s.run(10 * time.Second)
	if f := s.fill(s.a); f.Left != 1 {
		return fmt.Sprintf("A must copy %d partitions, want 1", f.Left)
	}
	s.noPulls = false
	s.awaitFilled(s.a)
	s.cutPower(s.w.nodes[s.b])
	if r := s.get(s.c, true); r.Code != core.CodeOK {
		return fmt.Sprintf("after the copy a strict read without B ends with %v", r.Code)
	}
	s.w.start(s.w.nodes[s.b])
	return s.end()
}
