package lss

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Name is the engine's name in the configuration.
const Name = "lss"

const (
	// DefaultSegmentBytes is the size of a segment. After a crash, at most two segments
	// are replayed, which takes some tens of milliseconds. A merge copies at most one
	// segment before it frees space.
	DefaultSegmentBytes = 32 << 20

	// diskNeed is the disk space for the next segment, which is filled with zeros in
	// advance, for the segment into which merging copies live records, and for garbage that is not worth a merge yet.
	diskNeed = 3 * DefaultSegmentBytes

	// maxFree is how many segment files are kept for reuse.
	maxFree = 3
	// zeroBytes is the size of the writes that fill a new file with zeros.
	zeroBytes = 256 << 10

	// mergeAt is the share of garbage, in percent, from which a segment is merged. At
	// 50 a merge never copies more than it frees.
	mergeAt = 50
	// urgentMergeAt is the share of replaced records, in percent, from which a segment is merged while the disk is low on space.
	urgentMergeAt = 5
	// mergeBytes and mergeRecords limit one step of a merge. They bound how long a
	// commit may wait for it.
	mergeBytes   = 128 << 10
	mergeRecords = 256
	// scrubBytes is how much scrubbing reads at once, and so how much memory it needs.
	scrubBytes = 128 << 10

	// scrubDropBytes is how much of a segment scrubbing drops from the page cache at
	// once: sixteen reads.
	scrubDropBytes = 2 << 20
	// mergeGap is the largest gap between two live values that a merge still reads with
	// one read. Reading the garbage costs less than a second read.
	mergeGap = 4 << 10
)

// Options configure an engine. FS is required. Background admits each step of merging and
// scrubbing; segments without live records are freed without admission.
type Options struct {
	storage.Options
	Folder string // the engine's own folder
	Create bool   // make a new store; otherwise Folder must have one
	// SegmentBytes is the size at which a segment is full. 0 means DefaultSegmentBytes.
	SegmentBytes int
}

const (
	minSegmentBytes = 4 << 10
	maxSegmentBytes = 1 << 30
)

func (o Options) validate() error {
	if o.SegmentBytes < minSegmentBytes || o.SegmentBytes > maxSegmentBytes {
		return fmt.Errorf("segment size is %d bytes; it must be between %d and %d", o.SegmentBytes, minSegmentBytes, maxSegmentBytes)
	}
	return nil
}

// Driver describes this engine for storage.Open.
func Driver() storage.Driver {
	return storage.Driver{
		Name:     Name,
		Durable:  true,
		CopyRoom: copyRoom,
		Check: func(dir string, o storage.CheckOptions, x storage.Examiner) error {
			return Check(o.FS, dir, x)
		},
		Need: diskNeed,
		Open: func(dir string, create bool, o storage.Options) (storage.Engine, error) {
			return Open(Options{Options: o, Folder: dir, Create: create})
		},
	}
}

// copyRoom estimates the largest size of the store while keys are written in order.
// Each key is twice in its frame and once in a hint file, and some files are
// preallocated.
func copyRoom(keys, bytes uint64) uint64 {
	return bytes + bytes/4 + 128*keys + (maxFree+1)*DefaultSegmentBytes
}
