package core

// Format is the version of the protocol between nodes. A node reads its own format and all
// earlier ones. It sends a newer format only when every receiver is known to read it.
type Format uint32

// The known formats.
const (
	// FormatReleased is the format of the first release, commit b9af4da. Its nodes do not send
	// their format, so 0 in a message means this one.
	FormatReleased Format = 1
	// FormatParts adds messages that are split into several parts.
	FormatParts Format = 2
	// FormatDecisions adds decisions about the cluster, and the votes on them.
	FormatDecisions Format = 3
	// FormatExpiry adds values that expire, lists of keys, and writes of several siblings.
	FormatExpiry Format = 4

	// FormatDatacentres adds clusters that are divided into datacentres, and compressed messages between them.
	FormatDatacentres Format = 5

	// FormatTypes adds counters, sets and maps.
	FormatTypes Format = 6

	// FormatLives adds the lives of keys, and expiries that are versions of their own.
	FormatLives Format = 7

	// FormatGuarded adds guarded keys.
	FormatGuarded Format = 8

	// FormatFill adds owners that are not filled, and pulls of hints.
	FormatFill Format = 9

	// FormatAges adds guarded values that expire by their age, and the numbers of votes.
	FormatAges Format = 10

	// FormatChangeTTL adds changes of counters, sets and maps that also set when the key expires.
	FormatChangeTTL Format = 11

	// FormatCells adds the cells of hash trees to messages and to the store, with checkpoints and a journal. It also adds
	// the digests of reads.
	FormatCells Format = 12

	// FormatSlices adds the slices of restores.
	FormatSlices Format = 13

	// FormatRows adds rows, with their ranges, watches and leases.
	FormatRows Format = 14

	// FormatRounds adds removal rounds, barriers and drains, layouts that limit fallbacks, and the order of the amounts that a share carries.
	FormatRounds Format = 15

	// FormatDifferences adds Apply and Relay with only the difference that a write has made.
	FormatDifferences Format = 16

	// FormatTransactions adds transactions across guarded keys, sorted sets and published messages. It also
	// lets pebble begin the log of package writeback.
	FormatTransactions Format = 17

	// FormatSummaries adds the summaries and excerpts of large sets and maps, and stored records that end with changes.
	FormatSummaries Format = 18

	// FormatLines adds lines of decisions, large transactions, and the open promises and full disks of the owners of guarded keys.
	// Published messages can have several parts.
	FormatLines Format = 19

	// FormatRestarts adds what nodes tell each other to recover from restarts in any order. It is the format of release 0.8.
	FormatRestarts Format = 20

	// FormatCaches lets owners erase the tombstones of a cache after seconds, for which all nodes must limit their transactions.
	FormatCaches Format = 21
	// FormatShortRounds adds rounds with one question, the ceilings of their proposers, and reads that ask only a majority.
	FormatShortRounds = FormatCaches

	// FormatNewest is the newest format that this node reads.
	FormatNewest = FormatCaches
)
