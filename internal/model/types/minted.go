package types

import (
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MintedIn returns the part of a set that a node has minted in one start, as version.Siblings.MintedIn does. Its clock
// also leaves out the earlier states of each share of a counter that is not in the result. Other nodes may have only an
// earlier state, and would lose what it counts. States that the node itself has replaced stay covered.
//
// The rule holds for each field of a map. Nothing says which dots between two states of a share are of other fields, so
// the clock leaves these out too. An owner that has missed their replacement shows them until it gets it.
func MintedIn(set version.Siblings, node id.Node, start uint64) version.Siblings {
	type counter struct {
		typ   Type
		field string
		actor version.Actor
	}
	type state struct {
		counter
		first, at uint64
	}
	seen := make(map[counter]uint64) // by the versions of the node: the latest state of each actor's share
	var missing []state              // of the other versions
	for i := range set.Versions {
		v := &set.Versions[i]
		if v.Kind != version.Count {
			continue
		}
		p := partOf(v)
		if p.typ == Map && bug.On(bug.CarryHidesShares) {
			continue
		}
		of := func(a amount) counter { return counter{p.typ, string(p.field), a.actor} }
		var counted []amount
		if p.counts {
			counted = amounts([]share{p.share})
		}
		if a := v.Dot.Actor; a.Node != node || a.Epoch.Start != start {
			for _, a := range counted {
				missing = append(missing, state{of(a), a.first, a.at})
			}
			continue
		}
		for _, a := range append(counted, p.seen...) {
			seen[of(a)] = max(seen[of(a)], a.at)
		}
	}
	var ends []version.Dot
	for _, s := range missing {
		if latest := seen[s.counter]; latest < s.at {
			ends = append(ends, version.Dot{Actor: s.actor, Counter: max(s.first, latest+1)})
		}
	}
	return set.MintedIn(node, start, ends...)
}
