package core

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Kept describes the records that a node has discarded because of damage, and keeps outside its store (contributing/design.md,
// "Damaged disks"). The zero value means that it keeps none.
type Kept struct {
	Lost kvstore.Lost // the discarded ranges
	// Compared says that the node has compared the kept records with its store. The fields below have the result.
	Compared bool
	Missing  []ring.Partition // those of which the store lacks a kept version, sorted
	Guarded  bool             // guarded keys are kept, and too few owners are left to copy them from
}

// KeptState is what the members know about a node's kept records. The numbers are part of the protocol.
type KeptState uint32

// The states.
const (
	KeptNone    KeptState = iota
	KeptWaiting           // the node keeps records until it has copied them again
	KeptNeeded            // it could not copy all of them; an operator must salvage or remove them
)

// State returns what the other members learn.
func (k *Kept) State() KeptState {
	switch {
	case len(k.Lost) == 0:
		return KeptNone
	case len(k.Missing) > 0 || k.Guarded:
		return KeptNeeded
	}
	return KeptWaiting
}

// Touches reports whether replicas or hints of a partition may be kept.
func (k *Kept) Touches(l *ring.Layout, p ring.Partition) bool {
	return len(k.Lost) > 0 && (k.Lost.Overlaps(kvstore.DataRange(l.Range(p))) || k.Lost.Overlaps(kvstore.HintRange(l.Range(p))))
}

// MayHaveMore reports whether the kept replicas of a partition may have a version that the store lacks.
func (k *Kept) MayHaveMore(l *ring.Layout, p ring.Partition) bool {
	return k.isOpen(p) && k.Lost.Overlaps(kvstore.DataRange(l.Range(p)))
}

// MayHaveMoreOf reports the same for the replica and the hint of a key in a partition.
func (k *Kept) MayHaveMoreOf(p ring.Partition, key kvstore.Key) bool {
	at := key.Position() // encrypted keys have no order beyond it
	return k.isOpen(p) && (k.Lost.Overlaps(kvstore.DataRange(at, at)) || k.Lost.Overlaps(kvstore.HintRange(at, at)))
}

// isOpen reports whether records are kept, and no comparison has shown that the store has those of a partition.
func (k *Kept) isOpen(p ring.Partition) bool {
	return len(k.Lost) > 0 && (!k.Compared || slices.Contains(k.Missing, p))
}
