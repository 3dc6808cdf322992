package core

// Format is the version of the protocol between nodes. A release speaks its own format and that of the previous release.
// It uses what is new in its own format only after the members have agreed on it; see View.Agreed.
type Format uint32

// A released number never changes. contributing/formats.md says what each format has added.
//
// Both constants rise with each release, so a feature must not depend on them. It gets a constant with its own number.
const (
	FormatOldest Format = 22 // the format of release 0.10, and the oldest one that this node speaks
	FormatNewest Format = 23 // the newest format that this node reads
)

// FormatLostHints is the format from which a disk stores Member.LostHints. Only offline commands meet a disk with an older format.
const FormatLostHints Format = 22

const (
	// FormatInsertionOrder is the format from which small guarded hashes keep their fields in the order of their insertion.
	FormatInsertionOrder Format = 23

	// FormatFromRedis is the format from which the values of database 1 record whether a Redis client has written them.
	FormatFromRedis Format = 23

	// FormatManyKeys is the format from which reads of guarded keys share messages, a transaction verifies the keys that it has only read,
	// and it can have more than clientop.LargeTransactionKeys.
	FormatManyKeys Format = 23
)

// FormatRedisClients is the format from which nodes tell each other about their Redis subscribers and connections.
const FormatRedisClients Format = 23

// FormatKeptData is the format from which a forwarded write and a new version of a guarded key can lack the data that they keep.
const FormatKeptData Format = 23

// FormatKeyCounts is the format from which owners answer a Scan with Counts.
const FormatKeyCounts Format = 23

// FormatQueues is the format from which guarded keys can be lists and streams, and owners answer a Listen.
const FormatQueues Format = 23
