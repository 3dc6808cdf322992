package jsonl

import (
	"bytes"
	"encoding/base64"
	"slices"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A guarded hash has its fields in the order of its line. A line with both fields and fields_base64 does not show how the two
// were interleaved, so it stands for a sorted hash.

// textFields is a JSON object of strings that keeps the order of its fields.
type textFields []textField

type textField struct{ name, value string }

// MarshalJSON implements json.Marshaler.
func (fields textFields) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for i, f := range fields {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, jsonOf(f.name)+":"+jsonOf(f.value)...)
	}
	return append(b, '}'), nil
}

func isBinary(f types.Field) bool { return !utf8.Valid(f.Name) || !utf8.Valid(f.Value) }

// fillFields sets c to a set or map. unsorted says that the order of the fields must be kept.
func (c *content) fillFields(typ types.Type, fields []types.Field, unsorted bool) {
	allInBase64 := unsorted && slices.ContainsFunc(fields, isBinary)
	for _, f := range fields {
		switch isText := !allInBase64 && !isBinary(f); {
		case typ == types.Set && isText:
			c.Members = append(c.Members, string(f.Name))
		case typ == types.Set:
			c.MembersBase64 = append(c.MembersBase64, f.Name)
		case isText:
			c.Fields = append(c.Fields, textField{string(f.Name), string(f.Value)})
		default:
			encode := base64.StdEncoding.EncodeToString
			c.FieldsBase64 = append(c.FieldsBase64, textField{encode(f.Name), encode(f.Value)})
		}
	}
}

func (p *parser) addField(typ types.Type, name, value []byte) {
	if len(p.fields) == clientop.MaxGuardedEntries { // the line may name its database later
		p.failf("the %s has more than %d members or fields; use several keys", typ, clientop.MaxGuardedEntries)
	}
	p.fields = append(p.fields, types.Field{Name: name, Value: value})
}

// encodeFields checks and encodes the set or map.
func (p *parser) encodeFields(typ types.Type) []byte {
	isOrdinary := p.record.Database.IsOrdinary()
	if len(p.fields) == 0 {
		p.failf("the %s is empty, and such a key does not exist; remove the line", typ)
	}
	if isOrdinary && len(p.fields) > types.MaxFields {
		p.failf("the %s has more than %d members or fields; use several keys, or add db for a guarded key", typ, types.MaxFields)
	}
	sorted := slices.SortedFunc(slices.Values(p.fields), func(a, b types.Field) int { return bytes.Compare(a.Name, b.Name) })
	unique := slices.CompactFunc(sorted, func(a, b types.Field) bool {
		same := bytes.Equal(a.Name, b.Name)
		if same && typ == types.Map {
			p.failf("the field %s occurs twice", quote(string(a.Name)))
		}
		return same
	})
	if !isOrdinary && p.fieldObjects == 1 {
		return kinds.EncodeHash(p.fields)
	}
	if !isOrdinary {
		return kinds.EncodeFields(unique)
	}
	for _, f := range unique {
		if len(f.Name) > id.MaxKeyBytes {
			p.failf("a member or the name of a field has %d bytes; at most %d are allowed", len(f.Name), id.MaxKeyBytes)
		}
	}
	return kinds.NewStoredFields(unique)
}
