package version

import "github.com/dynamo-kv/dynamo/internal/model/id"

// MintedIn returns the part of s that a node has minted in one start. The clock of the result covers
// these versions and the replaced ones, but no other version of s. So for the actor of each other
// version it only covers lower counters. It also ends before each dot of ends.
func (s Siblings) MintedIn(node id.Node, start uint64, ends ...Dot) Siblings {
	lowest := make(map[Actor]uint64) // the lowest counter of each actor that the clock must not cover
	leaveOut := func(d Dot) {
		if counter, found := lowest[d.Actor]; !found || d.Counter < counter {
			lowest[d.Actor] = d.Counter
		}
	}
	for _, end := range ends {
		leaveOut(end)
	}
	var own Siblings
	for _, v := range s.Versions {
		if a := v.Dot.Actor; a.Node == node && a.Epoch.Start == start {
			own.Versions = append(own.Versions, v)
		} else {
			leaveOut(v.Dot)
		}
	}
	if len(own.Versions) == 0 {
		return Siblings{}
	}
	for _, d := range s.Clock.vector {
		if end, found := lowest[d.Actor]; found {
			d.Counter = min(d.Counter, end-1)
		}
		if d.Counter > 0 {
			own.Clock.vector = append(own.Clock.vector, d)
		}
	}
	own.Clock = own.Clock.Join(DotsOf(own.Versions))
	return own
}
