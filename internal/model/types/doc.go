// Package types has counters, sets and maps, whose concurrent changes merge. Their state is in the versions of
// one key, so that quorums, hints, repair, expiry and the removal of tombstones work for them as for values:
//
//   - Each member of a set and each field of a map is a version of its own (version.Part). A change replaces only
//     the versions of its field that it has seen, so concurrent changes of other fields stay, and so does a member
//     that is added while another node removes it.
//   - Each node that has counted for a key has a version with its share (version.Count). The value is the sum of
//     the shares, and of the number that was put before them.
//
// Package expiry says which versions are visible, and explains lives. A change continues the life of the value that is shown,
// and otherwise the life that lasts longest, unless its deadline has passed. A node has one share of a counter in each life.
//
// A delete or put of a counter must remove what it has seen of each share, and no more. So it keeps a list of the
// shares that it has seen. If a share continues elsewhere, only the difference counts. A client's context has the amounts that
// the client has read (CountsOf), because the node that executes its write may have only later ones.
//
// A node never continues a share of an earlier start, because its disk may have lost a part of it. It begins a new
// share, which carries the amounts of the earlier ones. If a later state of such a share appears, the difference
// is added. Once the clock of the key has no entry for the actor of a carried amount, all holders have confirmed
// that this actor has no version (contributing/design.md, "Removing tombstones"). But a later share may still have an unknown
// state that carries the amount too. So a share absorbs an amount, which makes it a part of its own, only when the
// actors of all later amounts have left the clock as well. Generations record this order.
//
// # Remnants
//
// A node that has not heard of the removal of a field may continue its share, and only that node
// knows that it has not. So if a key has more than 1,000 remnants, each owner removes its own
// amounts from them, once in 1,000 versions that it mints (Trim). It
// leaves the amounts of the fields that existed when it last did so, and of about 2,000 more.
// Amounts of an earlier start or of a fallback go when a round has removed their clock entry.
package types
