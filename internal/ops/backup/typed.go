package backup

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// contentOf returns the set or the map that a key has at a time.
func contentOf(set version.Siblings, at int64, typ types.Type) (_ Value, exists bool) {
	s := types.SnapshotAs(set, at, typ)
	if s.Type != typ {
		return Value{}, false
	}
	return Value{Type: typ, Data: kinds.NewStoredFields(s.Fields), Timestamp: types.LatestWrite(set, typ), Expires: s.Expires}, true
}

// Fields returns the members of an ordinary set or the fields of an ordinary map.
func (v *Value) Fields() ([]types.Field, error) { return kinds.StoredFields(v.Data).Decode() }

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
