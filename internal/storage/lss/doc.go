// Package lss is a log-structured storage engine. It keeps values in an append-only log
// of segments, and all keys in an index in memory.
//
// A commit is appended to the active segment. The file of that segment is preallocated:
// it is filled with zeros, or it has the data of a former segment. Overwriting costs
// the file system less than appending. One goroutine, the flusher, writes and syncs for
// all concurrent commits. A full segment is sealed: it never changes again, and a hint
// file lists its keys, so that a start does not read its values. The index has the
// location of the latest record of each key. A read takes one index lookup and one read
// of a file.
//
// Records that a later record replaced are garbage. The merger (other stores call this
// compaction) picks the sealed segment with the largest share of garbage, appends its
// live records to the log, and reuses the file. The copies keep their sequence numbers.
// At a start, the record with the largest sequence number is the current one of its
// key.
//
//	engine.go    implements storage.Engine: commits, reads, scans
//	flusher.go   writes and syncs committed batches
//	files.go     seals full segments and prepares the next one
//	merger.go    reclaims the space of replaced records
//	scrub.go     reads sealed segments to find damage
//	recover.go   opens a store; package logframe parses its segments
//	check.go     checks a store that is not open
//	header.go, hint.go, manifest.go   the formats on the disk
//
// # Files
//
//	MANIFEST       the list of segments; segments that are not in it have no data
//	XXXXXXXX.seg   a segment of 32 MiB, or larger for a single larger batch; its ID in hexadecimal
//	XXXXXXXX.hint  the keys of a sealed segment, without values
//	XXXXXXXX.free  a file that a later segment will reuse
//	SYNCED         the offsets up to which the latest segments are durable; see package synced
//
// All have version 1. Below, each line has the size of a field in bytes, and its content. Numbers
// are little-endian, and uvarint is that of encoding/binary. Checksums are CRC-32C. A checksum
// "with an offset" is computed over the segment's salt (8 bytes), this offset in the file (4 bytes)
// and then the data. The salt is a new random number for each use of a file. So data of an earlier
// use, or at a wrong place, is never valid.
//
// The manifest has two equal copies of this:
//
//	12       "lss manifest"
//	4        version
//	4        number of segments
//	16 each  ID (4), end offset (4; 0 if not sealed) and salt (8), by ascending ID
//	4        checksum of all bytes above
//
// A segment has this header, then frames without gaps. The rest of the file is unused.
//
//	12  "lss segment", newline
//	4   version
//	4   ID
//	8   salt
//	4   checksum of the 28 bytes above, with offset 0
//	32  zeros
//
// A frame is one atomic batch of up to 2 GiB:
//
//	header   4    "LSFM"
//	         4    checksum of the 32 bytes below, with the offset of the frame
//	         8    base: the smallest sequence number in the frame
//	         4    size of the table
//	         4    size of all values
//	         4    checksum of the table, with the offset of the frame
//	         4    zeros
//	         8    the log was durable up to this segment ID (4) and offset (4); 0 if unknown
//	table         an entry for each record
//	values        in the order of the table
//	table         a second copy
//	padding  0-7  zeros; the size of the frame is a multiple of 8
//	footer   8    base
//	         4    offset of the frame
//	         4    size of the table
//	         4    checksum of the table, as in the header
//	         4    checksum of the 20 bytes above, with the offset of the footer
//
// An entry of a table:
//
//	uvarint  sequence number, minus the base
//	uvarint  size of the key
//	1        kind: 0 value, 1 deletion, 2 lost value
//	uvarint  size of the value
//	4        checksum of the value, with its offset
//	         key
//
// A hint file:
//
//	12       "lss hint", newline, three zero bytes
//	4        version
//	4, 8, 4  ID, salt and end offset of the segment
//	4        number of records
//	8, 8     smallest and largest sequence number
//	         for each record, by key and then by sequence number: an entry as above, with
//	         the smallest sequence number as the base, and the offset of the value (4)
//	4        checksum of all bytes above
//
// # How to read a store
//
//  1. Read the first valid copy of the manifest.
//  2. For each sealed segment, read the frames from offset 64 to the end offset, or the hint file.
//  3. For each other segment, read the frames from offset 64 to the first invalid one. If a later
//     frame or SYNCED says that the log was durable beyond it, the frame is damaged. Otherwise it is an
//     incomplete write.
//  4. The record with the largest sequence number is the current one of its key, in whichever
//     segment it is. If it is a deletion, the key does not exist.
//
// # Merging and scrubbing
//
//   - Nothing is written to a segment before the previous one is durable. So after a crash the log
//     has all commits up to one of them, and none after it.
//   - A sealed segment is merged when half of it is garbage. A deletion is kept while an older
//     segment may have the key. The store needs about twice the space of its current data, and a
//     few segments.
//   - Merging has a limited rate. If clients write more than it can merge, the store grows: to
//     about four times its current data if merging copies a third of what clients write.
//   - Scrubbing reads all sealed segments once in each interval, on Linux from the disk and not
//     from the page cache. It rewrites damaged segments. The wall clock determines where it
//     continues after a restart, so restarts leave nothing out.
//
// # Damage
//
// Everything except the values is stored twice, so a damaged byte costs at most one value.
//
//   - If a value is damaged, its key is lost, and no older value appears. The node writes the
//     record again if its cache has it. Otherwise it rebuilds the hash tree of the partition, and
//     gets the record from the other owners. It does not start if its own records of the cluster
//     are lost.
//   - One damaged copy of a table or of the manifest, a header, a footer or a hint file costs
//     nothing. The log names the place.
//   - The store does not open if the keys of a frame are unknown, because several of its parts and
//     the hint file are damaged: older values could appear. Nor does it open if both copies of the
//     manifest are damaged, or a segment is missing.
//   - Nor does it open if a segment lacks frames that SYNCED lists. After a power cut that file may be
//     old. Damage in the last batch then looks like an incomplete write.
//   - A value counts as damaged only if its checksum is wrong or its file is too short. Other errors
//     of a read may pass, and stop the engine.
//
// # Decisions
//
//   - Merging appends to the same log as commits. Separate segments for copies would need less
//     copying, but more syncs, and recovery would depend on the order of segments.
//   - The second table of a frame is 6 % of what a put of 1 KiB writes. With one checksum for each
//     frame instead, a damaged byte would cost the batch.
//   - A lost record is reported to the shards, and again at each start until the key is written.
//     Rebuilding all trees at each start would read all data. If scans returned damaged keys, all
//     callers would have to handle them.
//   - The index has no hash table beside it. One would save most comparisons of keys, but needs 20
//     bytes more for each key, which is above the limit of 80.
package lss
