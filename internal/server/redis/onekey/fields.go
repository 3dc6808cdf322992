package onekey

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// fieldsFormat is the first byte of a stored set or hash. The fields follow in the order of their names. Each has a name and
// a value, and each of these begins with its length as a varint. The members of a set have empty values. Disks and backups
// have this format, so it must stay readable.
const fieldsFormat = 1

const errUnreadable = "ERR the set or hash is damaged, or a newer release has written it; delete the key, or upgrade this node"

// fields has the members of a set or the fields of a hash, sorted by name.
type fields []types.Field

func (f fields) encode() []byte {
	size := 1
	for i := range f {
		size += len(f[i].Name) + len(f[i].Value) + 2*binary.MaxVarintLen16
	}
	b := append(make([]byte, 0, size), fieldsFormat)
	for i := range f {
		b = append(binary.AppendUvarint(b, uint64(len(f[i].Name))), f[i].Name...)
		b = append(binary.AppendUvarint(b, uint64(len(f[i].Value))), f[i].Value...)
	}
	return b
}

// decodeFields returns fields that share the memory of b.
func decodeFields(b []byte) (f fields, valid bool) {
	if len(b) == 0 || b[0] != fieldsFormat {
		return nil, false
	}
	for b = b[1:]; len(b) > 0; {
		var parts [2][]byte
		for i := range parts {
			size, n := binary.Uvarint(b)
			if n <= 0 || size > uint64(len(b)-n) {
				return nil, false
			}
			parts[i], b = b[n:n+int(size)], b[n+int(size):]
		}
		if len(f) > 0 && bytes.Compare(f[len(f)-1].Name, parts[0]) >= 0 {
			return nil, false
		}
		f = append(f, types.Field{Name: parts[0], Value: parts[1]})
	}
	return f, true
}

func (f fields) has(name []byte) bool { return syntax.Find(f, name) != nil }

// with returns the fields after some were added or replaced. If a name occurs twice, the last value counts.
func (f fields) with(added ...types.Field) fields {
	all := slices.Concat(f, added)
	slices.SortStableFunc(all, func(a, b types.Field) int { return bytes.Compare(a.Name, b.Name) })
	kept := all[:0]
	for i := range all {
		if i+1 == len(all) || !bytes.Equal(all[i].Name, all[i+1].Name) {
			kept = append(kept, all[i])
		}
	}
	return kept
}

// names returns the names as a reply.
func (f fields) names(kind Kind) Reply {
	r := Reply{Kind: kind, Items: make([]Reply, len(f))}
	for i := range f {
		r.Items[i] = excerpt(f[i].Name)
	}
	return r
}

// collection is a key that is a set or a hash. A missing key has no fields.
type collection struct {
	*key
	typ    types.Type
	fields fields
}

// on returns a handler for keys that have a type or are missing.
func on(typ types.Type, h func(collection, [][]byte) Reply) handler {
	return func(k *key, args [][]byte) Reply {
		c, line := k.open(typ)
		if line != "" {
			return Error(line)
		}
		return h(c, args)
	}
}

// open returns a key that has a type or is missing as a collection, or an error line.
func (k *key) open(typ types.Type) (c collection, line string) {
	f, valid := decodeFields(k.Data)
	switch {
	case k.isNot(typ):
		return c, syntax.ErrWrongType
	case k.Exists() && !valid:
		return c, errUnreadable
	}
	return collection{k, typ, f}, ""
}

// save replaces the fields, and returns the reply unless they are too many. The key ends with its last field.
func (c collection) save(f fields, reply Reply) Reply {
	switch {
	case len(f) > max(types.MaxFields, len(c.fields)): // a merged key of database 0 can have more
		return refuse(refusal.TooLarge, fmt.Sprintf("ERR a set or hash can have at most %d members or fields; remove some, or use several keys", types.MaxFields))
	case len(f) == 0:
		c.remove()
	default:
		c.put(c.typ, f.encode())
	}
	return reply
}

func removeFields(c collection, names [][]byte) Reply {
	removed := make([]bool, len(c.fields))
	for _, name := range names {
		if i, found := syntax.Search(c.fields, name); found {
			removed[i] = true
		}
	}
	var kept fields
	for i, f := range c.fields {
		if !removed[i] {
			kept = append(kept, f)
		}
	}
	if len(kept) == len(c.fields) {
		return count(0)
	}
	return c.save(kept, count(len(c.fields)-len(kept)))
}
