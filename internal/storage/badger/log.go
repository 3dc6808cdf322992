package badger

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// The logs of memtables and the value log have the same format: a header, and entries. An entry has two bytes of flags, three
// uvarints (length of the key, length of the value, expiry), the key with its timestamp, the value, and a checksum.
const (
	logHeaderBytes      = 20 // the ID of an encryption key (8), which is 0 in this engine, and random bytes
	maxEntryHeaderBytes = 2 + 3*binary.MaxVarintLen64
	endsTransaction     = 1 << 7 // a flag in the first byte
)

// errLogHeader says that the header of a log is invalid.
var errLogHeader = errors.New("the header is damaged")

// logEntry is what a start must know of an entry.
type logEntry struct {
	timestamp       uint64
	endsTransaction bool
}

// readLog calls f with the entries of a log, up to the first invalid one.
func readLog(log *io.SectionReader, f func(logEntry)) error {
	if log.Size() < logHeaderBytes {
		return nil
	}
	r := bufio.NewReader(log)
	b := make([]byte, logHeaderBytes)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	if binary.BigEndian.Uint64(b) != 0 {
		return errLogHeader
	}
	for left := log.Size() - logHeaderBytes; left > 0; left -= int64(len(b)) {
		header, err := r.Peek(int(min(left, maxEntryHeaderBytes)))
		if err != nil {
			return err
		}
		keyEnd, valueEnd, valid := entryBounds(header, left)
		if !valid {
			break
		}
		b = slices.Grow(b[:0], valueEnd+crc32.Size)[:valueEnd+crc32.Size]
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		if synced.Checksum(0, b[:valueEnd]) != binary.BigEndian.Uint32(b[valueEnd:]) {
			break
		}
		f(logEntry{timestamp: y.ParseTs(b[:keyEnd]), endsTransaction: b[0]&endsTransaction != 0})
	}
	return nil
}

// entryBounds returns where the key and the value of an entry end. The entry must fit into the bytes that are left.
func entryBounds(header []byte, left int64) (keyEnd, valueEnd int, valid bool) {
	at := min(2, len(header))
	var numbers [3]int
	for i := range numbers {
		number, n := binary.Uvarint(header[at:])
		if n <= 0 || number > uint64(left) {
			return 0, 0, false
		}
		numbers[i] = int(number)
		at += n
	}
	keyEnd = at + numbers[0]
	valueEnd = keyEnd + numbers[1]
	return keyEnd, valueEnd, int64(valueEnd+crc32.Size) <= left
}
