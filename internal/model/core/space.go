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

// SpaceReport is a measurement of the disk, which the shell sends to Control.
type SpaceReport struct {
	Left, Total uint64 // free and total bytes for the storage engine
	// Need is the number of bytes that the engine itself may need temporarily, for its logs and
	// to free space.
	Need uint64
	// Reusable is the free space in the engine's files. Left does not include it.
	Reusable uint64
	// KeepsHeadroom says that Left does not include the Write.Headroom of the stored keys. Engines with a disk do not know it.
	KeepsHeadroom bool
}

// PairBytes is the most that an engine needs for a stored pair, beside its key and value.
const PairBytes = 112

// DueEntryBytes returns the space that a record's entry in a due index needs.
func DueEntryBytes(storeKey []byte) int { return PairBytes + dueHeaderBytes + len(storeKey) }

// UnlimitedSpace is the Allowance of a shard without a limit.
const UnlimitedSpace = ^uint64(0)

// Space tells a shard how much it may store.
type Space struct {
	State SpaceState
	// NearlyFull is set if the space is low, and at most twice that at which the node is full.
	NearlyFull bool
	// Allowance is the number of bytes that the shard may store until the next measurement, or UnlimitedSpace. In the state
	// SpaceFull it is the reserve, which is only for deletes and for what keeps guarded keys usable.
	Allowance uint64
	// ForDeletes is the last part of the Allowance, which only deletes may use. It is half of the whole reserve.
	ForDeletes uint64
	// KeepsHeadroom is as in SpaceReport.
	KeepsHeadroom bool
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
