package badger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/proto"
)

// maxBlockBytes is far more than a block has: 4 KiB and one entry. It keeps a damaged length from allocating gigabytes.
const maxBlockBytes = 1 << 20

// errTable says that a table was read, and is invalid.
var errTable = errors.New("a checksum or a length is wrong")

// verifyTable verifies the index and the last block of a table, or all blocks. It returns the timestamp of the newest entry.
// badger reads the index and the last block when it opens a table, and ends the process if their lengths are damaged.
//
// A table has its compressed blocks, the index, and the checksum of the index. A block ends with its checksum. The index and
// each checksum are followed by their length.
func verifyTable(table *io.SectionReader, allBlocks bool) (newest uint64, err error) {
	sum, end, err := fieldBefore(table, table.Size())
	if err != nil {
		return 0, err
	}
	b, _, err := fieldBefore(table, end)
	if err != nil {
		return 0, err
	}
	if !hasChecksum(b, sum) {
		return 0, fmt.Errorf("index: %w", errTable)
	}
	index := fb.GetRootAsTableIndex(b, 0)
	first := index.OffsetsLength() - 1
	if allBlocks {
		first = 0
	}
	for i := first; i < index.OffsetsLength(); i++ {
		var at fb.BlockOffset
		index.Offsets(&at, i)
		block := make([]byte, at.Len())
		if _, err := table.ReadAt(block, int64(at.Offset())); err != nil {
			return 0, err
		}
		if !blockIntact(block) {
			return 0, fmt.Errorf("block at byte %d: %w", at.Offset(), errTable)
		}
	}
	return index.MaxVersion(), nil
}

func blockIntact(compressed []byte) bool {
	if size, err := snappy.DecodedLen(compressed); err != nil || size > maxBlockBytes {
		return false
	}
	b, err := snappy.Decode(nil, compressed)
	if err != nil {
		return false
	}
	sum, end, err := fieldBefore(bytes.NewReader(b), int64(len(b)))
	return err == nil && hasChecksum(b[:end], sum)
}

// fieldBefore reads the field whose length stands in the four bytes before end, and returns its offset.
func fieldBefore(r io.ReaderAt, end int64) (field []byte, start int64, err error) {
	var length [4]byte
	if end -= int64(len(length)); end < 0 {
		return nil, 0, errTable
	}
	if _, err := r.ReadAt(length[:], end); err != nil {
		return nil, 0, err
	}
	if start = end - int64(binary.BigEndian.Uint32(length[:])); start < 0 {
		return nil, 0, errTable
	}
	field = make([]byte, end-start)
	_, err = r.ReadAt(field, start)
	return field, start, err
}

// hasChecksum reports whether b is not empty and has the encoded checksum.
func hasChecksum(b, encoded []byte) bool {
	var sum pb.Checksum
	if proto.Unmarshal(encoded, &sum) != nil || sum.GetAlgo() != pb.Checksum_CRC32C {
		return false
	}
	return len(b) > 0 && y.VerifyChecksum(b, &sum) == nil
}
