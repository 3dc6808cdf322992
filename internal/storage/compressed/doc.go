// Package compressed compresses the records of clients' keys, as a layer above a storage engine.
//
// It changes only the engine's values. All others see the records as package replica writes
// them, so sizes and limits mean what users have stored. A record is compressed as a whole,
// with its clock and its siblings, which repeat each other's bytes. Its second byte says
// how it is encoded.
//
// pebble compresses its tables itself, which is better, because a table has many records. So
// it needs this layer only if its data is encrypted.
//
// # Format
//
// The first byte of a record is its format, 1. The second byte is the encoding of the rest:
//
//	0  not compressed
//	1  an S2 block
//	2  the size of an S2 block (uvarint), and the block in the Huffman code of huffman.go
//
// JSON documents of 1 KiB need 0.47 times the disk space with lss, 0.53 with bolt and 0.43 with
// badger.
//
// # Decisions
//
//   - Records are compressed with S2 and a fixed Huffman code. JSON documents of 1 KiB then need
//     0.37 to 0.42 of their size, and 3 µs of CPU time. S2 alone gives 0.47 to 0.54. The fastest
//     level of zstd gives 0.33 to 0.37, but a put of a cluster with lss takes 70 % more CPU time,
//     and not 8 %. A dictionary of stored records would keep data that clients have deleted.
//   - Nothing is compressed in a data directory that an older program has created, until that program refuses the
//     directory anyway (storage.FormatFenced). An operator would find out too late that the node cannot go back.
package compressed
