// Package merkle implements the hash tree of a partition. Two owners compare their
// trees to find the keys that differ. The cost depends on the number of differences,
// not on the amount of data.
//
// # Shape
//
// All trees have the same shape: a root, Fanout branches, and Fanout leaves below each
// branch. A leaf covers an equal slice of the partition's ring positions. Its keys are
// therefore one range of the store, and the tree does not contain them. A block of
// leaves is allocated with its first key. An empty tree takes about 300 bytes, and a
// tree that uses all leaves takes 18 KiB without its cells.
//
// # Hashes
//
// The hash of a key has 128 bits and covers the key and the identity of its sibling
// set. The hash of a leaf is the sum of its keys' hashes modulo 2^128. The hash of a
// branch is the sum of its leaves, and the root is the sum of all. The order of the
// summands does not matter, and each can be subtracted again. So a write updates a tree
// with three additions, from the old and the new hash of its key, and nothing else is
// computed again.
//
// # Cells
//
// In a large partition, a leaf has too many keys to read them all for one that differs. A tree
// with a depth therefore divides each leaf into 1<<depth cells. A cell has the sum of its keys'
// hashes, and the sum of the hashes multiplied by the keys' offsets in the partition. If only one
// key differs between two cells, the quotient of the two differences is its offset (see Locate).
// Otherwise the owners read the keys of the cell.
//
// Neighbouring cells add up to the cell of the next smaller depth. So two trees compare at the
// smaller of their depths, and a tree can shrink. To grow, it must be built again from the keys.
//
// The package has no IO, and does not depend on keys, sibling sets or layouts.
//
// # Decisions
//
//   - The levels down to the leaves do not depend on the number of keys, so all releases can compare them.
//   - A cell locates a key, and is not just a smaller leaf. Those would need several times the memory
//     for the same reads, or would have to stay on the disk and be read for each write.
//   - The trees use sums and not XOR, because a key that is counted twice by mistake would
//     disappear from an XOR. A client could choose keys whose hashes cancel out, but this only
//     hides that an owner lacks that client's writes. LtHash would prevent it, with 2 KiB for each
//     node of the tree.
package merkle
