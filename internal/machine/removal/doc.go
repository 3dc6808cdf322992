// Package removal removes data that is no longer needed: the tombstones of deleted keys, hidden lives, and
// clock entries without a version. README.md has the safety rules.
// A Remover has no goroutines, locks, clock or IO. Each shard has one.
//
// # Tombstones
//
// A tombstone keeps a deleted value from coming back. It may be removed when no node stores a
// version that it replaced, and no message with one is in flight. A round finds this out for many
// keys of a partition at once. Its leader is the first owner that is up, in the first datacentre that has one.
// Its participants are the holders, which are the members that may store keys of the partition (holders.go).
//
// Once in Config.Interval the leader searches the due index for keys that are in no round yet
// (search.go). A round for them has five phases (round.go; serve.go has the other side, and kind.go
// what differs between the kinds of rounds):
//
//  1. Announcing: each participant begins a track in memory (tracker.go). All must have the same
//     layouts, and know the same members and the same starts of the holders.
//  2. Comparing: the leader sends the keys in batches. An owner confirms a key if it durably stores
//     the same sibling set. Another participant confirms a key if it stores nothing for it. If it
//     stores nothing of the whole partition, it confirms all keys without getting them. When a
//     confirmed key changes, the track adds it to a Bloom filter.
//  3. Waiting: the leader waits for 7 minutes, on its monotonic clock.
//  4. Collecting: the leader gets all filters. If a participant has lost its track, the round fails.
//  5. Removing: the leader reads the index again, and sends the owners the confirmed keys that are in
//     no filter. An owner removes a key unless it has changed since.
//
// A message that was in flight in phase 2 has arrived before phase 4, and is in a filter, or it is
// too old and will be dropped. So after phase 4 no replaced version is left. A false positive of a
// filter only leaves a key to the next round.
//
// A waiting key takes 8 bytes at the leader and 2 to 4 bytes at each owner. Rounds and Expiry run
// at the background rate, and faster if writes have paid for it (budget.go).
//
// A round begins so late that a tombstone stays for Config.TTL. A key that has expired need not wait
// for that. A node drops and removes nothing while its wall clock may be wrong. Only rounds for hidden
// lives run during a layout change.
//
// The due index has an entry for each record that expires or can be removed at some time. So a search
// costs as much as there is to do, however many keys are stored. If an earlier release has used the
// disk, the node reads all records once, in the background, and adds the missing entries.
//
// # Clock entries
//
// The entries of a long clock that belong to no version are removed by rounds of their own. They do
// not wait for Config.TTL, because the 7 minutes are enough for safety.
//
// A key in constant use always changes before phase 4. But its clock has entries of actors whose
// processes have ended. These mint no new versions, whatever is written. So for such a key the
// participants confirm something else: that they have no version of an ended actor, other than those
// that the leader has too. The entries of these versions remain. The key counts as changed only
// when a set is stored that has an unknown version of an ended actor. In counters and maps the
// participants also confirm which counts of ended actors were removed; see holders.endedDigest.
//
// Sets and contexts with the removed entries are still in flight, because the key is in use. So
// the owners ignore these entries for a minute. An owner that missed the removal still has them.
// After that minute it brings them back, because owners must become equal, and they are removed
// again later.
//
// # Cuts
//
// A cut may be removed when no node has a version that it cancels, and none is in flight (cuts.go). The owners
// confirm that they have the leader's cuts. The key counts as changed only if a cancelled version is stored, so
// the round also works for a key in constant use. Owners ignore removed cuts for a minute, as they do with entries.
//
// # Hidden lives
//
// An expired counter, set or map keeps its content, because another node may have extended it. If the
// whole key has expired, it is removed as a tombstone is. Other hidden lives, and
// expired siblings, go in rounds without tracks and without a wait (lives.go). A search finds their
// keys, or a write reports that a key has many (crowded.go). That node then leads the round:
//
//  1. It polls all members for their time, and for their copies of the keys if these differ from its own.
//  2. It polls the owners again, because hints move to them.
//  3. It tells all members to remove the lives that have expired in each copy, and by each clock.
//
// No wait is needed, because the clock of the key goes on covering the versions. An extension that is
// in flight is also stored at the node that has minted it, or at the owners.
//
// # Silent members
//
// A round can leave out members that are down, for what they have never heard of (silent.go). Each shard
// notes when it has last sent a message to a node, or got one from it. All other members take part, and
// say for how long they have had no such contact with a silent member.
//
// A life is unknown to the silent members if it was born after that. A whole key needs more, because a
// silent member may have a value that the key has replaced. So the leader sets a fence: it notes the latest
// actor of each participant. While there is no contact, a key is unknown if its clock has only later actors.
// The round discards the hints for such a key before its wait.
//
// # Owners that miss a removal
//
// An owner may not get the request to remove a key, or may have lost its track. Anti-entropy
// then copies its tombstone to the other owners, and all remove it again later. The same happens
// if an exchange runs at the moment of the removal. A deleted value cannot come back, because no
// node has it. A key that was written again is safe too: the new version has a new actor, which
// no old clock covers.
//
// # Other copies of the data
//
//   - Hints and markers: a member with a hint or marker for a key does not confirm it, even if
//     it is an owner. The replica reports changes of its sets, hints and markers to the Tracker.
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
//   - The leader remembers the confirmed keys, and not only a time. Otherwise it would remove each key
//     that the first scan has missed, for example while the index was damaged or being built.
//   - An owner tracks the keys that it has confirmed, and not those that are due when they change.
//     If its disk has lost a tombstone, the deleted value looks like a new key.
//   - No node destroys a hidden life by itself, however many there are. A rule such as "keep the oldest and the
//     newest ones" loses a life that the other side of a network partition has extended.
//   - The rounds of a partition overlap. With one round at a time, keys would stay for up to 14
//     minutes, and the work of 7 minutes would come at once.
//   - An owner that has removed a tombstone accepts it again. If it refused it for a while, it
//     would acknowledge a tombstone that it does not store.
//   - If a clock at rest has more than ten entries, all entries without a version are removed. To
//     remove only those above ten, the owners would have to agree which ones stay.
package removal
