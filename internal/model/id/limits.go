package id

import "time"

// The limits of the system, each with its reason. Users can configure those whose names begin
// with Default.
const (
	// MaxKeyBytes is the maximum length of a key. Engines keep keys in indexes and in memory,
	// and all HTTP software accepts a URL with 2 KiB.
	MaxKeyBytes = 2048

	// MaxCollectionBytes is the maximum length of a collection's name, and MaxSortKeyBytes that of a row's sort key. Together
	// they fit into a key.
	MaxCollectionBytes = 512
	MaxSortKeyBytes    = 512

	// DefaultMaxValueBytes is the default limit of a value's size. Each write sends the whole
	// value to N nodes.
	DefaultMaxValueBytes = 1 << 20

	// MaxValueBytes is the highest limit that can be configured. Values above it would be too
	// large for a sibling set with several versions.
	MaxValueBytes = 16 << 20

	// MaxSiblings is the maximum number of versions of a key after a client's put. Merges are
	// never refused, so they can exceed it.
	MaxSiblings = 100

	// MaxSetBytes is the maximum size of an encoded sibling set after a client's put. A set is
	// read, merged and sent as a whole.
	MaxSetBytes = 32 << 20

	// These limits are numbers of clock entries, because a clock is compared and sent with each
	// request for its key. From ShortenClockEntries on, unused entries are removed. From LongClockEntries
	// on, an owner that would add an entry forwards the write to an owner that already has one.
	// At MaxClockEntries a write that would add an entry is refused, unless it is a delete or
	// replaces all versions. These two are always possible, so that a client can repair any key.
	// For a change of a counter, set or map, only the entries without a version count, and a
	// removal is always possible too.
	ShortenClockEntries = 10
	LongClockEntries    = 100
	MaxClockEntries     = 1000

	// ShortenCuts is the number of cuts above which they are removed from a clock. Fewer are not worth a removal round.
	ShortenCuts = 3

	// MaxContextBytes is the maximum size of a context token. It is four times the size of a
	// clock with MaxClockEntries entries and the longest node IDs, because writes that replace
	// all versions can exceed that limit. The header of an HTTP request may be twice as large,
	// which is the usual limit of HTTP servers.
	MaxContextBytes = 512 << 10

	// MaxMembers is the maximum number of members of a cluster, and MaxPartitions that of
	// partitions of a layout. Gossip sends both as a whole.
	MaxMembers    = 1024
	MaxPartitions = 1 << 16

	// MaxMessageBytes is the maximum size of a message between nodes that is not split into
	// parts. The largest sibling set that a merge of two sets with MaxSetBytes can create fits
	// into it.
	MaxMessageBytes = 80 << 20
)

// MaxMessageAge is the age above which a message of a peer is dropped. It limits how late a copy
// of old state can arrive, and so makes the removal of tombstones safe. See "Message age" in contributing/design.md.
const MaxMessageAge = 60 * time.Second

// MaxDiskAge is the maximum age of a disk stamp with which a starting node serves at once. If
// the stamp is older, other members must confirm the disk first: it could bring back deleted
// keys that the cluster has removed. The time is long enough for a restart, an update and a
// reboot. See "Old disks" in contributing/design.md.
const MaxDiskAge = 5 * time.Minute

// MinTombstoneTTL is the minimum time for which a removal round waits. A copy of old state
// that was being sent during the first round has arrived or expired before the second one.
const MinTombstoneTTL = MaxDiskAge + 2*MaxMessageAge

// MaxClockError is how far a wall clock may be from the others and still count as right.
const MaxClockError = 10 * time.Second
