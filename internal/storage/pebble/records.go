package pebble

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/record"

	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// Logs and manifests are files of records. This file has what the engine must know of their format.
const (
	logSuffix      = ".log"
	manifestPrefix = "MANIFEST-"
)

// logNumber returns the number in the name of a log. It is 0 for other files.
func logNumber(name string) uint64 {
	digits, isLog := strings.CutSuffix(name, logSuffix)
	number, err := strconv.ParseUint(digits, 10, 64)
	if !isLog || err != nil {
		return 0
	}
	return number
}

// readRecords calls f with the valid records of a log or manifest, and returns the offset after them. If an invalid record
// follows, invalid is pebble's error: record.ErrUnexpectedEOF for what pebble takes for a torn write.
func readRecords(name string, content []byte, f func(record []byte)) (end int64, invalid error) {
	r := newRecordReader(record.NewReader, bytes.NewReader(content), logNumber(name))
	var b bytes.Buffer
	for {
		end = r.Offset()
		one, err := r.Next()
		if errors.Is(err, io.EOF) {
			return end, nil
		}
		if err != nil {
			return end, err
		}
		b.Reset()
		if _, err := b.ReadFrom(one); err != nil {
			return end, err
		}
		f(b.Bytes())
	}
}

// newRecordReader calls reader with the number of a log. It is generic because the type
// of the number is internal to pebble.
func newRecordReader[N ~uint64](reader func(io.Reader, N) *record.Reader, f io.Reader, number uint64) *record.Reader {
	return reader(f, N(number))
}

// oldestLogOf returns the number of the oldest log that is still needed, or 0 if this record of a manifest does not change it.
// A record is a list of tagged fields, and only the name of the comparer can precede this one.
func oldestLogOf(edit []byte) uint64 {
	const comparerTag, logTag = 1, 2
	b := bytes.NewBuffer(edit)
	next := func() uint64 {
		n, _ := binary.ReadUvarint(b) // 0 at the end
		return n
	}
	tag := next()
	if tag == comparerTag {
		b.Next(int(min(next(), uint64(len(edit)))))
		tag = next()
	}
	if tag != logTag {
		return 0
	}
	return next()
}

// hasManifestRecord reports whether a valid record of one chunk begins anywhere in b. Such a chunk has a masked checksum
// (4 bytes), the length of its data (2), its type (1) and the data.
func hasManifestRecord(b []byte) bool {
	const typeAt, wholeRecord, maskDelta = 6, 1, 0xa282ead8
	for ; len(b) > typeAt; b = b[1:] {
		end := typeAt + 1 + int(binary.LittleEndian.Uint16(b[4:]))
		if b[typeAt] != wholeRecord || end > len(b) {
			continue
		}
		if bits.RotateLeft32(synced.Checksum(0, b[typeAt:end]), 17)+maskDelta == binary.LittleEndian.Uint32(b) {
			return true
		}
	}
	return false
}
