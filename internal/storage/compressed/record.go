package compressed

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// headBytes are the format and the encoding of a record, which stay as they are.
	headBytes = 2
	// leastBytes is the size from which a record is compressed. Smaller ones hardly shrink.
	leastBytes = 192
	// maxBufferBytes is the largest buffer that is kept for the next record.
	maxBufferBytes = 64 << 10
	// maxRecordBytes limits what is decompressed. The largest sets that merges create are
	// smaller.
	maxRecordBytes = 1 << 30
)

// buffers has memory for S2 blocks, because their size is not known before.
var buffers = sync.Pool{New: func() any { return new([]byte) }} //nolint:gochecknoglobals // it has no state

// isRecord reports whether a value is the record of a client's key.
func isRecord(key, value []byte) bool {
	return (kvstore.IsDataKey(key) || kvstore.IsHintKey(key) || kvstore.IsGuardedKey(key)) && len(value) >= headBytes && value[0] == kvstore.RecordFormat
}

// encode returns the compressed record if that is smaller by an eighth, and otherwise value.
func encode(key, value []byte) []byte {
	rest := len(value) - headBytes
	if len(value) < leastBytes || !isRecord(key, value) || value[1] != kvstore.EncodingRaw || s2.MaxEncodedLen(rest) < 0 {
		return value
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	b := *buffer
	if need := s2.MaxEncodedLen(rest); cap(b) < need {
		b = make([]byte, need)
	}
	b = b[:cap(b)]
	if cap(b) <= maxBufferBytes {
		*buffer = b
	}
	block := s2.Encode(b, value[headBytes:])
	if len(block) > rest-rest/32 {
		return value // random, or compressed already
	}
	compressed := huffmanEncode(block)
	if compressed == nil {
		compressed = append(append(make([]byte, 0, headBytes+len(block)), kvstore.RecordFormat, kvstore.EncodingS2), block...)
	}
	if len(compressed) > len(value)-len(value)/8 {
		return value
	}
	return compressed
}

// decode is the inverse of encode.
func decode(key, value []byte) ([]byte, error) {
	if !isRecord(key, value) || value[1] == kvstore.EncodingRaw {
		return value, nil
	}
	block := value[headBytes:]
	switch value[1] {
	case kvstore.EncodingS2:
	case kvstore.EncodingHuffman:
		buffer := buffers.Get().(*[]byte)
		defer buffers.Put(buffer)
		var err error
		if block, err = huffmanDecode(*buffer, block); err != nil {
			return nil, damaged(err)
		}
		*buffer = block[:0]
	default:
		return value, nil // package replica refuses it
	}
	size, err := s2.DecodedLen(block)
	if err == nil && size > maxRecordBytes {
		err = errors.New("it is too large")
	}
	if err != nil {
		return nil, damaged(err)
	}
	b := make([]byte, headBytes+size)
	b[0], b[1] = kvstore.RecordFormat, kvstore.EncodingRaw
	if _, err := s2.Decode(b[headBytes:], block); err != nil {
		return nil, damaged(err)
	}
	return b, nil
}
