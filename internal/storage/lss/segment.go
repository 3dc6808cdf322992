package lss

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// segment is a part of the log in a file of its own.
type segment struct {
	manifestEntry
	seed logframe.Salt
	file vfs.File
	// fileBytes is the size of the file. It grows if a single batch is larger than a
	// segment.
	fileBytes atomic.Int64
	// written is the offset up to which the file has the committed frames. The frames
	// after it are in the flusher's queue.
	written atomic.Uint32

	// The engine's mu guards the fields below.

	size      uint32 // offset of the next frame
	liveBytes int64  // bytes of the records that are current
	// replacedBytes is the part of the garbage that replaced and deleted records have caused.
	replacedBytes int64
	records       []logframe.Record // in log order; nil when the segment is sealed
	minSeq        uint64            // smallest sequence number of its records
	filter        filter            // of its keys; nil until the segment is sealed
	flushed       bool              // the segment is full, and all of it is durable
	sealed        bool              // the segment has a hint file and never changes again
	setCount      int               // number of segment sets that contain it
	retired       bool              // it has no current records; its file can be reused
	damaged       bool              // scrubbing found damage in it or in its hint file
}

// grow increases fileBytes to end if the file was shorter.
func (s *segment) grow(end int64) {
	if end > s.fileBytes.Load() {
		s.fileBytes.Store(end)
	}
}

// read reads a value and verifies its checksum.
func (s *segment) read(i location) ([]byte, error) {
	b := make([]byte, i.size)
	if err := s.readAt(b, i.off); err != nil {
		return nil, err
	}
	if s.seed.Sum(i.off, b) != i.sum {
		return nil, errChecksum
	}
	return b, nil
}

// readAt fills b. It returns errTruncated only if the size of the file confirms a short read.
func (s *segment) readAt(b []byte, off uint32) error {
	n, err := s.file.ReadAt(b, int64(off))
	if n == len(b) {
		return nil
	}
	if info, err := s.file.Stat(); err == nil && info.Size() < int64(off)+int64(len(b)) {
		return errTruncated
	}
	return cmp.Or(err, io.ErrUnexpectedEOF)
}

// The errors that prove that a value is lost. All others may pass.
var (
	errChecksum  = errors.New("the checksum of the value is wrong")
	errTruncated = errors.New("the file ends before the value does")
)

// close closes the file of a segment that is in no set. s may be nil.
func (s *segment) close() error {
	if s == nil {
		return nil
	}
	return s.file.Close()
}

// garbageBytes returns how many bytes merging the segment would free: the size of its
// file without the live records.
func (s *segment) garbageBytes() int64 { return s.fileBytes.Load() - s.liveBytes }

// recordBytes estimates the size of a record after merging, when it shares a frame with
// many others. Small batches have larger frames, and merging frees that overhead too.
func recordBytes(keyBytes int, size uint32) int64 {
	return int64(keyBytes)*2 + int64(size) + recordOverhead
}

// recordOverhead is the size of two table entries without their keys.
const recordOverhead = 2 * 10

// segmentSet is an immutable set of segments with a reference count. A reader acquires
// the set while it reads. A file is closed when all sets that contain it are released.
type segmentSet struct {
	refs   atomic.Int64
	byID   map[uint32]*segment
	onFree func(*segmentSet)
}

func newSegmentSet(segments map[uint32]*segment, onFree func(*segmentSet)) *segmentSet {
	s := &segmentSet{byID: segments, onFree: onFree}
	s.refs.Store(1)
	for _, member := range segments {
		member.setCount++
	}
	return s
}

// with returns the segments of s and one more.
func (s *segmentSet) with(more *segment) map[uint32]*segment {
	m := maps.Clone(s.byID)
	m[more.id] = more
	return m
}

// without returns the segments of s except one.
func (s *segmentSet) without(id uint32) map[uint32]*segment {
	m := maps.Clone(s.byID)
	delete(m, id)
	return m
}

func (s *segmentSet) acquire() *segmentSet {
	s.refs.Add(1)
	return s
}

func (s *segmentSet) release() {
	if s.refs.Add(-1) == 0 {
		s.onFree(s)
	}
}

// filter is a Bloom filter of the keys of a segment.
type filter []uint64

const (
	// With filterBits for each record and filterProbes for each key, one of two
	// thousand missing keys passes the filter.
	filterBits   = 16
	filterProbes = 8
)

func newFilter(records []logframe.Record) filter {
	f := make(filter, (len(records)*filterBits+63)/64)
	for i := range records {
		f.visitBits(records[i].Key, func(word int, bit uint64) bool {
			f[word] |= bit
			return true
		})
	}
	return f
}

// mayContain reports whether the segment may have a record of key.
func (f filter) mayContain(key string) bool {
	found := len(f) > 0
	f.visitBits(key, func(word int, bit uint64) bool {
		found = f[word]&bit != 0
		return found
	})
	return found
}

func (f filter) visitBits(key string, visit func(word int, bit uint64) bool) {
	if len(f) == 0 {
		return
	}
	h := xxhash.Sum64String(key)
	step := h>>33 | 1
	for range filterProbes {
		at := h % uint64(len(f)*64)
		if !visit(int(at/64), 1<<(at%64)) {
			return
		}
		h += step
	}
}
