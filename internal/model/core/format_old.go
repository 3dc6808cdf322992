package core

const (
	FormatReleased  Format = 1 // the first release, whose nodes do not send their format, so 0 in a message means this one
	FormatParts     Format = 2 // messages that are split into several parts
	FormatDecisions Format = 3 // decisions about the cluster, and the votes on them
	FormatExpiry    Format = 4 // values that expire, lists of keys, and writes of several siblings

	FormatDatacentres Format = 5 // clusters that are divided into datacentres
	FormatCompression Format = 5 // compressed frames

	FormatTypes          Format = 6 // counters, sets and maps
	FormatPreviousValues Format = 6 // writes that return what they have replaced

	FormatLives   Format = 7 // the lives of keys, and expiries that are versions of their own
	FormatGuarded Format = 8 // guarded keys
	FormatFill    Format = 9 // owners that are not filled, and pulls of hints

	FormatAges        Format = 10 // guarded values that expire by their age
	FormatVoteNumbers Format = 10 // the numbers of votes, which expose copies of disks

	FormatChangeTTL Format = 11 // changes of counters, sets and maps that also set when the key expires

	FormatCells       Format = 12 // the cells of hash trees, in messages and in the store
	FormatTreeJournal Format = 12 // hash trees that survive a crash
	FormatReadDigests Format = 12 // reads that an owner can answer with a digest
	FormatPullPauses  Format = 12 // owners that tell a peer how long to pause

	FormatSlices Format = 13 // the slices of restores
	FormatRows   Format = 14 // rows, with their ranges, watches and leases

	FormatRemovalRounds        Format = 15 // the rounds that remove tombstones
	FormatBarriers             Format = 15 // the barriers that measure the replication lag
	FormatDrains               Format = 15 // datacentres that leave
	FormatFallbackLimits       Format = 15 // layouts that limit the fallbacks
	FormatOrderedShares        Format = 15 // the order of the amounts that a share of a counter carries
	FormatHiddenLives          Format = 15 // the births of lives, and expired content that is only hidden
	FormatOrdinaryTransactions Format = 15 // transactions on one ordinary key
	FormatCollectionLists      Format = 15 // lists of collections
	FormatWatchSurveys         Format = 15 // watches of a prefix, and watches that compare the rows of several owners
	FormatEarlyGuards          Format = 15 // three datacentres choose the owners of guarded keys before the first request

	FormatDifferences Format = 16 // Apply and Relay with only the difference that a write has made

	FormatTransactions Format = 17 // transactions across guarded keys
	FormatSortedSets   Format = 17 // guarded keys that are sorted sets
	FormatScriptTime   Format = 17 // the TIME of scripts, which guarded keys store, and the owners of ordinary keys report
	FormatPublish      Format = 17 // published messages
	FormatWriteBackLog Format = 17 // the log of package writeback in front of pebble

	FormatSummaries Format = 18 // the summaries and excerpts of large sets and maps, and stored records that end with changes

	FormatDecisionLines     Format = 19 // lines of decisions
	FormatLargeTransactions Format = 19 // transactions with more than SmallTransactionKeys
	FormatFullOwners        Format = 19 // owners of guarded keys that report a full disk, and use its reserve
	FormatOpenPromises      Format = 19 // lists that mark the guarded keys with an open promise
	FormatPublishedParts    Format = 19 // published messages with several parts

	FormatDiskSources    Format = 20 // the sources of new disks, and members that vouch for them
	FormatFreshStarts    Format = 20 // see version.Version.IsFreshStart
	FormatGuardedIndexes Format = 20 // the hash trees and the due index of guarded keys
	FormatWaitlists      Format = 20 // transactions that wait for a key in the order of their arrival
	FormatEvictions      Format = 20 // databases with a size limit

	FormatShortTombstones Format = 21 // caches erase their tombstones after seconds, for which all nodes must limit their transactions
	FormatPeeks           Format = 21 // reads that do not count as a use of a key
	FormatShortRounds     Format = 21 // rounds with one question, the ceilings of their proposers, and reads that ask only a majority
	FormatScriptFetch     Format = 21 // requests for Redis scripts
	FormatLargeValues     Format = 21 // guarded values above SmallGuardedBytes, and the message Postponed

)
