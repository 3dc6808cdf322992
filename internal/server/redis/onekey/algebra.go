package onekey

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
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
func (op setOperation) apply(vs Values, keys [][]byte) (fields, string) {
	var sets []fields
	for _, name := range slices.Concat(keys[:1], Distinct(keys[1:])) { // a repeated key would only cost time
		k := key{GuardedValue: Visible(vs.use(name).GuardedValue)}
		set, line := k.open(types.Set)
		if line != "" {
			return nil, line
		}
		members, valid := set.stored.decode()
		if !valid {
			return nil, errUnreadable
		}
		sets = append(sets, members)
	}
	return op(sets[0], sets[1:]), ""
}

// replyWith returns the handler of SUNION, SINTER or SDIFF.
func replyWith(op setOperation) atomicHandler {
	return func(vs Values, keys [][]byte, _ Env) Reply {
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
	return func(vs Values, keys [][]byte, env Env) Reply {
		members, line := op.apply(vs, keys[1:])
		if line != "" {
			return Error(line)
		}
		store := Command{Key: keys[0], Apply: func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
			k := key{Env: env, command: name}
			reply := collection{key: &k, typ: types.Set}.save(members.encode(), len(members), count(len(members)))
			return k.result(v, reply)
		}}
		return vs.Run(&store, env)
	}
}
