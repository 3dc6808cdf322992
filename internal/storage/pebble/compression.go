package pebble

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// ampleSpaceFactor is how many times the size of the store must be free for compactions to do without zstd. So their larger
// tables take less than a tenth of the free space, and a store that grows rewrites them with zstd long before the disk is full.
const ampleSpaceFactor = 10

// compressionChooser lets compactions and ingests into the last level do without zstd while the space that it saves is not needed.
type compressionChooser struct {
	fs            vfs.FS
	folder        string
	hasAmpleSpace atomic.Bool
}

// newCompressionChooser changes the options of the library so that they follow the returned chooser.
func newCompressionChooser(o Options, library *pebble.Options) *compressionChooser {
	c := &compressionChooser{fs: o.FS, folder: o.Folder}
	last := &library.Levels[len(library.Levels)-1]
	fast := library.Levels[0].Compression
	small := last.Compression
	last.Compression = func() *sstable.CompressionProfile {
		if c.hasAmpleSpace.Load() {
			return fast()
		}
		return small()
	}
	return c
}

// update chooses the compression of the next tables.
func (c *compressionChooser) update(storeBytes uint64) {
	disk, err := c.fs.GetDiskUsage(c.folder)
	c.hasAmpleSpace.Store(err == nil && disk.AvailBytes >= ampleSpaceFactor*storeBytes)
}
