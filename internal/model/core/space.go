package core

// SpaceState tells how much disk space a node has left.
type SpaceState uint8

// The states.
const (
	SpacePlenty SpaceState = iota
	SpaceLow               // the node stores everything, but the operator should free space
	SpaceFull              // the node stores no new data
)

// String returns the name of the state, as in status and metrics.
func (s SpaceState) String() string {
	switch s {
	case SpacePlenty:
		return "plenty"
	case SpaceLow:
		return "low"
	case SpaceFull:
		return "full"
	}
	return "unknown"
}

// UnlimitedSpace is the Allowance of a shard without a limit.
const UnlimitedSpace = ^uint64(0)

// Space tells a shard how much it may store.
type Space struct {
	State SpaceState
	// NearlyFull is set if the space is low, and at most twice that at which the node is full.
	NearlyFull bool
	// Allowance is the number of bytes that the shard may store until the next measurement, or UnlimitedSpace. In the state
	// SpaceFull it is the reserve, which is only for deletes, for a refill, and for what keeps guarded keys usable.
	Allowance uint64
	// ForDeletes is the last part of the Allowance, which only deletes may use. It is half of the whole reserve.
	ForDeletes uint64
	// ForErasures takes the place of the Allowance for records of guarded keys that are erased next. It is larger.
	ForErasures uint64
	// KeepsHeadroom is as in kvstore.SpaceReport.
	KeepsHeadroom bool
	// Measurement is the number of the measurement. A shard takes each Allowance once.
	Measurement uint64
}
