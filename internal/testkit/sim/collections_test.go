package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// listCollections says how the rows that exist in a list of collections differ from some.
func (s *rowStage) listCollections(node int, want string) string {
	s.t.Helper()
	var got []string
	list := collectionList(s.watch.Collection, "k", 0)
	list.Options.Quorum = s.quorum
	for _, it := range s.ask(node, list).Page.Items {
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
	s.write(s.a, clientop.OpPut, "1")
	s.write(s.a, clientop.OpPut, "2", s.b)
	s.write(s.a, clientop.OpDelete, "1", s.b)
	s.write(s.a, clientop.OpDelete, "2", s.b)
	s.cutPower(s.w.nodes[s.c])
	return s.listCollections(s.a, "") + s.listCollections(s.b, "")
}

// collectionsHints: only fallbacks have the row of a collection. A list there must have it.
func collectionsHints(t *testing.T) string {
	t.Helper()
	s := stageWithHintedRow(t)
	return s.listCollections(s.f, "1")
}
