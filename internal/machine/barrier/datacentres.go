package barrier

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// datacentre is what a barrier needs to know of its source or target.
type datacentre struct {
	id     string
	layout *ring.Layout // nil while it changes, or if the datacentre is not known
	drain  uint64       // see decision.State
}

func (m *Machine) datacentre(id string) datacentre {
	s := datacentre{id: id}
	var layouts core.LayoutState
	if id == m.view.HomeID {
		layouts, s.drain = m.view.Layouts, m.view.Drain
	} else if other := m.view.FindDatacentre(id); other != nil {
		layouts, s.drain = other.Layouts, other.Decisions.Drain
	}
	if layouts.Phase == core.PhaseDone {
		s.layout = layouts.Newest()
	}
	return s
}

// scope says which nodes take part in a barrier.
type scope struct {
	source, target datacentre
	skipped        []id.Node
	members        []id.Node // of both datacentres, without the skipped ones; sorted
	digest         uint64    // see core.Barrier.Members; 0: no barrier is possible
}

// scope returns the scope that a barrier has in the present view.
func (m *Machine) scope(source, target string, skipped []id.Node) scope {
	s := scope{source: m.datacentre(source), target: m.datacentre(target), skipped: skipped}
	if s.source.layout == nil || s.target.layout == nil {
		return s
	}
	b := fmt.Appendln(nil, s.source.layout.Name().Digest, s.source.drain, s.target.layout.Name().Digest, s.target.drain)
	for _, p := range m.members {
		if (p.datacentreID == source || p.datacentreID == target) && !slices.Contains(skipped, p.node) {
			s.members = append(s.members, p.node)
			b = fmt.Appendln(b, p.node, p.start, p.datacentreID)
		}
	}
	s.digest = max(1, xxhash.Sum64(b))
	return s
}

// isCurrent reports whether a scope is still that of the present view.
func (m *Machine) isCurrent(s *scope) bool {
	return m.scope(s.source.id, s.target.id, s.skipped).digest == s.digest
}

func (s *scope) has(n id.Node) bool {
	_, found := slices.BinarySearch(s.members, n)
	return found
}

// owners returns the owners of a partition that take part.
func (s *scope) owners(in datacentre, p ring.Partition) []id.Node {
	return slices.DeleteFunc(slices.Clone(in.layout.Owners(p)), func(n id.Node) bool { return !s.has(n) })
}

// canPass reports whether each owner takes part or is skipped, and each partition has one that takes part in both datacentres.
func (s *scope) canPass() bool {
	if s.digest == 0 {
		return false
	}
	isMissing := func(m ring.Member) bool { return !s.has(m.ID) && !slices.Contains(s.skipped, m.ID) }
	for _, l := range []*ring.Layout{s.source.layout, s.target.layout} {
		if slices.ContainsFunc(l.Members(), isMissing) {
			return false
		}
		for p := range ring.Partition(l.Partitions()) {
			if !slices.ContainsFunc(l.Owners(p), s.has) {
				return false
			}
		}
	}
	return true
}
