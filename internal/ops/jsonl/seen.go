package jsonl

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

const (
	// hashBytes is enough of a key's hash that no two keys have the same.
	hashBytes = 16
	// slotBytes is the size of a hash and a line number. A slot with the line 0 is free.
	slotBytes   = hashBytes + 8
	bucketBytes = 32 * slotBytes
	// firstBuckets is the size of the first table, a power of two. Five tables hold a million keys.
	firstBuckets = 1024
)

// seen has the line of each key of an import. It is in a temporary file, so that memory does not grow with the keys.
//
// The file is a series of hash tables, each twice as large as the one before. A key is in the first table in which its
// bucket had a free slot. So nothing is ever moved, and a search ends at the first free slot.
type seen struct {
	file    *os.File
	removed bool // the file has no name any more
	bucket  [bucketBytes]byte
}

func newSeen() (*seen, error) {
	f, err := os.CreateTemp("", "dynamo-import-")
	if err != nil {
		return nil, seenError(err)
	}
	// Without a name it also goes if the process is killed. Windows refuses to remove an open file.
	return &seen{file: f, removed: os.Remove(f.Name()) == nil}, nil
}

func (s *seen) close() error {
	err := s.file.Close()
	if !s.removed {
		err = errors.Join(err, os.Remove(s.file.Name()))
	}
	return seenError(err)
}

// first returns the first line that has a key. If there is none, it notes this line, and returns 0.
func (s *seen) first(n backup.Name, line uint64) (uint64, error) {
	sum := sha256.Sum256([]byte(n.ID()))
	hash, position := sum[:hashBytes], binary.LittleEndian.Uint64(sum[hashBytes:])
	for buckets := uint64(firstBuckets); ; buckets *= 2 {
		at := int64(buckets-firstBuckets+position%buckets) * bucketBytes
		read, err := s.file.ReadAt(s.bucket[:], at)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, seenError(err)
		}
		clear(s.bucket[read:])
		for slot := range slices.Chunk(s.bucket[:], slotBytes) {
			switch earlier := binary.LittleEndian.Uint64(slot[hashBytes:]); {
			case earlier == 0:
				_, err := s.file.WriteAt(binary.LittleEndian.AppendUint64(slices.Clip(hash), line), at)
				return 0, seenError(err)
			case bytes.Equal(slot[:hashBytes], hash):
				return earlier, nil
			}
			at += slotBytes
		}
	}
}

func seenError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the temporary file for finding repeated keys, whose folder TMPDIR sets: %w", err)
}
