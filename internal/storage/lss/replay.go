package lss

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// segmentHeaderBytes is the size of a segment's header, and the offset of its first
// frame. The header identifies the file to people and to Check. The engine uses the
// manifest.
const segmentHeaderBytes = 64

const (
	segmentMagic = "lss segment\n"
	// segmentVersion is the version of the frame format.
	segmentVersion = 1
)

// appendSegmentHeader appends the header of a segment to b.
func appendSegmentHeader(b []byte, id uint32, saltText uint64) []byte {
	start := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, segmentVersion)
	b = binary.LittleEndian.AppendUint32(b, id)
	b = binary.LittleEndian.AppendUint64(b, saltText)
	b = binary.LittleEndian.AppendUint32(b, newSalt(saltText).sum(0, b[start:]))
	return append(b, make([]byte, segmentHeaderBytes-(len(b)-start))...)
}

// segmentHeaderIntact reports whether b begins with the header of that segment.
func segmentHeaderIntact(b []byte, id uint32, saltText uint64) bool {
	return bytes.HasPrefix(b, appendSegmentHeader(nil, id, saltText))
}

// span is a part of a segment: a frame, or an unreadable range of bytes.
type span struct {
	frame
	unreadable bool
}

// parseFrames splits the segment b into frames and unreadable ranges. It stops at
// offset end, or after the last frame if end is 0. durable has the positions from the
// frame headers, up to which the log was durable.
func parseFrames(b []byte, s salt, end uint32) (found []span, durable []position) {
	limit := uint32(min(uint64(len(b)), 1<<32-1))
	if end != 0 {
		limit = min(limit, end)
	}
	b = b[:limit]
	for off := uint32(segmentHeaderBytes); off < limit; {
		if h, ok := frameAt(b, s, off); ok {
			f := readFrame(b, s, off, h)
			found = append(found, span{frame: f})
			durable = append(durable, h.durable)
			off = f.end
			continue
		}
		next, ok := findFrame(b, s, off+alignment)
		if !ok {
			if end == 0 {
				found = append(found, span{unreadable: true, frame: frame{start: off, end: limit}})
				break
			}
			next = end
		}
		found = append(found, parseBackward(b, s, off, next)...)
		off = next
	}
	return found, durable
}

// reparseEnd returns the spans of a segment that is not sealed. If the headers of its last
// frames are damaged, and another segment says where these frames end, it parses them backward
// from there.
func reparseEnd(found []span, b []byte, s salt, durable uint32) []span {
	if n := len(found); n > 0 && found[n-1].unreadable && found[n-1].start < durable {
		found, _ = parseFrames(b, s, durable)
	}
	return found
}

// frameAt returns the header of the frame at offset off. It returns false if there is
// none, or if the frame does not end within b.
func frameAt(b []byte, s salt, off uint32) (header, bool) {
	h, ok := readHeader(b, s, off)
	return h, ok && uint64(off)+h.bytes() <= uint64(len(b))
}

// findFrame returns the offset of the first frame at or after offset from.
func findFrame(b []byte, s salt, from uint32) (uint32, bool) {
	var magic [4]byte
	binary.LittleEndian.PutUint32(magic[:], frameMagic)
	for at := uint64(from); at < uint64(len(b)); {
		i := bytes.Index(b[at:], magic[:])
		if i < 0 {
			return 0, false
		}
		at += uint64(i)
		if at%alignment == 0 {
			if _, ok := frameAt(b, s, uint32(at)); ok {
				return uint32(at), true
			}
		}
		at++
	}
	return 0, false
}

// parseBackward parses the bytes between two frames from their end, by the footers of
// the frames whose headers are damaged.
func parseBackward(b []byte, s salt, from, to uint32) []span {
	var found []span
	for to > from {
		ft, ok := readFooter(b, s, to)
		if !ok || ft.start < from {
			found = append([]span{{unreadable: true, frame: frame{start: from, end: to}}}, found...)
			break
		}
		found = append([]span{{frame: readFrameBackward(b, s, to, ft)}}, found...)
		to = ft.start
	}
	return found
}

// contents is the result of recoverRecords.
type contents struct {
	records []record
	end     uint32 // offset of the end of the last valid frame
	damaged int    // number of records whose value is lost
}

// recoverRecords determines the valid records of a segment. Frames up to the offset
// durable were written completely, so anything wrong there is damage. It costs one
// value if the keys of the frame are known, and is an error if they are not. Later
// frames may be torn writes. They are valid up to the first one that is not intact.
func recoverRecords(found []span, durable uint32) (contents, error) {
	c := contents{end: segmentHeaderBytes}
	for i := range found {
		f := &found[i]
		certain := f.end <= durable
		switch {
		case !certain && (f.unreadable || !f.intact):
			return c, nil
		case f.unreadable || !f.hasRecords:
			return c, fmt.Errorf("%w: the bytes %d to %d are unreadable, so the keys that were written there are unknown",
				storage.ErrDamaged, f.start, f.end)
		}
		for _, r := range f.records {
			if r.kind == kindDamaged && r.size > 0 {
				c.damaged++
			}
		}
		c.records = append(c.records, f.records...)
		c.end = f.end
	}
	return c, nil
}
