package lss

import (
	"bytes"
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
)

const (
	segmentMagic = "lss segment\n"
	// segmentVersion is the version of the frame format.
	segmentVersion = 1
)

// appendSegmentHeader appends the header of a segment to b. The header identifies the file to people and to Check. The engine uses
// the manifest.
func appendSegmentHeader(b []byte, id uint32, saltText uint64) []byte {
	start := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, segmentVersion)
	b = binary.LittleEndian.AppendUint32(b, id)
	b = binary.LittleEndian.AppendUint64(b, saltText)
	b = binary.LittleEndian.AppendUint32(b, logframe.NewSalt(saltText).Sum(0, b[start:]))
	return append(b, make([]byte, logframe.SegmentHeaderBytes-(len(b)-start))...)
}

// segmentHeaderIntact reports whether b begins with the header of that segment.
func segmentHeaderIntact(b []byte, id uint32, saltText uint64) bool {
	return bytes.HasPrefix(b, appendSegmentHeader(nil, id, saltText))
}
