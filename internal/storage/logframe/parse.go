package logframe

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// SegmentHeaderBytes is the offset of the first frame in a segment.
const SegmentHeaderBytes = 64

// Span is a part of a segment: a frame, or an unreadable range of bytes.
type Span struct {
	Frame
	Unreadable bool
}

// ParseFrames splits the segment b into frames and unreadable ranges. It stops at
// offset end, or after the last frame if end is 0. durable has the positions from the
// frame headers, up to which the log was durable.
func ParseFrames(b []byte, s Salt, end uint32) (found []Span, durable []Position) {
	limit := uint32(min(uint64(len(b)), 1<<32-1))
	if end != 0 {
		limit = min(limit, end)
	}
	b = b[:limit]
	for off := uint32(SegmentHeaderBytes); off < limit; {
		if h, ok := frameAt(b, s, off); ok {
			f := readFrame(b, s, off, h)
			found = append(found, Span{Frame: f})
			durable = append(durable, h.Durable)
			off = f.End
			continue
		}
		next, ok := findFrame(b, s, off+alignment)
		if !ok {
			if end == 0 {
				found = append(found, Span{Unreadable: true, Start: off, End: limit})
				break
			}
			next = end
		}
		found = append(found, parseBackward(b, s, off, next)...)
		off = next
	}
	return found, durable
}

// ReparseEnd returns the spans of a segment that is not sealed. If the headers of its last
// frames are damaged, and another segment says where these frames end, it parses them backward
// from there.
func ReparseEnd(found []Span, b []byte, s Salt, durable uint32) []Span {
	if n := len(found); n > 0 && found[n-1].Unreadable && found[n-1].Start < durable {
		found, _ = ParseFrames(b, s, durable)
	}
	return found
}

// frameAt returns the header of the frame at offset off. It returns false if there is
// none, or if the frame does not end within b.
func frameAt(b []byte, s Salt, off uint32) (Header, bool) {
	h, ok := readHeader(b, s, off)
	return h, ok && uint64(off)+h.Bytes() <= uint64(len(b))
}

// findFrame returns the offset of the first frame at or after offset from.
func findFrame(b []byte, s Salt, from uint32) (uint32, bool) {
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
func parseBackward(b []byte, s Salt, from, to uint32) []Span {
	var found []Span
	for to > from {
		ft, ok := readFooter(b, s, to)
		if !ok || ft.Start < from {
			found = append([]Span{{Unreadable: true, Start: from, End: to}}, found...)
			break
		}
		found = append([]Span{{Frame: readFrameBackward(b, s, to, ft)}}, found...)
		to = ft.Start
	}
	return found
}

// Contents is the result of RecoverRecords.
type Contents struct {
	Records []Record
	End     uint32 // offset of the end of the last valid frame
	Damaged int    // number of records whose value is lost
}

// RecoverRecords determines the valid records of a segment. Frames up to the offset
// durable were written completely, so anything wrong there is damage. It costs one
// value if the keys of the frame are known, and is an error if they are not. Later
// frames may be torn writes. They are valid up to the first one that is not intact.
func RecoverRecords(found []Span, durable uint32) (Contents, error) {
	c := Contents{End: SegmentHeaderBytes}
	for i := range found {
		f := &found[i]
		certain := f.End <= durable
		switch {
		case !certain && (f.Unreadable || !f.Intact):
			return c, nil
		case f.Unreadable || !f.HasRecords:
			return c, fmt.Errorf("%w: the bytes %d to %d are unreadable, so the keys that were written there are unknown",
				storage.ErrDamaged, f.Start, f.End)
		}
		for _, r := range f.Records {
			if r.Kind == KindDamaged && r.Size > 0 {
				c.Damaged++
			}
		}
		c.Records = append(c.Records, f.Records...)
		c.End = f.End
	}
	return c, nil
}
