package storage

import (
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Errors of engines and of Open. Use errors.Is to compare them.
var (
	// ErrClosed is returned by every method of an engine after Close.
	ErrClosed = errors.New("storage engine is closed")
	// ErrFailed is returned by an engine after a write or sync failed, or after it
	// found data that it cannot read. The node stops. The next start recovers
	// everything that was durable.
	ErrFailed = errors.New("storage engine has failed")
	// ErrReopen comes with ErrFailed if the engine has found damage that the next Open can
	// discard; see Options.Discard.
	ErrReopen = errors.New("a part of the store cannot be read")
	// ErrFull is passed to the done function of a batch that needs more memory than the
	// engine may use. The batch is not applied, and the engine continues to work.
	ErrFull = errors.New("storage engine is full")
	// ErrInUse means that another process, or another node in this process, has locked
	// the data directory.
	ErrInUse = errors.New("data directory is in use")
	// ErrForeign means that another engine, another node or a newer program wrote the
	// data directory, or that it is not a data directory.
	ErrForeign = errors.New("data directory is not this node's")
	// ErrKeyFile means that the data is encrypted and Options.KeyFile does not have its
	// key, or that the data is not encrypted and there is a key file.
	ErrKeyFile = errors.New("the encryption key file does not match")
	// ErrDamaged means that files of the data directory are missing, or that its
	// identity is unreadable.
	ErrDamaged = errors.New("data directory is damaged")
)

// Engine is an ordered key-value store of bytes. Any number of goroutines may call its
// methods concurrently.
//
// Get and Scan are described in kvstore.Store. Get returns kvstore.ErrNotFound without
// wrapping it. An empty value is not a missing key. A nil key is the empty key. As the
// end of a scan, nil means the end of the store.
//
// A scan sees the store as it was at one moment between two commits, and does not block
// commits. It returns at least one pair if there is one. It ends after the pair that
// reaches a part of its limit; sizes include keys and values. So a limit of zero
// returns one pair. next is the first key that was not returned, or nil if there is
// none in the range. f may call Get, Scan and Commit, but not Close.
type Engine interface {
	kvstore.Store

	// Commit applies the writes of the batch in order, as one atomic change. Get and Scan
	// see them when Commit returns, even if the batch fails later.
	//
	// The engine calls done exactly once, from any goroutine, maybe before Commit returns.
	// The argument of done is one of these:
	//   - nil: the batch has the requested durability. With kvstore.Sync, the batch survives a
	//     crash of the machine, and so do all batches whose Commit returned before this call.
	//     An empty batch with kvstore.Sync can be used to sync the earlier ones. With
	//     kvstore.NoSync, a crash keeps any prefix of the batches in commit order.
	//   - ErrClosed: the engine is closed, and the batch is not applied.
	//   - an error that wraps ErrFull: the batch needs more memory than the engine may use,
	//     and is not applied. A batch that does not increase the memory is never refused.
	//   - an error that wraps ErrFailed: the engine has failed. The batch may or may not be
	//     durable, and all later ones fail.
	// If one goroutine commits several batches, their done functions are called in the same
	// order. done must not block, and must not use the engine.
	//
	// Only engines whose Driver has Ingests accept kvstore.Bulk, for batches that are not empty and delete nothing. Such a batch
	// becomes durable after all earlier ones, and completes in any order with later ones. Until it is durable, each call that
	// touches a key between its first and its last one waits. No other goroutine may commit such keys during the call.
	//
	// Commit does not wait for an fsync. It waits if the engine has reached a limit of
	// unfinished work, which slows the callers down.
	//
	// After Commit returns, the caller may reuse the slice batch. The keys and values in
	// it must not change any more.
	Commit(batch []kvstore.Write, d kvstore.Durability, done func(error))

	// Stats returns counters and sizes. They are zero after Close.
	Stats() Stats

	// Close waits for running calls and for the done functions, makes all commits
	// durable unless the engine has failed, and releases all resources. It returns the
	// first failure of the engine, or nil. Further calls wait for the first one and
	// return the same.
	Close() error
}

// Commit commits a batch to an engine, and waits for its completion.
func Commit(e Engine, d kvstore.Durability, batch ...kvstore.Write) error {
	done := make(chan error, 1)
	e.Commit(batch, d, func(err error) { done <- err })
	return <-done
}

// Log lets the caller of Commit sync the log of an engine, which saves waking another thread. It is safe for concurrent use.
type Log interface {
	// Hold may keep the next commits from the engine's own goroutine, until any goroutine calls Flush.
	Hold()
	// Flush writes and syncs the commits so far, and calls their done functions. If the disk is slow or busy, it leaves that to the
	// engine, and returns at once.
	Flush()
}

// Streamer is an engine whose Scan reads all pairs up to its limit before it calls f.
type Streamer interface {
	// Stream calls f for the pairs in [from, to) while it reads them, as they were at one
	// moment, until f returns false. f must not use the engine.
	Stream(from, to []byte, f func(key, value []byte) bool) error
}

// Stats has the counters of an engine since it was opened, and its current sizes.
// Fields that do not apply to an engine are 0.
type Stats struct {
	Keys      int64 // number of keys; -1 if the engine does not count them
	DiskBytes int64 // size of all files, including those that will be removed
	LogBytes  int64 // part of DiskBytes: logs whose data is in no table yet
	// ReusableBytes is the part of DiskBytes that the engine overwrites with new data, and never returns to the file system.
	ReusableBytes int64
	MemoryBytes   int64  // size of data and caches in memory
	Headroom      int64  // sum of kvstore.Write.Headroom; only engines that are not durable know it
	Commits       uint64 // batches
	Fsyncs        uint64 // synced files and directories
	// FsyncTimes is the histogram of their durations, with the bounds of
	// Options.Buckets.
	FsyncTimes histogram.Histogram
	// Reads counts the calls of Get, and ReadTime is their total duration. The runtime measures them for all engines.
	Reads    uint64
	ReadTime time.Duration

	CacheHits, CacheMisses uint64 // block reads
	Flushes                uint64 // memory tables that were written to disk
	Compactions            uint64
	CompactionDebt         int64         // bytes that still have to be compacted
	Levels                 int64         // largest number of tables that a read must check
	Level0                 int64         // overlapping tables that were never compacted
	Stalls                 uint64        // commits that had to wait for the engine
	Stalled                time.Duration // how long they waited in total
	// StallsBy are the stalls whose reason the engine reports.
	StallsBy [StallReasons]Stalls
	Damaged  uint64 // records found damaged
	Scrub    Scrub
}

// Scrub is the progress of an engine that regularly reads all its data to find damage.
type Scrub struct {
	Bytes  uint64 // bytes read
	Passes uint64 // completed passes over all data
	Found  uint64 // damaged places, including those where no data is lost
	// Done is the completed share of the current pass, from 0 to 1.
	Done float64
}

// Stalls counts commits that had to wait for the engine.
type Stalls struct {
	Count uint64
	Spent time.Duration
}

// StallReason is the reason why commits had to wait.
type StallReason uint8

// The reasons that engines report.
const (
	// StallMemory means that the memory tables that wait to be written have reached
	// their limit. The disk is slower than the commits.
	StallMemory StallReason = iota
	// StallTables means that the number of overlapping tables has reached its limit.
	// Compaction is slower than the commits.
	StallTables

	// StallReasons is the number of reasons.
	StallReasons = iota
)

// String returns the reason as it is shown in metrics.
func (r StallReason) String() string {
	switch r {
	case StallMemory:
		return "memory"
	case StallTables:
		return "tables"
	}
	return "unknown"
}
