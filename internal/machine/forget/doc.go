// Package forget removes data that is no longer needed: the tombstones of deleted keys, and
// clock entries without a version. README.md has the safety rules. A
// Forget has no goroutines, locks, clock or IO. Each shard has one.
//
// # Tombstones
//
// A tombstone keeps a deleted value from coming back. It may be removed when no node stores a
// version that it replaced, and no message with one is in flight. The first owner of a partition
// finds this out, while there is only one live layout. Once in Config.Interval it searches the
// partition. It removes the tombstones that it finds in batches:
//
//  1. It asks all members to confirm the batch. An owner confirms a key if it durably stores
//     the same sibling set. Another member confirms a key if it stores nothing for it. All must
//     have the same layout and know the same members, each in the same start.
//  2. A member keeps a token in memory for each key that it confirms. The token is lost at a
//     restart, when the key changes, and when the members or the layout change.
//  3. When all have confirmed, the first owner waits for 7 minutes, on its monotonic clock.
//     Then it asks all members again. They confirm the keys whose tokens they still have.
//  4. It tells the owners to remove these keys. An owner removes a key if it has the token and
//     the set is unchanged.
//
// A message that was in flight in step 1 has arrived before step 3, and removed a token, or it
// is too old and will be dropped. So after step 3 no replaced version is left.
//
// Step 1 begins so late that a tombstone stays for Config.TTL. A key that has ended need not wait
// for that. A node drops and forgets nothing while its wall clock may be wrong.
//
// The search reads the due index, which has an entry for each record that ends or can be forgotten
// at some time. So it costs as much as there is to do, however many keys are stored. If an earlier
// release has used the disk, the node reads all records once, in the background, and adds the
// missing entries.
//
// # Clock entries
//
// The entries of a long clock that belong to no version are removed in the same steps. They do
// not wait for Config.TTL, because the 7 minutes are enough for safety.
//
// A key in constant use always changes before step 3. But its clock has entries of actors whose
// processes have ended. These mint no new versions, whatever is written. So for such a key the
// members confirm something else: that they have no version of an ended actor, other than those
// that the first owner has too. The entries of these versions remain. The tokens outlive writes.
// A token is lost when a set is stored that has a version of another ended actor.
//
// An actor has ended if its node has another start now, or is not a member. The members agree
// on this, because they compare the starts of all members.
//
// Sets and contexts with the removed entries are still in flight, because the key is in use. So
// the owners ignore these entries for a minute. An owner that missed the removal still has them.
// After that minute it brings them back, because owners must become equal, and they are removed
// again later.
//
// # Owners that miss a removal
//
// An owner may not get the request to remove a key, or may have lost its token. Anti-entropy
// then copies its tombstone to the other owners, and all remove it again later. The same happens
// if an exchange runs at the moment of the removal. A deleted value cannot come back, because no
// node has it. A key that was written again is safe too: the new version has a new actor, which
// no old clock covers.
//
// # Other copies of the data
//
//   - Hints and markers: a member with a hint or marker for a key does not confirm it, even if
//     it is an owner. The replica reports changes of its sets, hints and markers to Tokens.
//   - Unowned keys are part of a member's replica.
//   - Memory: requests, the delivery of hints and anti-entropy send a set for at most
//     id.MaxMessageAge, and receivers drop it after the same time. Both together are shorter than
//     the wait. Other code that keeps sets for longer must become part of Local.
//   - Layout changes copy sets for longer, but they cancel all removals. A new disk does so too, and
//     confirms nothing for a partition until it is filled.
//   - A node that keeps discarded records confirms nothing for their partitions.
//   - Data that was set aside is not served. If its disk is put back, the node notices that it is
//     an old copy. A node that checks its disk has no view and does not answer, so it blocks
//     removals as a dead node does.
//
// # Decisions
//
//   - An owner that has removed a tombstone accepts it again. If it refused it for a while, it
//     would acknowledge a tombstone that it does not store.
//   - If a clock at rest has more than ten entries, all entries without a version are removed. To
//     remove only those above ten, the owners would have to agree which ones stay.
package forget
