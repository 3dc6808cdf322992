package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// kind says what a frame has.
type kind byte

const (
	kindHead    kind = 'H' // the Head, as JSON
	kindBlock   kind = 'B' // a Block: its keys, and their values
	kindTyped   kind = 'T' // a Block with sets or maps
	kindGuarded kind = 'G' // a Block with guarded keys
	kindRows    kind = 'R' // a Block with rows
	kindEnd     kind = 'E' // the Totals, as JSON, and the index of the blocks
)

func (k kind) isBlock() bool { return k == kindBlock || k == kindTyped || k.hasDatabases() }

func (k kind) hasDatabases() bool { return k == kindGuarded || k == kindRows }

// format returns the version of the format that has added the kind.
func (k kind) format() byte {
	switch k {
	case kindRows:
		return formatRows
	case kindGuarded:
		return formatGuarded
	case kindTyped:
		return formatTypes
	case kindHead, kindBlock, kindEnd:
	}
	return formatValues
}

const (
	headerBytes = 40
	// checkedBytes is the part of a header that its own checksum covers.
	checkedBytes = headerBytes - 8
	// maxSectionBytes limits a section, compressed or not. It is enough for the largest sibling set that
	// merges create, if all owners were separated, and for the index of 100 TiB.
	maxSectionBytes = (ring.MaxReplicas + 2) * id.MaxSetBytes
	// firstSectionBytes is the memory that is reserved before a section arrives. Nearly all fit.
	firstSectionBytes = 2 << 20
)

// header is the start of a frame:
//
//	0   kind, flags, and 2 zero bytes
//	4   partition
//	8   size of each of the two sections
//	16  XXH64 of each section
//	32  XXH64 of these 32 bytes
//
// Integers are in little-endian order.
type header struct {
	kind      kind
	flags     byte
	partition ring.Partition
	sizes     [2]uint32
	sums      [2]uint64
}

// flagPartial marks a block that was read from too few filled owners. It is in the block so that a resumed backup still knows.
// Releases up to 0.7 ignore the flags.
const flagPartial = 1

func (h *header) isPartial() bool { return h.flags&flagPartial != 0 }

// size returns the size of the whole frame.
func (h *header) size() int { return headerBytes + int(h.sizes[0]) + int(h.sizes[1]) }

func (h *header) append(b []byte) []byte {
	start := len(b)
	b = append(b, byte(h.kind), h.flags, 0, 0)
	b = binary.LittleEndian.AppendUint32(b, uint32(h.partition))
	for _, n := range h.sizes {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	for _, sum := range h.sums {
		b = binary.LittleEndian.AppendUint64(b, sum)
	}
	return binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b[start:]))
}

// errChecksum is the reason of all wrong checksums.
var errChecksum = errors.New("the checksum is wrong")

func parseHeader(b []byte) (h header, err error) {
	if binary.LittleEndian.Uint64(b[checkedBytes:]) != xxhash.Sum64(b[:checkedBytes]) {
		return h, errChecksum
	}
	h.kind, h.partition = kind(b[0]), ring.Partition(binary.LittleEndian.Uint32(b[4:]))
	h.flags = b[1]
	for i := range h.sizes {
		h.sizes[i] = binary.LittleEndian.Uint32(b[8+4*i:])
		h.sums[i] = binary.LittleEndian.Uint64(b[16+8*i:])
		if h.sizes[i] > maxSectionBytes {
			return h, fmt.Errorf("a section has %d bytes; at most %d are allowed", h.sizes[i], maxSectionBytes)
		}
	}
	return h, nil
}

// frame is a frame as it is stored.
type frame struct {
	header
	bytes []byte // the whole frame
}

// markPartial sets flagPartial.
func (f *frame) markPartial() {
	f.flags |= flagPartial
	copy(f.bytes, f.append(nil))
}

// readFrame reads the next frame without checking its sections. The error is io.EOF if there is none,
// and io.ErrUnexpectedEOF if it is not complete.
func readFrame(r io.Reader) (f frame, err error) {
	var head [headerBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	if f.header, err = parseHeader(head[:]); err != nil {
		return f, err
	}
	var b bytes.Buffer // grows as bytes arrive, so that a wrong size cannot reserve memory
	b.Grow(min(f.size(), firstSectionBytes))
	b.Write(head[:])
	if _, err := io.CopyN(&b, r, int64(f.size()-headerBytes)); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return f, err
	}
	f.bytes = b.Bytes()
	return f, nil
}

// readChecked is like readFrame, and also checks the checksums of both sections.
func readChecked(r io.Reader) (frame, error) {
	f, err := readFrame(r)
	for i := range f.sizes {
		if err == nil && xxhash.Sum64(f.section(i)) != f.sums[i] {
			err = errChecksum
		}
	}
	return f, err
}

// section returns a section as it is stored. It checks nothing.
func (f *frame) section(i int) []byte {
	start := headerBytes
	if i == 1 {
		start += int(f.sizes[0])
	}
	return f.bytes[start : start+int(f.sizes[i])]
}

// Codec compresses and decompresses sections. It is safe for concurrent use.
type Codec struct {
	in  *zstd.Encoder
	out *zstd.Decoder
	// afterPiece, unless it is nil, gets the time of each piece of a partition that was compressed. It may wait.
	afterPiece func(ring.Partition, time.Duration)
	values     sync.Pool // of *[]byte, for the second section of a block
}

// pieceBytes is how much of a section is compressed in one step, which takes about a millisecond.
const pieceBytes = 128 << 10

// NewCodec returns a Codec that refuses sections of more than limit bytes.
func NewCodec(limit int) *Codec {
	in, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
	if err != nil {
		panic(err) // only possible with wrong options
	}
	out, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(uint64(limit)))
	if err != nil {
		panic(err)
	}
	return &Codec{in: in, out: out}
}

// NewPacedCodec is NewCodec for a node, which calls afterPiece between its steps of compressing, so that clients are not delayed.
func NewPacedCodec(limit int, afterPiece func(ring.Partition, time.Duration)) *Codec {
	c := NewCodec(limit)
	c.afterPiece = afterPiece
	return c
}

// appendFrame appends a frame with these sections.
func (c *Codec) appendFrame(b []byte, k kind, p ring.Partition, sections [2][]byte) []byte {
	h, start := header{kind: k, partition: p}, len(b)
	b = append(b, make([]byte, headerBytes)...)
	for i, section := range sections {
		at := len(b)
		for piece := range slices.Chunk(section, pieceBytes) { // decoders join the Zstandard frames
			began := time.Now()
			b = c.in.EncodeAll(piece, b)
			if c.afterPiece != nil {
				c.afterPiece(p, time.Since(began))
			}
		}
		h.sizes[i], h.sums[i] = uint32(len(b)-at), xxhash.Sum64(b[at:])
	}
	h.append(b[:start])
	return b
}

// unpack checks and decompresses a section.
func (c *Codec) unpack(section []byte, sum uint64) ([]byte, error) {
	if xxhash.Sum64(section) != sum {
		return nil, errChecksum
	}
	out, err := c.out.DecodeAll(section, nil)
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return out, nil
}

// IsTooLarge reports whether a section has more bytes than the codec allows.
func IsTooLarge(err error) bool { return errors.Is(err, zstd.ErrDecoderSizeExceeded) }
