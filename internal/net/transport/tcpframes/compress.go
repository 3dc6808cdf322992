package tcpframes

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// The messages of a connection to another datacentre are one zstd stream, so that each can refer to earlier ones:
// JSON values have the same fields, and headers hardly change. A compressed message has these parts:
//
//	1 byte    streamBegins or streamGoesOn
//	4 bytes   the lower half of the XXH64 of the message, in big-endian order
//	uvarint   size of the message
//	the rest  its blocks in the stream
//
// A ping ends the stream, and both sides release its memory. So an idle connection needs none.

// The first byte of a compressed message. An uncompressed one begins with the number of a field, which is never 0.
const (
	streamGoesOn = 0x01
	streamBegins = 0x02
)

const (
	// window is how far back a message can refer, in bytes. A larger one hardly makes messages smaller.
	window = 64 << 10

	// maxWindow is the largest window that a peer may use. It limits the memory of a stream.
	maxWindow = 256 << 10

	// keepBytes is the largest buffer that a stream keeps for its next message.
	keepBytes = 64 << 10

	sumBytes = 4
)

// errDamaged means that a compressed message does not fit its stream.
var errDamaged = fmt.Errorf("%w: the compressed stream is damaged", wire.ErrInvalid)

func sumOf(message []byte) uint32 { return uint32(xxhash.Sum64(message)) }

// packer compresses the messages that are sent over a connection. It needs 0.6 MiB.
type packer struct {
	encoder *zstd.Encoder
	message []byte // the memory from alloc
	packed  bytes.Buffer
	begun   bool // the stream has a message
}

func newPacker() *packer {
	p := new(packer)
	var err error
	if p.encoder, err = zstd.NewWriter(nil,
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(window), zstd.WithEncoderConcurrency(1),
		zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false), zstd.WithAllLitEntropyCompression(true),
	); err != nil {
		panic(fmt.Sprintf("tcpframes: the options of zstd are wrong: %v", err))
	}
	return p
}

// reset begins a new stream.
func (p *packer) reset() {
	p.encoder.Reset(&p.packed)
	p.begun = false
}

// alloc returns memory for the next message.
func (p *packer) alloc(size int) []byte {
	if cap(p.message) < size || cap(p.message) > keepBytes {
		p.message = make([]byte, size)
	}
	p.message = p.message[:size]
	return p.message
}

// pack compresses the message in the memory from alloc. The result is valid until the next call. After an error the
// stream cannot go on.
func (p *packer) pack() ([]byte, error) {
	if p.packed.Cap() > keepBytes {
		p.packed = bytes.Buffer{}
	}
	p.packed.Reset()
	kind := byte(streamGoesOn)
	if !p.begun {
		kind, p.begun = streamBegins, true
	}
	head := binary.BigEndian.AppendUint32([]byte{kind}, sumOf(p.message))
	p.packed.Write(binary.AppendUvarint(head, uint64(len(p.message))))
	if _, err := p.encoder.Write(p.message); err != nil {
		return nil, err
	}
	err := p.encoder.Flush()
	return p.packed.Bytes(), err
}

// unpacker decompresses the messages that are received over a connection.
type unpacker struct {
	decoder *zstd.Decoder
	packed  bytes.Reader // the rest of the current message
	message []byte
	begun   bool
}

func newUnpacker() *unpacker {
	u := new(unpacker)
	var err error
	if u.decoder, err = zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow),
	); err != nil {
		panic(fmt.Sprintf("tcpframes: the options of zstd are wrong: %v", err))
	}
	return u
}

// unpack returns the message in b. It is valid until the next call. After an error the stream cannot go on.
func (u *unpacker) unpack(b []byte) ([]byte, error) {
	kind, b := b[0], b[1:]
	if len(b) < sumBytes {
		return nil, fmt.Errorf("%w: %w", errDamaged, io.ErrUnexpectedEOF)
	}
	sum, b := binary.BigEndian.Uint32(b), b[sumBytes:]
	size, n := binary.Uvarint(b)
	if n <= 0 || size > maxFrame {
		return nil, fmt.Errorf("%w: a message has %d bytes; the limit is %d", errDamaged, size, maxFrame)
	}
	u.packed.Reset(b[n:])
	if kind == streamBegins {
		u.begun = true
		if err := u.decoder.Reset(&u.packed); err != nil {
			return nil, fmt.Errorf("%w: %w", errDamaged, err)
		}
	}
	if !u.begun {
		return nil, fmt.Errorf("%w: it has no beginning", errDamaged)
	}
	if cap(u.message) < int(size) || cap(u.message) > keepBytes {
		u.message = make([]byte, size)
	}
	u.message = u.message[:size]
	if _, err := io.ReadFull(u.decoder, u.message); err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if u.packed.Len() > 0 || sumOf(u.message) != sum {
		return nil, fmt.Errorf("%w: %w", errDamaged, errChecksum)
	}
	return u.message, nil
}

var errChecksum = errors.New("a checksum is wrong")

// reset ends the stream.
func (u *unpacker) reset() {
	u.begun = false
	u.packed.Reset(nil)
}
