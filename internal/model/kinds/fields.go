package kinds

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A stored set or hash has fieldsFormat, and then its fields in the order of their names. Each has a name and a value, and each of
// these begins with its length as a varint. The members of a set have empty values. order.go has the other form of small hashes.

// StoredFields is a stored set or hash without its first byte. Backups have ordinary sets and maps in this form too. Its methods walk
// over the fields, and decode only those that they return. Arguments with fields must be sorted by name, and have no name twice.
type StoredFields []byte

// damaged is the offset that the methods of StoredFields return if a field is cut off.
const damaged = -1

// seekStride is the distance of the fields whose names a search compares at first. Comparing takes longer than skipping.
const seekStride = 16

// fieldAt returns the field that begins at an offset, and the offset of the next one, or damaged.
func (s StoredFields) fieldAt(at int) (name, value []byte, next int) {
	size, n := binary.Uvarint(s[at:])
	if n <= 0 || size > uint64(len(s)-at-n) {
		return nil, nil, damaged
	}
	name = s[at+n : at+n+int(size)]
	at += n + int(size)
	size, n = binary.Uvarint(s[at:])
	if n <= 0 || size > uint64(len(s)-at-n) {
		return nil, nil, damaged
	}
	next = at + n + int(size)
	return name, s[at+n : next], next
}

// skip passes up to n fields from an offset on. It returns the offset behind them, or damaged, and their number.
func (s StoredFields) skip(at, n int) (next, skipped int) {
	for ; skipped < n && at < len(s); skipped++ {
		// Most lengths have one byte. Reading these directly halves the time of a search.
		if valueAt := at + 1 + int(s[at]); valueAt < len(s) && s[at]|s[valueAt] < 0x80 {
			at = valueAt + 1 + int(s[valueAt])
		} else if _, _, at = s.fieldAt(at); at == damaged {
			return damaged, 0
		}
	}
	if at > len(s) {
		return damaged, 0
	}
	return at, skipped
}

// Count returns the number of fields. valid is false if one is cut off.
func (s StoredFields) Count() (n int, valid bool) {
	end, n := s.skip(0, len(s))
	return n, end != damaged
}

// approach returns the offset of a field that is at most seekStride fields before the place of a name. It begins at an offset.
func (s StoredFields) approach(at int, wanted []byte) int {
	for {
		ahead, _ := s.skip(at, seekStride)
		if ahead == damaged {
			return at
		}
		if name, _, next := s.fieldAt(ahead); next == damaged || bytes.Compare(name, wanted) > 0 { // the end counts as damaged
			return at
		}
		at = ahead
	}
}

// seek looks for a name from an offset on, and returns the offsets at which its field begins and ends. If the name is missing, both are
// the offset at which it belongs, or damaged.
func (s StoredFields) seek(at int, wanted []byte) (from, to int) {
	for at = s.approach(at, wanted); at < len(s); {
		name, _, next := s.fieldAt(at)
		if next == damaged {
			return damaged, damaged
		}
		switch bytes.Compare(name, wanted) {
		case 0:
			return at, next
		case 1:
			return at, at
		}
		at = next
	}
	return at, at
}

// Pick returns the fields that have one of the names of wanted. valid is false if it has met a field that is cut off.
func (s StoredFields) Pick(wanted []types.Field) (found []types.Field, valid bool) {
	at := 0
	for _, f := range wanted {
		from, to := s.seek(at, f.Name)
		if from == damaged {
			return nil, false
		}
		if from < to {
			name, value, _ := s.fieldAt(from)
			found = append(found, types.Field{Name: name, Value: value})
		}
		at = to
	}
	return found, true
}

// AtRanks returns the fields with some different ranks, in the order of the argument. s must not be damaged.
func (s StoredFields) AtRanks(ranks []int) []types.Field {
	byRank := make(map[int]types.Field, len(ranks))
	at, reached := 0, 0
	for _, rank := range slices.Sorted(slices.Values(ranks)) {
		at, _ = s.skip(at, rank-reached)
		reached = rank
		name, value, _ := s.fieldAt(at)
		byRank[rank] = types.Field{Name: name, Value: value}
	}
	chosen := make([]types.Field, len(ranks))
	for i, rank := range ranks {
		chosen[i] = byRank[rank]
	}
	return chosen
}

// With returns the stored form in which some fields are added or replaced, and the number of replaced ones. s must not be damaged.
// The result uses the memory of spare if that is large enough.
func (s StoredFields) With(spare []byte, changed []types.Field) (data []byte, replaced int) {
	return s.replace(spare, changed, appendField)
}

// Without is like With, but removes the fields with these names.
func (s StoredFields) Without(spare []byte, names []types.Field) (data []byte, removed int) {
	return s.replace(spare, names, func(b []byte, _ types.Field) []byte { return b })
}

// A new value has 1/spareShare of spare capacity, so that its memory is enough for a later one.
const spareShare = 256

// replace returns the stored form in which each of some names is replaced by what write appends for it, and the number of names
// that s had.
func (s StoredFields) replace(spare []byte, changed []types.Field, write func([]byte, types.Field) []byte) (data []byte, found int) {
	if size := len(s) + maxFieldsSize(changed); cap(spare) < size {
		spare = make([]byte, 0, size+size/spareShare)
	}
	data = append(spare[:0], fieldsFormat)
	at := 0
	for _, f := range changed {
		from, to := s.seek(at, f.Name)
		if from < to {
			found++
		}
		data = write(append(data, s[at:from]...), f)
		at = to
	}
	return append(data, s[at:]...), found
}

func appendField(b []byte, f types.Field) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(f.Name))), f.Name...)
	return append(binary.AppendUvarint(b, uint64(len(f.Value))), f.Value...)
}

// maxFieldsSize returns enough bytes for the stored form of fields.
func maxFieldsSize(fields []types.Field) int {
	size := 1
	for i := range fields {
		size += len(fields[i].Name) + len(fields[i].Value) + 2*binary.MaxVarintLen32
	}
	return size
}

// NewStoredFields encodes fields that are sorted by name, without a first byte.
func NewStoredFields(fields []types.Field) (s StoredFields) {
	for _, f := range fields {
		s = appendField(s, f)
	}
	return s
}

// EncodeFields returns the stored form of a set or hash. The fields must be sorted by name.
func EncodeFields(fields []types.Field) []byte {
	data, _ := StoredFields(nil).With(nil, fields)
	return data
}

// errMalformed is the error for a stored set or hash that is empty, is cut off, or has another format.
var errMalformed = errors.New("the contents contradict the format")

// Decode returns at least one field, or an error. The fields share the memory of s. It does not check their order, so that a
// value which commands refuse can still be exported.
func (s StoredFields) Decode() ([]types.Field, error) {
	all, valid := s.all()
	if !valid || len(all) == 0 {
		return nil, errMalformed
	}
	return all, nil
}

// Sorted returns all fields, which share the memory of s. valid is false if one is cut off or out of order.
func (s StoredFields) Sorted() (all []types.Field, valid bool) {
	all, valid = s.all()
	for i := 1; i < len(all); i++ {
		if bytes.Compare(all[i-1].Name, all[i].Name) >= 0 {
			return nil, false
		}
	}
	return all, valid
}

// all returns all fields. valid is false if one is cut off.
func (s StoredFields) all() (all []types.Field, valid bool) {
	n, valid := s.Count()
	if !valid {
		return nil, false
	}
	all = make([]types.Field, n)
	for i, at := 0, 0; i < n; i++ {
		all[i].Name, all[i].Value, at = s.fieldAt(at)
	}
	return all, true
}
