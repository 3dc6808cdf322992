package lss

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/bits"
)

// kind is the kind of a record: a value, a tombstone or a damage mark.
type kind uint8

const (
	kindSet kind = iota
	kindDelete
	// kindDamaged marks the value of a key as lost. It replaces the record that could
	// not be read, so that no older record becomes the current one.
	kindDamaged
	kinds
)

// record describes one write, without its value.
type record struct {
	key       string
	seq       uint64 // sequence number; later writes have larger ones
	off, size uint32 // offset of the value in its segment, and its size
	sum       uint32 // checksum of the value
	kind      kind
}

const (
	// alignment of frames. It reduces the offsets at which a search must look for one.
	alignment   = 8
	headerBytes = 40
	footerBytes = 24
	// maxFrameBytes limits the size of a batch. Offsets in a segment have 32 bits, and
	// a frame may begin one byte before a segment is full.
	maxFrameBytes = 2 << 30

	frameMagic = 0x4d46534c // "LSFM"
)

//nolint:gochecknoglobals // a constant table
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// salt is the CRC-32C of the random salt of a segment. All checksums in the segment
// continue from it. So the data that a reused file has from a former segment is
// invalid.
type salt uint32

func newSalt(s uint64) salt {
	return salt(crc32.Update(0, castagnoli, binary.LittleEndian.AppendUint64(nil, s)))
}

// sum returns the checksum of the data b at offset off. It adds the four bytes of off
// without crc32.Update, which would allocate them.
func (s salt) sum(off uint32, b []byte) uint32 {
	sum := ^uint32(s)
	for range 4 {
		sum = castagnoli[byte(sum)^byte(off)] ^ sum>>8
		off >>= 8
	}
	return crc32.Update(^sum, castagnoli, b)
}

// position is an offset in a segment of the log.
type position struct{ segment, off uint32 }

// write is a record and its value, to be appended to a frame.
type write struct {
	record
	value []byte
}

// appendFrame appends a frame to b and sets the offsets, sizes and checksums of the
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
func appendFrame(b []byte, s salt, off uint32, writes []write) []byte {
	start := len(b)
	base := writes[0].seq
	for i := range writes {
		base = min(base, writes[i].seq)
	}
	b = append(b, make([]byte, headerBytes)...)
	sums := len(b) // start of the table
	tableBytes := 0
	for i := range writes {
		writes[i].size = uint32(len(writes[i].value))
		tableBytes += entryBytes(&writes[i].record, base)
	}
	valueBytes := 0
	at := off + headerBytes + uint32(tableBytes)
	for i := range writes {
		w := &writes[i]
		w.off = at
		w.sum = s.sum(at, w.value)
		b = appendEntry(b, &w.record, base)
		at += w.size
		valueBytes += len(w.value)
	}
	table := b[sums:]
	tableSum := s.sum(off, table)
	for i := range writes {
		b = append(b, writes[i].value...)
	}
	b = append(b, b[sums:sums+tableBytes]...)
	for (len(b)-start+footerBytes)%alignment != 0 {
		b = append(b, 0)
	}
	foot := len(b)
	b = binary.LittleEndian.AppendUint64(b, base)
	b = binary.LittleEndian.AppendUint32(b, off)
	b = binary.LittleEndian.AppendUint32(b, uint32(tableBytes))
	b = binary.LittleEndian.AppendUint32(b, tableSum)
	b = binary.LittleEndian.AppendUint32(b, s.sum(off+uint32(foot-start), b[foot:]))

	h := b[start : start+headerBytes]
	binary.LittleEndian.PutUint32(h[0:], frameMagic)
	binary.LittleEndian.PutUint64(h[8:], base)
	binary.LittleEndian.PutUint32(h[16:], uint32(tableBytes))
	binary.LittleEndian.PutUint32(h[20:], uint32(valueBytes))
	binary.LittleEndian.PutUint32(h[24:], tableSum)
	setDurablePosition(h, s, off, position{})
	return b
}

// setDurablePosition stores in the header of a frame up to where the log is durable.
// The flusher calls it for the first frame of each group.
func setDurablePosition(h []byte, s salt, off uint32, durable position) {
	h = h[:headerBytes]
	binary.LittleEndian.PutUint32(h[32:], durable.segment)
	binary.LittleEndian.PutUint32(h[36:], durable.off)
	binary.LittleEndian.PutUint32(h[4:], s.sum(off, h[8:]))
}

// frameBytes returns an upper bound of the size of a frame with these writes.
func frameBytes(writes []write) int {
	n := headerBytes + footerBytes + alignment
	for i := range writes {
		n += 2*(len(writes[i].key)+maxEntryBytes) + len(writes[i].value)
	}
	return n
}

// maxEntryBytes is the largest size of a table entry, without its key.
const maxEntryBytes = binary.MaxVarintLen64 + 2*binary.MaxVarintLen32 + 1 + 4

func entryBytes(r *record, base uint64) int {
	return uvarintBytes(r.seq-base) + uvarintBytes(uint64(len(r.key))) + len(r.key) +
		1 + uvarintBytes(uint64(r.size)) + 4
}

func uvarintBytes(x uint64) int { return (bits.Len64(x|1) + 6) / 7 }

func appendEntry(b []byte, r *record, base uint64) []byte {
	b = binary.AppendUvarint(b, r.seq-base)
	b = binary.AppendUvarint(b, uint64(len(r.key)))
	b = append(b, byte(r.kind))
	b = binary.AppendUvarint(b, uint64(r.size))
	b = binary.LittleEndian.AppendUint32(b, r.sum)
	return append(b, r.key...)
}

var (
	errTable = errors.New("table of records is malformed")
	errHint  = errors.New("hint file is malformed")
)

// readEntry decodes the first table entry of b and returns the rest of b. text is a
// string copy of the table, and the key becomes a substring of it. b must be a suffix
// of the table.
func readEntry(b []byte, text string, base uint64) (r record, rest []byte, err error) {
	delta, n := binary.Uvarint(b)
	if n <= 0 {
		return record{}, nil, errTable
	}
	b = b[n:]
	keyBytes, n := binary.Uvarint(b)
	if n <= 0 || len(b) < n+1 {
		return record{}, nil, errTable
	}
	r.kind = kind(b[n])
	b = b[n+1:]
	size, n := binary.Uvarint(b)
	if n <= 0 || size > maxFrameBytes || r.kind >= kinds {
		return record{}, nil, errTable
	}
	b = b[n:]
	if len(b) < 4 || uint64(len(b)-4) < keyBytes {
		return record{}, nil, errTable
	}
	r.sum = binary.LittleEndian.Uint32(b)
	key := len(text) - len(b) + 4
	r.key = text[key : key+int(keyBytes)]
	r.seq = base + delta
	r.size = uint32(size)
	return r, b[4+keyBytes:], nil
}

// readTable decodes a table. off is the offset of the first value. valueBytes is the
// size of all values together.
func readTable(b []byte, base uint64, off uint32) (records []record, valueBytes uint64, err error) {
	text := string(b)
	for len(b) > 0 {
		r, rest, err := readEntry(b, text, base)
		if err != nil {
			return nil, 0, err
		}
		r.off = off + uint32(valueBytes)
		valueBytes += uint64(r.size)
		if uint64(off)+valueBytes > maxFrameBytes*2-1 {
			return nil, 0, errTable
		}
		records = append(records, r)
		b = rest
	}
	return records, valueBytes, nil
}

// header is the decoded header of a frame.
type header struct {
	base                   uint64 // smallest sequence number in the frame
	tableBytes, valueBytes uint32
	tableSum               uint32
	durable                position // the log was durable up to here
}

// readHeader decodes the frame header at offset off of the segment b. It returns false
// if there is no valid header.
func readHeader(b []byte, s salt, off uint32) (header, bool) {
	if uint64(off)+headerBytes > uint64(len(b)) {
		return header{}, false
	}
	return parseHeader(b[off:off+headerBytes], s, off)
}

// parseHeader decodes the header h of a frame at offset off.
func parseHeader(h []byte, s salt, off uint32) (header, bool) {
	if binary.LittleEndian.Uint32(h) != frameMagic || binary.LittleEndian.Uint32(h[4:]) != s.sum(off, h[8:]) {
		return header{}, false
	}
	return header{
		base:       binary.LittleEndian.Uint64(h[8:]),
		tableBytes: binary.LittleEndian.Uint32(h[16:]),
		valueBytes: binary.LittleEndian.Uint32(h[20:]),
		tableSum:   binary.LittleEndian.Uint32(h[24:]),
		durable: position{
			segment: binary.LittleEndian.Uint32(h[32:]),
			off:     binary.LittleEndian.Uint32(h[36:]),
		},
	}, true
}

// bytes returns the size of the whole frame.
func (h header) bytes() uint64 {
	n := uint64(headerBytes) + 2*uint64(h.tableBytes) + uint64(h.valueBytes) + footerBytes
	return (n + alignment - 1) / alignment * alignment
}

// footer is the decoded footer of a frame.
type footer struct {
	base                        uint64
	start, tableBytes, tableSum uint32
}

// readFooter decodes the footer of the frame that ends at offset end of the segment b.
// It returns false if there is no valid footer.
func readFooter(b []byte, s salt, end uint32) (footer, bool) {
	if end < segmentHeaderBytes+headerBytes+footerBytes || uint64(end) > uint64(len(b)) {
		return footer{}, false
	}
	found, ok := parseFooter(b[end-footerBytes:end], s, end)
	ok = ok && found.start >= segmentHeaderBytes &&
		uint64(found.start)+headerBytes+2*uint64(found.tableBytes)+footerBytes <= uint64(end)
	return found, ok
}

// parseFooter decodes the footer f of a frame that ends at offset end.
func parseFooter(f []byte, s salt, end uint32) (footer, bool) {
	if binary.LittleEndian.Uint32(f[20:]) != s.sum(end-footerBytes, f[:20]) {
		return footer{}, false
	}
	return footer{
		base:       binary.LittleEndian.Uint64(f),
		start:      binary.LittleEndian.Uint32(f[8:]),
		tableBytes: binary.LittleEndian.Uint32(f[12:]),
		tableSum:   binary.LittleEndian.Uint32(f[16:]),
	}, true
}

// frame is a frame that was found in a segment. It may be damaged.
type frame struct {
	start, end uint32
	records    []record
	hasRecords bool // false if both copies of the table are damaged
	intact     bool // no byte that the format uses is damaged
}

// readFrame reads the frame with the header h at offset off. It uses the second table
// if the first one is damaged.
func readFrame(b []byte, s salt, off uint32, h header) frame {
	f := frame{start: off, end: off + uint32(h.bytes())}
	values := off + headerBytes + h.tableBytes
	first := b[off+headerBytes : values]
	second := b[values+h.valueBytes : values+h.valueBytes+h.tableBytes]
	a, b1 := s.sum(off, first) == h.tableSum, s.sum(off, second) == h.tableSum
	ft, ok := readFooter(b, s, f.end)
	padding := b[values+h.valueBytes+h.tableBytes : f.end-footerBytes]
	f.intact = a && b1 && ok && ft.start == off && bytes.Count(padding, []byte{0}) == len(padding)
	table := first
	if !a {
		table = second
	}
	if a || b1 {
		f.readRecords(b, s, table, h.base, values, uint64(h.valueBytes))
	}
	return f
}

// readFrameBackward reads a frame whose header is damaged, by its footer ft.
func readFrameBackward(b []byte, s salt, end uint32, ft footer) frame {
	f := frame{start: ft.start, end: end}
	values := ft.start + headerBytes + ft.tableBytes
	first := b[ft.start+headerBytes : values]
	for padding := uint32(0); padding < alignment && !f.hasRecords; padding++ {
		from := uint64(end) - footerBytes - uint64(padding) - uint64(ft.tableBytes)
		if from < uint64(values) {
			break
		}
		table := b[from : from+uint64(ft.tableBytes)]
		if s.sum(ft.start, table) == ft.tableSum {
			f.readRecords(b, s, table, ft.base, values, from-uint64(values))
		}
	}
	if !f.hasRecords && s.sum(ft.start, first) == ft.tableSum {
		f.readRecords(b, s, first, ft.base, values, uint64(end)-footerBytes-uint64(values))
	}
	f.intact = false
	return f
}

// readRecords decodes a table and verifies the checksums of the values. A record whose
// value is damaged gets kindDamaged. space is the number of bytes between the tables.
func (f *frame) readRecords(b []byte, s salt, table []byte, base uint64, values uint32, space uint64) {
	records, valueBytes, err := readTable(table, base, values)
	if err != nil || valueBytes > space {
		return
	}
	for i := range records {
		r := &records[i]
		if r.kind == kindSet && s.sum(r.off, b[r.off:r.off+r.size]) != r.sum {
			r.kind, f.intact = kindDamaged, false
		}
	}
	f.records, f.hasRecords = records, true
}
