package backup

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// contentOf returns the set or the map that a key has at a time.
func contentOf(set version.Siblings, at int64, typ types.Type) (_ Value, exists bool) {
	s := types.SnapshotAs(set, at, typ)
	if s.Type != typ {
		return Value{}, false
	}
	return Value{Type: typ, Data: appendFields(nil, s.Fields), Timestamp: types.LatestWrite(set, typ), Expires: s.Expires}, true
}

// guardedFields is the first byte of a guarded set or hash, as package exec stores it. The rest is as for an ordinary one.
const guardedFields = 1

// EncodeFields returns the Value.Data of a set or map in a database. The fields must be sorted by name.
func EncodeFields(database uint8, fields []types.Field) []byte {
	if database != 0 {
		return appendFields([]byte{guardedFields}, fields)
	}
	return appendFields(nil, fields)
}

func appendFields(b []byte, fields []types.Field) []byte {
	for i := range fields {
		b = appendBytes(appendBytes(b, fields[i].Name), fields[i].Value)
	}
	return b
}

// Fields returns the members of a set or the fields of a map in a database.
func (v *Value) Fields(database uint8) (fields []types.Field, err error) {
	d := decoder{decode.NewReader(v.Data)}
	if database != 0 && d.Byte("format") != guardedFields {
		return nil, errMalformed
	}
	for d.Len() > 0 {
		fields = append(fields, types.Field{Name: d.bytes(), Value: d.bytes()})
	}
	if d.Err() != nil || len(fields) == 0 {
		return nil, errMalformed
	}
	return fields, nil
}

// CountSiblings returns the number of a record's values that are not a set or a map.
func (r *Record) CountSiblings() (n int) {
	for i := range r.Values {
		if r.Values[i].Type == types.None {
			n++
		}
	}
	return n
}

// HasTypes reports whether a block has sets or maps, which need a newer format than values.
func (b *Block) HasTypes() bool {
	return slices.ContainsFunc(b.Records, func(r Record) bool {
		return slices.ContainsFunc(r.Values, func(v Value) bool { return v.Type != types.None })
	})
}

// StoresTypes reports whether a program that sends this FormatHeader can store sets and maps.
func StoresTypes(format string) bool { return format != "" && format != "1" }

// types reads the types of all values.
func (d *decoder) types(records []Record) {
	for i := range records {
		for j := range records[i].Values {
			typ := types.Type(d.Byte("type"))
			if d.Err() != nil || typ > types.MaxType {
				d.Check(errMalformed)
				return
			}
			records[i].Values[j].Type = typ
		}
	}
}
