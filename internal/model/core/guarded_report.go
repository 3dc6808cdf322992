package core

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// Acceptor returns the disk with which a member votes on guarded keys.
func (m *Member) Acceptor() decision.Disk {
	return decision.Disk{Node: m.ID, Instance: cmp.Or(m.Renewed, m.Instance)}
}

// GuardedReport is what a shard tells Control about guarded keys.
type GuardedReport struct {
	// Copied is the digest of the guard whose partitions the shard has all copied, and Disk the disk that has them.
	Copied, Disk uint64
	// Needs is the lowest number of a guard for which a request waits; 0: none waits.
	Needs uint64
	// Damaged is a disk that has lost a record, and so must not vote any more; 0: none.
	Damaged uint64
	Lag     Lag
}

// Lag says which guarded keys an owner has missed.
type Lag struct {
	Keys      uint64 // of which other owners have a newer value
	Comparing bool   // it was away, and has not compared all its keys since
}

// Plus returns the sum of l and o.
func (l Lag) Plus(o Lag) Lag {
	return Lag{Keys: l.Keys + o.Keys, Comparing: l.Comparing || o.Comparing}
}
