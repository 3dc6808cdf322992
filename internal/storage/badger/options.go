package badger

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Name is the engine's name in the configuration.
const Name = "badger"

const (
	// memTableBytes is the size of a full memtable. A transaction may use 15 % of it
	// (see the package documentation).
	memTableBytes = 64 << 20
	// maxMemTables is the number of memtables at which transactions wait for a flush.
	maxMemTables = 3
	// valueThreshold is the size from which values are stored in the value log. Values
	// of a kilobyte or more would make compactions expensive and transactions large.
	valueThreshold = 1 << 10
	// valueLogBytes is the size of a full file of the value log. Garbage collection
	// rewrites whole files, so it needs space and time for one.
	valueLogBytes = 256 << 20
	// compactors is the smallest number that badger accepts.
	compactors = 2
	// gcInterval is the time between two garbage collections. Without garbage, a
	// collection only reads statistics.
	gcInterval = 10 * time.Minute
	// gcRatio is the share of garbage from which a file is rewritten. At 0.5 a rewrite
	// never copies more than it frees.
	gcRatio = 0.5
	// rewriteBytes is the most that the rewrite of a file copies.
	rewriteBytes = valueLogBytes / 2
	// minFree is the free disk space that opening and each transaction require. It
	// covers what badger may write through its mapped files before the next
	// transaction.
	minFree = 2 * memTableBytes
	// diskNeed is minFree and the space for two files of the value log: a rewritten one, and the newest one, whose garbage
	// cannot be collected before it is full.
	diskNeed = minFree + 2*valueLogBytes
)

// Options configure an engine. It always uses the file system of the operating system.
type Options struct {
	storage.Options
	Folder string // the engine's own folder
	Create bool   // make a new store; otherwise Folder must have one
	// MemTableBytes is the size of a memtable, for tests that need early flushes. 0
	// means the default.
	MemTableBytes int64
	// ValueLogBytes is the size of a file of the value log, for tests that need small
	// ones. It must be at least 1 MiB. 0 means the default.
	ValueLogBytes int64
	// Collect is for tests. The engine collects garbage each time it receives from this
	// channel. nil means every gcInterval.
	Collect <-chan time.Time
}

// Driver describes this engine for storage.Open.
func Driver() storage.Driver {
	return storage.Driver{
		Name:     Name,
		Durable:  true,
		CopyRoom: copyRoom,
		Check:    Check,
		Need:     diskNeed,
		Open: func(dir string, create bool, o storage.Options) (storage.Engine, error) {
			if o.FS != vfs.OS() {
				return nil, errors.New("badger: only the operating system's file system is supported; use another engine on this one")
			}
			if err := checkSpace(o.FS, filepath.Dir(dir), 0); err != nil {
				return nil, fmt.Errorf("badger: %w", err)
			}
			return Open(Options{Options: o, Folder: dir, Create: create})
		},
	}
}

// checkSpace returns an error if less than minFree and the given number of bytes is
// free on the disk. It returns nil if the system does not report the free space.
func checkSpace(fs vfs.FS, dir string, bytes uint64) error {
	usage, err := fs.GetDiskUsage(dir)
	if err != nil || usage.AvailBytes >= minFree+bytes {
		return nil //nolint:nilerr // the free space is unknown
	}
	return fmt.Errorf("%d bytes of the disk are free, but %d are needed: %w", usage.AvailBytes, minFree+bytes, syscall.ENOSPC)
}

// badgerOptions returns the options of the badger library.
func (o Options) badgerOptions(l badger.Logger) badger.Options {
	return badger.DefaultOptions(o.Folder).
		WithSyncWrites(true).
		WithDetectConflicts(false). // there is one writer
		WithVerifyValueChecksum(true).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithMetricsEnabled(false). // badger's metrics are global to the process
		WithNumVersionsToKeep(1).
		WithMemTableSize(cmp.Or(o.MemTableBytes, memTableBytes)).
		WithNumMemtables(maxMemTables).
		WithNumCompactors(compactors).
		WithValueThreshold(valueThreshold).
		WithValueLogFileSize(cmp.Or(o.ValueLogBytes, valueLogBytes)).
		WithBlockCacheSize(o.CacheBytes).
		WithLogger(l)
}

// copyRoom estimates the largest size of the store while keys are written in order. It
// includes tables that are being compacted, and the free space that badger requires.
func copyRoom(keys, bytes uint64) uint64 {
	return bytes + bytes/2 + 64*keys + 2*minFree
}
