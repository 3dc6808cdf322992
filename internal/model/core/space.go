package core

// SpaceState tells how much disk space a node has left.
type SpaceState uint8

// The states.
const (
	SpacePlenty SpaceState = iota
	SpaceLow               // the node stores everything, but the operator should free space
	SpaceFull              // the node stores only what frees space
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

// SpaceReport is a measurement of the disk, which the shell sends to Control.
type SpaceReport struct {
	Left, Total uint64 // free and total bytes for the storage engine
	// Need is the number of bytes that the engine itself may need temporarily, for its logs and
	// to free space.
	Need uint64
}

// UnlimitedSpace is the Allowance of a shard without a limit.
const UnlimitedSpace = ^uint64(0)

// Space tells a shard how much it may store.
type Space struct {
	State SpaceState
	// NearlyFull is set if the space is low, and at most twice that at which the node is full.
	NearlyFull bool
	// Allowance is the number of bytes that the shard may store until the next measurement, or
	// UnlimitedSpace.
	Allowance uint64
	// Reserve is the higher limit that replaces Allowance for data without which a guarded key cannot be read.
	Reserve uint64
	// Measurement is the number of the measurement. A shard takes each Allowance once.
	Measurement uint64
}

// SpaceStatus is what Control knows about the disk space, for status.
type SpaceStatus struct {
	Measured    bool // false: the disk space is unknown, and nothing is refused
	State       SpaceState
	Left, Total uint64
	Low, Full   uint64 // free bytes at or below which the state is SpaceLow or SpaceFull
}
