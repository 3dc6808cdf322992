package kvstore

// SpaceReport is a measurement of the disk, which the shell sends to Control.
type SpaceReport struct {
	Left, Total uint64 // free and total bytes for the storage engine
	// Need is the number of bytes that the engine itself may need temporarily, for its logs and
	// to free space.
	Need uint64
	// Reusable is the free space in the engine's files. Left does not include it.
	Reusable uint64
	// FileBytes is the size of these files. It is 0 for an engine that reuses no space.
	FileBytes uint64
	// KeepsHeadroom says that Left does not include the Write.Headroom of the stored keys. Engines with a disk do not know it.
	KeepsHeadroom bool
}

// PairBytes is the most that an engine needs for a stored pair, beside its key and value.
const PairBytes = 112

// DueEntryBytes returns the space that a record's entry in a due index needs.
func DueEntryBytes(storeKey []byte) int { return PairBytes + dueHeaderBytes + len(storeKey) }
