package core

// Format is the version of the protocol between nodes. A release speaks its own format and that of the previous release.
// It uses what is new in its own format only after the members have agreed on it; see View.Agreed.
type Format uint32

// A released number never changes. contributing/formats.md says what each format has added.
const (
	FormatOldest Format = 21 // the format of release 0.9, and the oldest one that this node speaks
	FormatNewest Format = 22 // the newest format that this node reads
)

// FormatLargeCollections is the format from which guarded sets, hashes and sorted sets have their own limits, and transactions read
// values of any size. Release 0.9 reads such a collection, but could neither add to it nor use it in a transaction.
const FormatLargeCollections Format = 22

// FormatOmittedValues is the format from which reads have allowances, and messages leave out values that their receiver has or does
// not need.
const FormatOmittedValues Format = 22

// FormatCuts is the format from which attempts are numbered, and clocks have cuts.
const FormatCuts Format = 22

// FormatUndelivered is the format from which members announce their Undelivered. Release 0.9 ignores it, so it does not wait for the agreement.
const FormatUndelivered Format = 22

// FormatLostHints is the format from which a member announces and stores Member.LostHints.
const FormatLostHints Format = 22

// FormatDatabase0 is the format from which there are keys in kvstore.GuardedZero, and a decision.Database0.
const FormatDatabase0 Format = 22

// FormatStoredWriteIDs is the format from which a node stores the IDs of replaced writes.
const FormatStoredWriteIDs Format = 22

// FormatCounts is the format from which contexts have version.Counts.
const FormatCounts Format = 22

// FormatRemovals is the format from which owners store the version of the latest write of a missing key, which WATCH needs.
const FormatRemovals Format = 22

// FormatSeals is the format from which owners store the seals of their partitions.
const FormatSeals Format = 22

// FormatTenurePromises is the format from which a tenure has the promises for large records.
const FormatTenurePromises Format = 22

// FormatBoundWriteIDs is the format from which a write ID has a hash of its write.
const FormatBoundWriteIDs Format = 22
