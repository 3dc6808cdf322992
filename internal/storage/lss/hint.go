package lss

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

var errHint = errors.New("hint file is malformed")

const (
	hintMagic   = "lss hint\n\x00\x00\x00"
	hintVersion = 1
	// hintHeaderBytes is the size of magic, version, segment ID, salt, end of the
	// segment, number of records, and smallest and largest sequence number.
	hintHeaderBytes = len(hintMagic) + 4 + 4 + 8 + 4 + 4 + 8 + 8
	// hintEntryBytes is the smallest size of an entry.
	hintEntryBytes = 3 + 1 + 4 + 4
)

// hint is the content of a hint file: the records of a sealed segment, ordered by key
// and then by sequence number.
type hint struct {
	segment        uint32
	salt           uint64
	end            uint32 // offset of the end of the last frame
	minSeq, maxSeq uint64
	records        []logframe.Record
}

// newHint returns the hint of a segment. It sorts records in place.
func newHint(segment uint32, saltText uint64, end uint32, records []logframe.Record) hint {
	h := hint{segment: segment, salt: saltText, end: end, records: records}
	for i, r := range records {
		if i == 0 {
			h.minSeq, h.maxSeq = r.Seq, r.Seq
		}
		h.minSeq, h.maxSeq = min(h.minSeq, r.Seq), max(h.maxSeq, r.Seq)
	}
	sortByKey(records)
	return h
}

// sortByKey sorts records in the order of byKey. Most keys of a store have a long
// common prefix. So it first compares the eight bytes after the common prefix, and
// compares whole keys only if these are equal. This avoids most accesses to keys, which
// are spread over the memory and would be most of the cost of sealing a segment.
func sortByKey(records []logframe.Record) {
	type ref struct {
		head uint64
		at   uint32
	}
	common := commonBytes(records)
	refs := make([]ref, len(records))
	for i := range records {
		var head [8]byte
		copy(head[:], records[i].Key[common:])
		refs[i] = ref{binary.BigEndian.Uint64(head[:]), uint32(i)}
	}
	slices.SortFunc(refs, func(a, b ref) int {
		if c := cmp.Compare(a.head, b.head); c != 0 {
			return c
		}
		return byKey(records[a.at], records[b.at])
	})
	sorted := make([]logframe.Record, len(records))
	for i, r := range refs {
		sorted[i] = records[r.at]
	}
	copy(records, sorted)
}

// commonBytes returns the length of the longest common prefix of all keys.
func commonBytes(records []logframe.Record) int {
	if len(records) == 0 {
		return 0
	}
	first := records[0].Key
	common := len(first)
	for i := range records {
		key := records[i].Key
		common = min(common, len(key))
		for key[:common] != first[:common] {
			common--
		}
	}
	return common
}

// byKey compares records by key, and then by sequence number.
func byKey(a, b logframe.Record) int {
	if c := strings.Compare(a.Key, b.Key); c != 0 {
		return c
	}
	return cmp.Compare(a.Seq, b.Seq)
}

func (h hint) encode() []byte {
	size := hintHeaderBytes + 4
	for i := range h.records {
		size += len(h.records[i].Key) + 2*binary.MaxVarintLen32 + binary.MaxVarintLen64 + 1 + 8
	}
	b := append(make([]byte, 0, size), hintMagic...)
	b = binary.LittleEndian.AppendUint32(b, hintVersion)
	b = binary.LittleEndian.AppendUint32(b, h.segment)
	b = binary.LittleEndian.AppendUint64(b, h.salt)
	b = binary.LittleEndian.AppendUint32(b, h.end)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(h.records)))
	b = binary.LittleEndian.AppendUint64(b, h.minSeq)
	b = binary.LittleEndian.AppendUint64(b, h.maxSeq)
	for i := range h.records {
		r := &h.records[i]
		b = logframe.AppendEntry(b, r, h.minSeq)
		b = binary.LittleEndian.AppendUint32(b, r.Off)
	}
	return binary.LittleEndian.AppendUint32(b, synced.Checksum(0, b))
}

// decodeHint decodes a hint file that must be that of this segment.
func (u manifestEntry) decodeHint(b []byte) (hint, error) {
	h, err := decodeHint(b)
	if err != nil || h.segment != u.id || h.salt != u.salt || h.end != u.end {
		return hint{}, errHint
	}
	return h, nil
}

// decodeHint decodes a hint file. All keys are substrings of one string.
func decodeHint(b []byte) (hint, error) {
	if len(b) < hintHeaderBytes+4 || string(b[:len(hintMagic)]) != hintMagic {
		return hint{}, errHint
	}
	body := b[:len(b)-4]
	if synced.Checksum(0, body) != binary.LittleEndian.Uint32(b[len(body):]) {
		return hint{}, errHint
	}
	f := body[len(hintMagic):]
	if binary.LittleEndian.Uint32(f) != hintVersion {
		return hint{}, errHint
	}
	h := hint{
		segment: binary.LittleEndian.Uint32(f[4:]),
		salt:    binary.LittleEndian.Uint64(f[8:]),
		end:     binary.LittleEndian.Uint32(f[16:]),
		minSeq:  binary.LittleEndian.Uint64(f[24:]),
		maxSeq:  binary.LittleEndian.Uint64(f[32:]),
	}
	count := binary.LittleEndian.Uint32(f[20:])
	rest := body[hintHeaderBytes:]
	if uint64(count)*hintEntryBytes > uint64(len(rest)) {
		return hint{}, errHint
	}
	h.records = make([]logframe.Record, 0, count)
	text := string(rest)
	for range count {
		r, after, err := logframe.ReadEntry(rest, text, h.minSeq)
		if err != nil || len(after) < 4 {
			return hint{}, errHint
		}
		r.Off = binary.LittleEndian.Uint32(after)
		rest = after[4:]
		if r.Seq > h.maxSeq || uint64(r.Off)+uint64(r.Size) > uint64(h.end) || r.Off < logframe.SegmentHeaderBytes {
			return hint{}, errHint
		}
		h.records = append(h.records, r)
	}
	if len(rest) != 0 || !slices.IsSortedFunc(h.records, byKey) {
		return hint{}, errHint
	}
	return h, nil
}
