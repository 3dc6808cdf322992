package replica

import (
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// listCollections is List for the collections of a partition. It reads one record of each.
func (r *Replica) listCollections(p ring.Partition, m *core.List, out *core.Out) (page clientop.Page, batch uint64) {
	search := collectionSearch{&r.rows.trees, p, replicaEntry, string(m.Prefix)}
	storeKey := kvstore.Key.Data
	if m.Hints {
		search.kind = hintEntry
		storeKey = kvstore.Key.Hint
	}
	limit := m.Bounded().Limit
	for after := m.After; out.Failed == nil; after = page.Through {
		row, err := search.next(after.Collection())
		if !r.checkIndex(p, err, out) {
			break
		}
		page.Done = row.IsZero()
		isFull := len(page.Items) == limit.Keys || limit.Bytes <= 0
		if page.Done || isFull {
			break
		}
		// The set is empty if the entry has no record. The collection is still listed, because it may have other rows.
		rec, _, pending, _ := r.load(storeKey(row), out)
		page.Through = row

		// A deleted last row is sent too. Otherwise the list would lack a collection that still has earlier rows, or
		// show an empty one because another owner has missed the delete.
		item := clientop.Item{Key: row, Set: rec.set}
		if !m.Data {
			item.Set = rec.set.Shape()
		}
		page.Items = append(page.Items, item)
		batch = max(batch, pending)
		limit.Bytes -= row.Len() + rec.set.Size()
	}
	return page, batch
}

// collectionSearch finds the collections with a prefix in the tree of a partition.
type collectionSearch struct {
	trees     *rowTrees
	partition ring.Partition
	kind      string // replicaEntry or hintEntry
	prefix    string // of the names
}

// next returns the last row of the next collection, or the zero Key at the end. The tree orders names by their length first, so
// the search seeks the prefix among the names of each length. That takes at most two seeks for a length.
func (s *collectionSearch) next(after kvstore.Collection) (kvstore.Key, error) {
	from := s.kind
	if !after.IsZero() {
		from = endOfEntries(s.kind + string(after.Bytes()))
	}
	for {
		row, err := s.seek(keyWalk{from: from, to: endOfEntries(s.kind)})
		if row.IsZero() {
			return row, err
		}
		name, entries := string(row.Name()), s.kind+string(row.Collection().Bytes())
		sameLength := strings.TrimSuffix(entries, name)
		switch {
		case strings.HasPrefix(name, s.prefix):
			return s.seek(keyWalk{from: entries, to: endOfEntries(entries), reverse: true})
		case name < s.prefix && len(name) >= len(s.prefix):
			from = sameLength + s.prefix
		default:
			from = endOfEntries(sameLength)
		}
	}
}

// seek returns the first row of a walk, or the zero Key.
func (s *collectionSearch) seek(w keyWalk) (kvstore.Key, error) {
	w.most = 1
	if err := s.trees.walk(pageName{s.partition, rootPage}, 0, &w); err != nil || len(w.keys) == 0 {
		return kvstore.Key{}, err
	}
	row, err := kvstore.ParseRow([]byte(w.keys[0][len(s.kind):]))
	if err != nil {
		return kvstore.Key{}, fmt.Errorf("%w: %w", kvstore.ErrDamaged, err)
	}
	return row, nil
}

// endOfEntries returns the lowest entry above all that have a prefix.
func endOfEntries(prefix string) string { return string(kvstore.PrefixEnd([]byte(prefix))) }
