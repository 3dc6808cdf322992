package nodestatus

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Change is the answer to a change of the cluster.
type Change struct {
	Notes []string `json:"notes,omitempty"` // what an operator should know about it
	Plan
}

// Plan says what moves in a layout change. The zero Plan means that the layout stays.
type Plan struct {
	Moves []Move `json:"moves,omitzero"` // sorted by node; present, but perhaps empty, if the layout changes
	// LeastBytes is the sum of the bytes of all moves. It is absent if the size of a partition is
	// not known.
	LeastBytes *int64 `json:"least_bytes,omitempty"`
	// Seconds is how long the copying takes at the current rate. It is absent if that is not
	// known.
	Seconds *int64 `json:"seconds,omitempty"`
}

// Move says how many partitions a node gets and gives.
type Move struct {
	Node  string `json:"node"`
	Gets  int    `json:"gets"`  // partitions
	Gives int    `json:"gives"` // partitions
	Bytes int64  `json:"bytes"` // an estimate of the bytes that the node must copy
}

// Rates says how much a layout change has to copy, and how fast.
type Rates struct {
	Partition int64 // bytes of one copy of a partition; negative: not known
	Second    int64 // bytes that a node copies in a second; 0: not known
}

// PlanOf returns the moves from one layout to another.
func PlanOf(from, to *ring.Layout, r Rates) Plan {
	moves := make(map[id.Node]Move)
	count := func(nodes []id.Node, gets, gives int) {
		for _, n := range nodes {
			m := moves[n]
			moves[n] = Move{Node: string(n), Gets: m.Gets + gets, Gives: m.Gives + gives}
		}
	}
	for _, m := range from.Moves(to) {
		count(m.To, 1, 0)
		count(m.From, 0, 1)
	}
	out := Plan{Moves: make([]Move, 0, len(moves))}
	var sum, most int64
	for _, m := range moves {
		m.Bytes = int64(m.Gets) * max(0, r.Partition)
		sum, most = sum+m.Bytes, max(most, m.Bytes)
		out.Moves = append(out.Moves, m)
	}
	slices.SortFunc(out.Moves, func(a, b Move) int { return cmp.Compare(a.Node, b.Node) })
	if r.Partition < 0 {
		return out
	}
	out.LeastBytes = &sum
	if r.Second > 0 {
		out.Seconds = new((most + r.Second - 1) / r.Second)
	}
	return out
}
