package logframe

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/bits"
)

// Kind is the kind of a record: a value, a tombstone, a damage mark or the rest of a value.
type Kind uint8

// The kinds, and their number.
const (
	KindSet Kind = iota
	KindDelete
	// KindDamaged marks the value of a key as lost. It replaces the record that could
	// not be read, so that no older record becomes the current one.
	KindDamaged
	// KindAppend continues the key's latest value in the same segment. Only package writeback uses it.
	KindAppend
	Kinds
)

// Record describes one write, without its value.
type Record struct {
	Key       string
	Seq       uint64 // sequence number; later writes have larger ones
	Off, Size uint32 // offset of the value in its segment, and its size
	Sum       uint32 // checksum of the value
	Kind      Kind
}

// The layout of a frame.
const (
	// alignment of frames. It reduces the offsets at which a search must look for one.
	alignment   = 8
	HeaderBytes = 40
	FooterBytes = 24
	// MaxFrameBytes limits the size of a batch. Offsets in a segment have 32 bits, and
	// a frame may begin one byte before a segment is full.
	MaxFrameBytes = 2 << 30

	frameMagic = 0x4d46534c // "LSFM"
)

//nolint:gochecknoglobals // a constant table
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Salt is the CRC-32C of the random salt of a segment. All checksums in the segment
// continue from it. So the data that a reused file has from a former segment is
// invalid.
type Salt uint32

// NewSalt returns the Salt of a random number.
func NewSalt(s uint64) Salt {
	return Salt(crc32.Update(0, castagnoli, binary.LittleEndian.AppendUint64(nil, s)))
}

// Sum returns the checksum of the data b at offset off. It adds the four bytes of off
// without crc32.Update, which would allocate them.
func (s Salt) Sum(off uint32, b []byte) uint32 {
	sum := ^uint32(s)
	for range 4 {
		sum = castagnoli[byte(sum)^byte(off)] ^ sum>>8
		off >>= 8
	}
	return crc32.Update(^sum, castagnoli, b)
}

// Position is an offset in a segment of the log.
type Position struct{ Segment, Off uint32 }

// Write is a record and its value, to be appended to a frame.
type Write struct {
	Record
	Value []byte
}

// AppendFrame appends a frame to b and sets the offsets, sizes and checksums of the
// writes. A frame stores one batch:
//
//	header  40: magic, checksum of the rest, sequence number, bytes of the
//	            table, bytes of the values, checksum of the table, padding,
//	            and up to where the log was durable when the frame was written
//	table       for each record: sequence number minus that of the frame, bytes
//	            of key, kind, bytes of value, checksum of value, key
//	values      one after the other
//	table       a second copy
//	padding     to a multiple of 8
//	footer  24: sequence number, offset of the frame, bytes of the table,
//	            checksum of the table, checksum of the footer
//
// The second table and the footer allow to read a frame from its end. So if any single
// byte is damaged, all keys of the frame are still known, and at most one value is
// lost.
func AppendFrame(b []byte, s Salt, off uint32, writes []Write) []byte {
	start := len(b)
	base := writes[0].Seq
	for i := range writes {
		base = min(base, writes[i].Seq)
	}
	b = append(b, make([]byte, HeaderBytes)...)
	sums := len(b) // start of the table
	tableBytes := 0
	for i := range writes {
		writes[i].Size = uint32(len(writes[i].Value))
		tableBytes += entryBytes(&writes[i].Record, base)
	}
	valueBytes := 0
	at := off + HeaderBytes + uint32(tableBytes)
	for i := range writes {
		w := &writes[i]
		w.Off = at
		w.Sum = s.Sum(at, w.Value)
		b = AppendEntry(b, &w.Record, base)
		at += w.Size
		valueBytes += len(w.Value)
	}
	table := b[sums:]
	tableSum := s.Sum(off, table)
	for i := range writes {
		b = append(b, writes[i].Value...)
	}
	b = append(b, b[sums:sums+tableBytes]...)
	for (len(b)-start+FooterBytes)%alignment != 0 {
		b = append(b, 0)
	}
	foot := len(b)
	b = binary.LittleEndian.AppendUint64(b, base)
	b = binary.LittleEndian.AppendUint32(b, off)
	b = binary.LittleEndian.AppendUint32(b, uint32(tableBytes))
	b = binary.LittleEndian.AppendUint32(b, tableSum)
	b = binary.LittleEndian.AppendUint32(b, s.Sum(off+uint32(foot-start), b[foot:]))

	h := b[start : start+HeaderBytes]
	binary.LittleEndian.PutUint32(h[0:], frameMagic)
	binary.LittleEndian.PutUint64(h[8:], base)
	binary.LittleEndian.PutUint32(h[16:], uint32(tableBytes))
	binary.LittleEndian.PutUint32(h[20:], uint32(valueBytes))
	binary.LittleEndian.PutUint32(h[24:], tableSum)
	setDurablePosition(h, s, off, Position{})
	return b
}

// setDurablePosition stores in the header of a frame up to where the log is durable.
// The flusher calls it for the first frame of each group.
func setDurablePosition(h []byte, s Salt, off uint32, durable Position) {
	h = h[:HeaderBytes]
	binary.LittleEndian.PutUint32(h[32:], durable.Segment)
	binary.LittleEndian.PutUint32(h[36:], durable.Off)
	binary.LittleEndian.PutUint32(h[4:], s.Sum(off, h[8:]))
}

// FrameBytes returns an upper bound of the size of a frame with these writes.
func FrameBytes(writes []Write) int {
	n := HeaderBytes + FooterBytes + alignment
	for i := range writes {
		n += 2*(len(writes[i].Key)+maxEntryBytes) + len(writes[i].Value)
	}
	return n
}

// maxEntryBytes is the largest size of a table entry, without its key.
const maxEntryBytes = binary.MaxVarintLen64 + 2*binary.MaxVarintLen32 + 1 + 4

func entryBytes(r *Record, base uint64) int {
	return uvarintBytes(r.Seq-base) + uvarintBytes(uint64(len(r.Key))) + len(r.Key) +
		1 + uvarintBytes(uint64(r.Size)) + 4
}

func uvarintBytes(x uint64) int { return (bits.Len64(x|1) + 6) / 7 }

// AppendEntry appends the table entry of a record to b.
func AppendEntry(b []byte, r *Record, base uint64) []byte {
	b = binary.AppendUvarint(b, r.Seq-base)
	b = binary.AppendUvarint(b, uint64(len(r.Key)))
	b = append(b, byte(r.Kind))
	b = binary.AppendUvarint(b, uint64(r.Size))
	b = binary.LittleEndian.AppendUint32(b, r.Sum)
	return append(b, r.Key...)
}

var errTable = errors.New("table of records is malformed")

// ReadEntry decodes the first table entry of b and returns the rest of b. text is a
// string copy of the table, and the key becomes a substring of it. b must be a suffix
// of the table.
func ReadEntry(b []byte, text string, base uint64) (r Record, rest []byte, err error) {
	delta, n := binary.Uvarint(b)
	if n <= 0 {
		return Record{}, nil, errTable
	}
	b = b[n:]
	keyBytes, n := binary.Uvarint(b)
	if n <= 0 || len(b) < n+1 {
		return Record{}, nil, errTable
	}
	r.Kind = Kind(b[n])
	b = b[n+1:]
	size, n := binary.Uvarint(b)
	if n <= 0 || size > MaxFrameBytes || r.Kind >= Kinds {
		return Record{}, nil, errTable
	}
	b = b[n:]
	if len(b) < 4 || uint64(len(b)-4) < keyBytes {
		return Record{}, nil, errTable
	}
	r.Sum = binary.LittleEndian.Uint32(b)
	key := len(text) - len(b) + 4
	r.Key = text[key : key+int(keyBytes)]
	r.Seq = base + delta
	r.Size = uint32(size)
	return r, b[4+keyBytes:], nil
}

// ReadTable decodes a table. off is the offset of the first value. valueBytes is the
// size of all values together.
func ReadTable(b []byte, base uint64, off uint32) (records []Record, valueBytes uint64, err error) {
	text := string(b)
	for len(b) > 0 {
		r, rest, err := ReadEntry(b, text, base)
		if err != nil {
			return nil, 0, err
		}
		r.Off = off + uint32(valueBytes)
		valueBytes += uint64(r.Size)
		if uint64(off)+valueBytes > MaxFrameBytes*2-1 {
			return nil, 0, errTable
		}
		records = append(records, r)
		b = rest
	}
	return records, valueBytes, nil
}

// Header is the decoded header of a frame.
type Header struct {
	Base                   uint64 // smallest sequence number in the frame
	TableBytes, ValueBytes uint32
	TableSum               uint32
	Durable                Position // the log was durable up to here
}

// readHeader decodes the frame header at offset off of the segment b. It returns false
// if there is no valid header.
func readHeader(b []byte, s Salt, off uint32) (Header, bool) {
	if uint64(off)+HeaderBytes > uint64(len(b)) {
		return Header{}, false
	}
	return ParseHeader(b[off:off+HeaderBytes], s, off)
}

// ParseHeader decodes the header h of a frame at offset off.
func ParseHeader(h []byte, s Salt, off uint32) (Header, bool) {
	if binary.LittleEndian.Uint32(h) != frameMagic || binary.LittleEndian.Uint32(h[4:]) != s.Sum(off, h[8:]) {
		return Header{}, false
	}
	return Header{
		Base:       binary.LittleEndian.Uint64(h[8:]),
		TableBytes: binary.LittleEndian.Uint32(h[16:]),
		ValueBytes: binary.LittleEndian.Uint32(h[20:]),
		TableSum:   binary.LittleEndian.Uint32(h[24:]),
		Durable: Position{
			Segment: binary.LittleEndian.Uint32(h[32:]),
			Off:     binary.LittleEndian.Uint32(h[36:]),
		},
	}, true
}

// Bytes returns the size of the whole frame.
func (h Header) Bytes() uint64 {
	n := uint64(HeaderBytes) + 2*uint64(h.TableBytes) + uint64(h.ValueBytes) + FooterBytes
	return (n + alignment - 1) / alignment * alignment
}

// Footer is the decoded footer of a frame.
type Footer struct {
	Base                        uint64
	Start, TableBytes, TableSum uint32
}

// readFooter decodes the footer of the frame that ends at offset end of the segment b.
// It returns false if there is no valid footer.
func readFooter(b []byte, s Salt, end uint32) (Footer, bool) {
	if end < SegmentHeaderBytes+HeaderBytes+FooterBytes || uint64(end) > uint64(len(b)) {
		return Footer{}, false
	}
	found, ok := ParseFooter(b[end-FooterBytes:end], s, end)
	ok = ok && found.Start >= SegmentHeaderBytes &&
		uint64(found.Start)+HeaderBytes+2*uint64(found.TableBytes)+FooterBytes <= uint64(end)
	return found, ok
}

// ParseFooter decodes the footer f of a frame that ends at offset end.
func ParseFooter(f []byte, s Salt, end uint32) (Footer, bool) {
	if binary.LittleEndian.Uint32(f[20:]) != s.Sum(end-FooterBytes, f[:20]) {
		return Footer{}, false
	}
	return Footer{
		Base:       binary.LittleEndian.Uint64(f),
		Start:      binary.LittleEndian.Uint32(f[8:]),
		TableBytes: binary.LittleEndian.Uint32(f[12:]),
		TableSum:   binary.LittleEndian.Uint32(f[16:]),
	}, true
}

// Frame is a frame that was found in a segment. It may be damaged.
type Frame struct {
	Start, End uint32
	Records    []Record
	HasRecords bool // false if both copies of the table are damaged
	Intact     bool // no byte that the format uses is damaged
}

// readFrame reads the frame with the header h at offset off. It uses the second table
// if the first one is damaged.
func readFrame(b []byte, s Salt, off uint32, h Header) Frame {
	f := Frame{Start: off, End: off + uint32(h.Bytes())}
	values := off + HeaderBytes + h.TableBytes
	first := b[off+HeaderBytes : values]
	second := b[values+h.ValueBytes : values+h.ValueBytes+h.TableBytes]
	a, b1 := s.Sum(off, first) == h.TableSum, s.Sum(off, second) == h.TableSum
	ft, ok := readFooter(b, s, f.End)
	padding := b[values+h.ValueBytes+h.TableBytes : f.End-FooterBytes]
	f.Intact = a && b1 && ok && ft.Start == off && bytes.Count(padding, []byte{0}) == len(padding)
	table := first
	if !a {
		table = second
	}
	if a || b1 {
		f.readRecords(b, s, table, h.Base, values, uint64(h.ValueBytes))
	}
	return f
}

// readFrameBackward reads a frame whose header is damaged, by its footer ft.
func readFrameBackward(b []byte, s Salt, end uint32, ft Footer) Frame {
	f := Frame{Start: ft.Start, End: end}
	values := ft.Start + HeaderBytes + ft.TableBytes
	first := b[ft.Start+HeaderBytes : values]
	for padding := uint32(0); padding < alignment && !f.HasRecords; padding++ {
		from := uint64(end) - FooterBytes - uint64(padding) - uint64(ft.TableBytes)
		if from < uint64(values) {
			break
		}
		table := b[from : from+uint64(ft.TableBytes)]
		if s.Sum(ft.Start, table) == ft.TableSum {
			f.readRecords(b, s, table, ft.Base, values, from-uint64(values))
		}
	}
	if !f.HasRecords && s.Sum(ft.Start, first) == ft.TableSum {
		f.readRecords(b, s, first, ft.Base, values, uint64(end)-FooterBytes-uint64(values))
	}
	f.Intact = false
	return f
}

// readRecords decodes a table and verifies the checksums of the values. A record whose
// value is damaged gets KindDamaged. space is the number of bytes between the tables.
func (f *Frame) readRecords(b []byte, s Salt, table []byte, base uint64, values uint32, space uint64) {
	records, valueBytes, err := ReadTable(table, base, values)
	if err != nil || valueBytes > space {
		return
	}
	for i := range records {
		r := &records[i]
		if (r.Kind == KindSet || r.Kind == KindAppend) && s.Sum(r.Off, b[r.Off:r.Off+r.Size]) != r.Sum {
			r.Kind, f.Intact = KindDamaged, false
		}
	}
	f.Records, f.HasRecords = records, true
}
