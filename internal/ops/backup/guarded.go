package backup

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Name names an ordinary or a guarded key. The zero Name stands for no key.
type Name struct {
	Database kvstore.Database
	Key      kvstore.Key
}

// GuardedName returns the name of a guarded key.
func GuardedName(key kvstore.GuardedKey) Name {
	return Name{key.Database(), kvstore.NewKey(key.Bytes())}
}

// IsZero reports whether n is no key.
func (n Name) IsZero() bool { return n.Key.IsZero() }

// IsGuarded reports whether n names a guarded key.
func (n Name) IsGuarded() bool { return !n.Database.IsOrdinary() }

// Compare orders the keys of a partition: first the ordinary and then the guarded ones, each in the order of the store.
func (n Name) Compare(o Name) int {
	if !n.IsGuarded() || !o.IsGuarded() {
		return cmp.Or(cmp.Compare(n.Database, o.Database), n.Key.Compare(o.Key))
	}
	return cmp.Or(cmp.Compare(n.Key.Position(), o.Key.Position()), cmp.Compare(n.Database, o.Database), n.Key.Compare(o.Key))
}

// Name returns the name of the record's key.
func (r *Record) Name() Name { return Name{r.Database, r.Key} }

// GuardedRecord returns the record of a guarded key that exists. Its digest is the key's version.
func GuardedRecord(item *clientop.GuardedItem) Record {
	name, v := GuardedName(item.Key), Value{Type: item.Value.Type, Data: item.Value.Data, Expires: item.Value.Expires}
	if v.Type == types.Value {
		v.Type = types.None
	}
	return Record{Key: name.Key, Database: name.Database, Digest: item.Value.Version, Values: []Value{v}}
}

// Guarded returns v as the value of a guarded key, without a version.
func (v *Value) Guarded() clientop.GuardedValue {
	return clientop.GuardedValue{Type: cmp.Or(v.Type, types.Value), Data: v.Data, Expires: v.Expires}
}

// WithoutInsertionOrder returns a record with its fields sorted by name, if it is that of a guarded hash.
func (r *Record) WithoutInsertionOrder() Record {
	sorted := *r
	if !r.Database.IsOrdinary() && len(r.Values) > 0 {
		v := r.Values[0]
		v.Data = kinds.WithoutInsertionOrder(v.Type, v.Data)
		sorted.Values = []Value{v}
	}
	return sorted
}

// HasGuarded reports whether a block names guarded keys, which need a newer format than ordinary ones.
func (b *Block) HasGuarded() bool {
	return b.Through.IsGuarded() || slices.ContainsFunc(b.Records, func(r Record) bool { return !r.Database.IsOrdinary() })
}

// StoresGuarded reports whether a program that sends this FormatHeader can store guarded keys.
func StoresGuarded(format string) bool {
	n, _ := strconv.Atoi(format) // 0 without the header
	return n >= formatGuarded
}
