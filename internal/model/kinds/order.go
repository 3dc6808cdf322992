package kinds

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A small hash keeps its fields in the order of their insertion, because programs read the reply of HGETALL by position. If that is
// also the order of their names, the hash has fieldsFormat. Otherwise it has insertedFormat, and then the same encoding of each field.
// So equal hashes have equal bytes, and a hash of an earlier release is one whose fields were inserted in sorted order.

// A hash is small within these limits, which are the defaults of Redis.
const (
	maxSmallFields = 512
	maxSmallBytes  = 64 // of each name and each value
)

// Fields is a stored set or hash in either order. The zero value has no fields.
type Fields struct {
	stored   StoredFields
	unsorted bool // only a small hash can be
}

// OpenFields returns the fields of a stored set or hash. valid is false if it has another format.
func OpenFields(data []byte) (f Fields, valid bool) {
	if len(data) == 0 || data[0] != fieldsFormat && data[0] != insertedFormat {
		return Fields{}, false
	}
	return Fields{data[1:], data[0] == insertedFormat}, true
}

// DecodeFields is StoredFields.Decode for a whole stored form.
func DecodeFields(data []byte) ([]types.Field, error) {
	f, valid := OpenFields(data)
	if !valid {
		return nil, errMalformed
	}
	return f.stored.Decode()
}

// EncodeHash returns the stored form of a hash whose fields were inserted in this order. They must have different names.
func EncodeHash(fields []types.Field) []byte {
	data, _ := Fields{}.Insert(nil, fields)
	return data
}

// HasInsertionOrder reports whether a guarded value is a hash whose fields are not sorted. Releases before 0.11 cannot read it.
func HasInsertionOrder(typ types.Type, data []byte) bool {
	f, _ := OpenFields(data)
	return typ == types.Map && f.unsorted
}

// WithoutInsertionOrder returns the data of a guarded value, with the fields sorted if it is a hash. Damaged data stays as it is.
func WithoutInsertionOrder(typ types.Type, data []byte) []byte {
	if !HasInsertionOrder(typ, data) {
		return data
	}
	all, err := DecodeFields(data)
	if err != nil {
		return data
	}
	return EncodeFields(SortFields(all))
}

// SortFields sorts fields by name, in place. If a name occurs twice, the last value counts.
func SortFields(fields []types.Field) []types.Field {
	slices.SortStableFunc(fields, func(a, b types.Field) int { return bytes.Compare(a.Name, b.Name) })
	kept := fields[:0]
	for i := range fields {
		if i+1 == len(fields) || !bytes.Equal(fields[i].Name, fields[i+1].Name) {
			kept = append(kept, fields[i])
		}
	}
	return kept
}

// indexOf returns the index of a name in sorted fields.
func indexOf(sorted []types.Field, name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(sorted, name, func(f types.Field, name []byte) int { return bytes.Compare(f.Name, name) })
}

// Count is StoredFields.Count.
func (f Fields) Count() (n int, valid bool) { return f.stored.Count() }

// AtRanks is StoredFields.AtRanks.
func (f Fields) AtRanks(ranks []int) []types.Field { return f.stored.AtRanks(ranks) }

// All returns all fields in the order in which clients get them. They share the memory of f. valid is false if f is damaged.
func (f Fields) All() (all []types.Field, valid bool) {
	if f.unsorted {
		return f.stored.all()
	}
	return f.stored.Sorted()
}

// Pick is StoredFields.Pick. Its result is sorted by name too.
func (f Fields) Pick(wanted []types.Field) (found []types.Field, valid bool) {
	if !f.unsorted {
		return f.stored.Pick(wanted)
	}
	for at := 0; at < len(f.stored) && len(found) < len(wanted); {
		var field types.Field
		if field.Name, field.Value, at = f.stored.fieldAt(at); at == damaged {
			return nil, false
		}
		if _, isWanted := indexOf(wanted, field.Name); isWanted {
			found = append(found, field)
		}
	}
	return SortFields(found), true
}

// With returns the stored form in which some fields are added or replaced, and the number of new ones. Sorted fields stay sorted.
// changed may be in any order, and may be reordered. If it has a name twice, the last value counts. f must not be damaged. The result
// uses the memory of spare if that is large enough.
func (f Fields) With(spare []byte, changed []types.Field) (data []byte, added int) {
	if f.unsorted {
		return f.Insert(spare, changed)
	}
	changed = SortFields(changed)
	data, replaced := f.stored.With(spare, changed)
	return data, len(changed) - replaced
}

// Insert is With for a hash, whose new fields follow the others for as long as it is small.
func (f Fields) Insert(spare []byte, changed []types.Field) (data []byte, added int) {
	if !f.unsorted && (!f.stored.isSmall() || slices.ContainsFunc(changed, isLong)) {
		return f.With(spare, changed)
	}
	latest := changed
	if len(changed) > 1 {
		latest = SortFields(slices.Clone(changed))
	}
	written := make([]bool, len(latest))
	data = f.begin(spare, latest)
	for at := 0; at < len(f.stored); {
		name, _, next := f.stored.fieldAt(at)
		if i, isChanged := indexOf(latest, name); isChanged {
			data = appendField(data, latest[i])
			written[i] = true
		} else {
			data = append(data, f.stored[at:next]...)
		}
		at = next
	}
	for _, field := range changed {
		if i, _ := indexOf(latest, field.Name); !written[i] {
			data = appendField(data, latest[i])
			written[i] = true
			added++
		}
	}
	return finishHash(data), added
}

// Without is StoredFields.Without.
func (f Fields) Without(spare []byte, names []types.Field) (data []byte, removed int) {
	if !f.unsorted {
		return f.stored.Without(spare, names)
	}
	data = f.begin(spare, nil)
	for at := 0; at < len(f.stored); {
		name, _, next := f.stored.fieldAt(at)
		if _, isRemoved := indexOf(names, name); isRemoved {
			removed++
		} else {
			data = append(data, f.stored[at:next]...)
		}
		at = next
	}
	return finishHash(data), removed
}

// begin returns the first byte of a hash in the order of insertion, with capacity for f and some further fields.
func (f Fields) begin(spare []byte, further []types.Field) []byte {
	return append(slices.Grow(spare[:0], len(f.stored)+maxFieldsSize(further)), insertedFormat)
}

// finishHash returns the stored form of a hash that begins with insertedFormat, but may be sorted or no longer small.
func finishHash(data []byte) []byte {
	switch s := StoredFields(data[1:]); {
	case s.isSorted():
		data[0] = fieldsFormat
	case !s.isSmall():
		return WithoutInsertionOrder(types.Map, data)
	}
	return data
}

func isLong(f types.Field) bool { return max(len(f.Name), len(f.Value)) > maxSmallBytes }

// isSmall reports whether a hash is within the limits. s must not be damaged.
func (s StoredFields) isSmall() bool {
	if len(s) > maxSmallFields*2*(1+maxSmallBytes) {
		return false
	}
	for n, at := 0, 0; at < len(s); n++ {
		var f types.Field
		if f.Name, f.Value, at = s.fieldAt(at); n == maxSmallFields || isLong(f) {
			return false
		}
	}
	return true
}

// isSorted reports whether the fields are in the order of their names. s must not be damaged.
func (s StoredFields) isSorted() bool {
	var previous []byte
	for at := 0; at < len(s); {
		name, _, next := s.fieldAt(at)
		if bytes.Compare(previous, name) > 0 {
			return false
		}
		previous, at = name, next
	}
	return true
}
