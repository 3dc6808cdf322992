package exec

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const errUnreadable = "ERR the set or hash is damaged, or a newer release has written it; delete the key, or upgrade this node"

// fields has the members of a set or the fields of a hash, sorted by name.
type fields []types.Field

// named returns a field without a value for each different name.
func named(names ...[]byte) fields {
	all := make(fields, len(names))
	for i, name := range names {
		all[i].Name = name
	}
	return all.sorted()
}

func (f fields) has(name []byte) bool { return syntax.Find(f, name) != nil }

// sorted sorts fields that are in any order, in place. If a name occurs twice, the last value counts.
func (f fields) sorted() fields { return kinds.SortFields(f) }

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
	kind   kinds.Kind
	stored kinds.Fields // it is not damaged
	length int          // the number of its fields
}

// on returns a handler for keys that are missing, or are a set or hash of this kind.
func on(kind kinds.Kind, h func(collection, [][]byte) Reply) handler {
	return func(k *key, args [][]byte) Reply {
		c, line := k.open(kind)
		if line != "" {
			return Error(line)
		}
		return h(c, args)
	}
}

// open returns a key that has this kind or is missing as a collection, or an error line.
func (k *key) open(kind kinds.Kind) (c collection, line string) {
	switch {
	case !k.Exists():
		return collection{key: k, kind: kind}, ""
	case k.isNot(kind):
		return c, syntax.ErrWrongType
	}
	stored, hasFormat := kinds.OpenFields(k.Data)
	length, isWhole := stored.Count()
	if !hasFormat || !isWhole {
		return c, errUnreadable
	}
	return collection{k, kind, stored, length}, ""
}

// find returns the fields that have one of the names of wanted.
func (c collection) find(wanted fields) fields {
	found, _ := c.stored.Pick(wanted) // open has checked all fields
	return found
}

// save stores the encoding of a number of fields, and returns the reply unless they are too many. The key ends with its last field.
func (c collection) save(data []byte, length int, reply Reply) Reply {
	switch {
	case length > max(c.maxEntries(), c.length): // a merged key of database 100 can have more
		return Refusal(refusal.TooLarge, fmt.Sprintf("ERR a set or hash can have at most %d members or fields; remove some, or use several keys",
			c.maxEntries()))
	case length == 0:
		c.remove()
	default:
		c.put(c.kind, data)
	}
	return reply
}

// putFields adds or replaces some fields, which are in the order of their command. It replies with the number of new ones.
func (c collection) putFields(changed []types.Field) Reply {
	put := kinds.Fields.With
	// Nodes of an older release could not read the hash. Ordinary maps merge, so they have no order.
	if c.kind == kinds.Hash && c.Agreed >= core.FormatInsertionOrder && c.isGuarded() {
		put = kinds.Fields.Insert
	}
	data, added := put(c.stored, c.Spare, changed)
	return c.save(data, c.length+added, count(added))
}

func removeFields(c collection, names [][]byte) Reply {
	found := c.find(named(names...))
	if len(found) == 0 {
		return count(0)
	}
	data, removed := c.stored.Without(c.Spare, found)
	return c.save(data, c.length-removed, count(removed))
}

// countFields is HLEN and SCARD.
func countFields(c collection, _ [][]byte) Reply { return count(c.length) }
