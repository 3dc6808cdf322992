package core

import (
	"cmp"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Phase is the progress of a layout change. It never goes back.
type Phase uint8

// The phases, in order.
const (
	// PhaseNone: there is no layout yet.
	PhaseNone Phase = iota
	// PhaseCopy: there are two live layouts. Writes go to the owners in both, reads to those in
	// the older one. New owners copy their partitions.
	PhaseCopy
	// PhaseMoved: all new owners have copied their partitions. Writes go to the owners in both
	// layouts, reads to those in the newer one. Nodes refuse reads by the older layout.
	PhaseMoved
	// PhaseDone: there is one live layout. A layout change ends here when enough old owners
	// refuse reads by the old layout. The first layout of a cluster begins here.
	PhaseDone
)

// String returns the name of the phase, as in status.
func (p Phase) String() string {
	switch p {
	case PhaseNone:
		return "none"
	case PhaseCopy:
		return "copying"
	case PhaseMoved:
		return "moved"
	case PhaseDone:
		return "stable"
	}
	return fmt.Sprintf("phase(%d)", uint8(p))
}

// Stamp is the name of a node's newest layout, and the phase of the change to it. Each request
// has the sender's stamp, and a replica refuses one that is older than its own (scenarios
// read-gap-stamp and read-gap-retire). The zero Stamp is older than all others.
type Stamp struct {
	Layout ring.Name
	Phase  Phase
}

// Compare orders stamps: by layout number, then digest, then phase.
func (s Stamp) Compare(o Stamp) int {
	if c := s.Layout.Compare(o.Layout); c != 0 {
		return c
	}
	return cmp.Compare(s.Phase, o.Phase)
}

// Older reports whether s is older than o.
func (s Stamp) Older(o Stamp) bool { return s.Compare(o) < 0 }

// IsZero reports whether there is no layout yet.
func (s Stamp) IsZero() bool { return s == Stamp{} }

// String returns the stamp, as in logs and traces.
func (s Stamp) String() string { return s.Layout.String() + "/" + s.Phase.String() }
