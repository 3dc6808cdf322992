package exec

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// fieldsFormat is the first byte of a stored set or hash. The fields follow in the order of their names. Each has a name and
// a value, and each of these begins with its length as a varint. The members of a set have empty values. Disks and backups
// have this format, so it must stay readable.
const fieldsFormat = 1

// storedFields is a stored set or hash without its first byte. Its methods walk over the fields, and decode only those that they return.
type storedFields []byte

// damaged is the offset that the methods of storedFields return if a field is cut off.
const damaged = -1

// seekStride is the distance of the fields whose names a search compares at first. Comparing takes longer than skipping.
const seekStride = 16

// storedIn returns the fields of a stored set or hash. valid is false if it has another format.
func storedIn(data []byte) (s storedFields, valid bool) {
	if len(data) == 0 || data[0] != fieldsFormat {
		return nil, false
	}
	return data[1:], true
}

// fieldAt returns the field that begins at an offset, and the offset of the next one, or damaged.
func (s storedFields) fieldAt(at int) (name, value []byte, next int) {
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
func (s storedFields) skip(at, n int) (next, skipped int) {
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

// count returns the number of fields. valid is false if one is cut off.
func (s storedFields) count() (n int, valid bool) {
	end, n := s.skip(0, len(s))
	return n, end != damaged
}

// approach returns the offset of a field that is at most seekStride fields before the place of a name. It begins at an offset.
func (s storedFields) approach(at int, wanted []byte) int {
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
func (s storedFields) seek(at int, wanted []byte) (from, to int) {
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

// pick returns the fields that have one of the names of wanted. valid is false if it has met a field that is cut off.
func (s storedFields) pick(wanted fields) (found fields, valid bool) {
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

// atRanks returns the fields with some different ranks, in the order of the argument. s must not be damaged.
func (s storedFields) atRanks(ranks []int) fields {
	byRank := make(map[int]types.Field, len(ranks))
	at, reached := 0, 0
	for _, rank := range slices.Sorted(slices.Values(ranks)) {
		at, _ = s.skip(at, rank-reached)
		reached = rank
		name, value, _ := s.fieldAt(at)
		byRank[rank] = types.Field{Name: name, Value: value}
	}
	chosen := make(fields, len(ranks))
	for i, rank := range ranks {
		chosen[i] = byRank[rank]
	}
	return chosen
}

// A new value has 1/spareShare of spare capacity, so that its memory is enough for a later one; see Env.Spare.
const spareShare = 256

// replace returns the stored form in which each of some names is replaced by what write appends for it, and the number of names
// that s had. s must not be damaged. The result uses the memory of spare if that is large enough.
func (s storedFields) replace(spare []byte, changed fields, write func([]byte, types.Field) []byte) (data []byte, found int) {
	if size := len(s) + changed.maxSize(); cap(spare) < size {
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

// omitField is appendField for a field that is removed.
func omitField(b []byte, _ types.Field) []byte { return b }

// maxSize returns enough bytes for the stored form.
func (f fields) maxSize() int {
	size := 1
	for i := range f {
		size += len(f[i].Name) + len(f[i].Value) + 2*binary.MaxVarintLen32
	}
	return size
}

func (f fields) encode() []byte {
	data, _ := storedFields(nil).replace(nil, f, appendField)
	return data
}

// decode returns all fields, which share the memory of s. valid is false if one is cut off or out of order.
func (s storedFields) decode() (all fields, valid bool) {
	n, valid := s.count()
	if !valid {
		return nil, false
	}
	all = make(fields, n)
	for i, at := 0, 0; i < n; i++ {
		all[i].Name, all[i].Value, at = s.fieldAt(at)
		if i > 0 && bytes.Compare(all[i-1].Name, all[i].Name) >= 0 {
			return nil, false
		}
	}
	return all, true
}
