package exec

import (
	"cmp"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// setOperation combines the members of a set with those of others. It may change first.
type setOperation func(first fields, others []fields) fields

func union(first fields, others []fields) fields {
	return append(first, slices.Concat(others...)...).sorted()
}

func intersection(first fields, others []fields) fields {
	for _, other := range others {
		first = slices.DeleteFunc(first, func(member types.Field) bool { return !other.has(member.Name) })
	}
	return first
}

func difference(first fields, others []fields) fields {
	for _, other := range others {
		first = slices.DeleteFunc(first, func(member types.Field) bool { return other.has(member.Name) })
	}
	return first
}

// apply returns the result for the sets with some keys, or an error line.
func (op setOperation) apply(vs *Values, keys [][]byte) (fields, string) {
	var sets []fields
	for _, name := range slices.Concat(keys[:1], Distinct(keys[1:])) { // a repeated key would only cost time
		members, line := vs.view(name).members()
		if line != "" {
			return nil, line
		}
		sets = append(sets, members)
	}
	return op(sets[0], sets[1:]), ""
}

// replyWith returns the handler of SUNION, SINTER or SDIFF.
func replyWith(op setOperation) atomicHandler {
	return func(vs *Values, keys [][]byte, _ Env) Reply {
		members, line := op.apply(vs, keys)
		if line != "" {
			return Error(line)
		}
		reply := collect(len(members), func(i int) Reply { return excerpt(members[i].Name) })
		if reply.Kind == KindArray {
			reply.Kind = KindSet
		}
		return reply
	}
}

// storeResult returns the handler of SUNIONSTORE, SINTERSTORE or SDIFFSTORE. The result replaces the first key, whatever its
// type, and has no TTL.
func storeResult(name string, op setOperation) atomicHandler {
	return func(vs *Values, keys [][]byte, env Env) Reply {
		members, line := op.apply(vs, keys[1:])
		if line != "" {
			return Error(line)
		}
		return vs.replace(keys[0], name, env, func(k *key) Reply {
			return collection{key: k, kind: kinds.Set}.save(kinds.EncodeFields(members), len(members), count(len(members)))
		})
	}
}

// members returns all members of a set, or an error line.
func (k *key) members() (fields, string) {
	set, line := k.open(kinds.Set)
	if line != "" {
		return nil, line
	}
	members, valid := set.stored.All()
	if !valid {
		return nil, errUnreadable
	}
	return members, ""
}

func sintercard(vs *Values, args [][]byte, _ Env) Reply {
	keys, options := splitCounted(args)
	limit, line := parseLimit(options)
	if line != "" {
		return Error(line)
	}
	members, line := setOperation(intersection).apply(vs, keys)
	if line != "" {
		return Error(line)
	}
	return Integer(min(int64(len(members)), limit))
}

// parseLimit returns the highest reply that the options of SINTERCARD or ZINTERCARD allow, or an error line.
func parseLimit(options [][]byte) (limit int64, line string) {
	for option := range slices.Chunk(options, 2) {
		if len(option) < 2 || !syntax.Is(option[0], "limit") {
			return 0, syntax.ErrSyntax
		}
		var isNumber bool
		if limit, isNumber = types.Number(option[1]); !isNumber || limit < 0 {
			return 0, "ERR LIMIT must be a positive integer, or 0 for no limit"
		}
	}
	return cmp.Or(limit, math.MaxInt64), ""
}
