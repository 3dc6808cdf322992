package exec

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func hashHandlers() map[string]handler {
	return map[string]handler{
		"hincrbyfloat": on(kinds.Hash, hincrbyfloat),
		"hrandfield":   hrandfield,
		"hlen":         on(kinds.Hash, countFields),
	}
}

func hset(c collection, args [][]byte) Reply {
	added := make([]types.Field, len(args)/2)
	for i := range added {
		added[i] = types.Field{Name: args[2*i], Value: args[2*i+1]}
	}
	return c.putFields(added)
}

func hmset(c collection, args [][]byte) Reply {
	if r := hset(c, args); r.Kind == KindError {
		return r
	}
	return ok()
}

func hsetnx(c collection, args [][]byte) Reply {
	if len(c.find(named(args[0]))) > 0 {
		return count(0)
	}
	return hset(c, args)
}

func hincrby(c collection, field []byte, n int64) Reply {
	sum := addInteger(c.number(field), n, syntax.ErrHashInteger)
	return c.putSum(field, strconv.AppendInt(nil, sum.Number, 10), sum)
}

func hincrbyfloat(c collection, args [][]byte) Reply {
	n := parseFloat(args[1])
	switch {
	case n == nil:
		return Error(errFloat)
	case n.IsInf():
		return Error("ERR value is NaN or Infinity")
	}
	sum := addFloat(c.number(args[0]), n, "ERR hash value is not a float")
	return c.putSum(args[0], sum.Data, sum)
}

// number returns the text of a counter in a field. A missing field counts as 0.
func (c collection) number(name []byte) []byte {
	if found := c.find(named(name)); len(found) > 0 {
		return found[0].Value
	}
	return []byte("0")
}

// putSum stores the text of a sum in a field, and replies with the sum, which may be an error.
func (c collection) putSum(name, text []byte, sum Reply) Reply {
	if r := c.putFields(fields{{Name: name, Value: text}}); r.Kind == KindError {
		return r
	}
	return sum
}

// hrandfield may repeat fields if its count is negative.
func hrandfield(k *key, args [][]byte) Reply {
	n, withValues, line := parseSample(args, "withvalues")
	if line != "" {
		return Error(line)
	}
	c, line := k.open(kinds.Hash)
	if line != "" {
		return Error(line)
	}
	if len(args) == 0 {
		return c.choose(1).first()
	}
	all, valid := c.stored.All()
	if !valid {
		return Error(errUnreadable)
	}
	chosen := sample(k, all, n)
	name := func(i int) Reply { return excerpt(chosen[i].Name) }
	if !withValues {
		return collect(len(chosen), name)
	}
	return collectPairs(len(chosen), name, func(i int) Reply { return excerpt(chosen[i].Value) })
}
