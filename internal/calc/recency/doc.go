// Package recency remembers when keys were last used, in a fixed amount of memory.
//
// # Decisions
//
//   - A slot has a fingerprint of its key. In a count-min sketch of times, all keys would look recently used as soon as there are
//     more keys than slots. This table forgets the oldest uses instead.
package recency
