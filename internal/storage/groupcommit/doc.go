// Package groupcommit lets concurrent commits of an engine share their writes and syncs.
//
// A commit adds its batch to the open group, and returns. One goroutine, the flusher, writes one group at a time, so a group has
// all batches that have arrived during the previous write. Then the flusher calls their done functions in commit order. Batches
// with kvstore.NoSync wait in memory until there are enough for a write, or until a later commit needs a sync.
//
// With a fast disk, the goroutine that has committed may do the work of the flusher: see storage.Log.
package groupcommit
