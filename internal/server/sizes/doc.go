// Package sizes finds out which prefixes and keys use the disk space of a cluster.
//
// It reads with the list requests of a backup. So each key counts once, and dead nodes and layout changes need no special case.
//
// [Sample] reads the beginning of each partition. A partition is ordered by the hashes of its keys, so its beginning is a
// random sample: if the sample covers a tenth of the positions, each key in it stands for ten. It is not enough to read a
// few whole partitions, because all rows of a collection are in one.
//
// [Page] reads every key, a part of the ring in each call, and a [Sum] adds up these pages.
package sizes
