package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// listCollections says how the rows that exist in a list of collections differ from some.
func (s *rowStage) listCollections(node int, want string) string {
	s.t.Helper()
	var got []string
	for _, it := range s.ask(node, collectionList(s.watch.Collection, "k", 0)).Page.Items {
		if len(it.Set.Live()) > 0 {
			got = append(got, string(it.Key.SortKey()))
		}
	}
	return differ("the list of collections", got, want)
}

// collectionsLastRow: B has only row 1, and has missed that 1 and 2 are deleted. A list from A and B must not take row 1 as
// proof that the collection exists.
func collectionsLastRow(t *testing.T) string {
	t.Helper()
	s := newRowStage(t, 3)
	s.write(s.a, core.OpPut, "1")
	s.write(s.a, core.OpPut, "2", s.b)
	s.write(s.a, core.OpDelete, "1", s.b)
	s.write(s.a, core.OpDelete, "2", s.b)
	s.cutPower(s.w.nodes[s.c])
	return s.listCollections(s.a, "") + s.listCollections(s.b, "")
}

// collectionsHints: only fallbacks have the row of a collection. A list there must have it.
func collectionsHints(t *testing.T) string {
	t.Helper()
	s := stageWithHintedRow(t)
	return s.listCollections(s.f, "1")
}

// collectionsOlderMember: one node is upgraded. It must not ask the others for collections.
func collectionsOlderMember(t *testing.T) string {
	t.Helper()
	plan := manualPlan(1, MinNodes)
	plan.FirstFormat = core.FormatRows
	s := stage{formCluster(plan, nil), t}
	w, p, kept := s.w, s.w.nodes[0], new(keptResult)
	w.faults.upgrade(-1, 1<<p.index)
	w.start(p)
	s.run(10 * time.Second)
	r := collectionList(plan.collection(0), "", 0)
	r.To, r.Arrived, r.Deadline = kept, w.mono(p), w.mono(p)+time.Second
	w.input(p, w.shardOf(p, r.Position()), r)
	if s.run(2 * time.Second); kept.Code != core.CodeUnsupported {
		return fmt.Sprint("the list ends with ", kept.Code)
	}
	return ""
}
