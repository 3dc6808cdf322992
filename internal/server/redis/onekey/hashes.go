package onekey

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func hashHandlers() map[string]handler {
	return map[string]handler{
		"hincrbyfloat": on(types.Map, hincrbyfloat),
	}
}

func hset(c collection, args [][]byte) Reply {
	added := make(fields, len(args)/2)
	for i := range added {
		added[i] = types.Field{Name: args[2*i], Value: args[2*i+1]}
	}
	all := c.fields.with(added...)
	return c.save(all, count(len(all)-len(c.fields)))
}

func hmset(c collection, args [][]byte) Reply {
	if r := hset(c, args); r.Kind == KindError {
		return r
	}
	return ok()
}

func hsetnx(c collection, args [][]byte) Reply {
	if c.fields.has(args[0]) {
		return count(0)
	}
	return hset(c, args)
}

func hincrby(c collection, field []byte, n int64) Reply {
	sum := addInteger(c.fields.number(field), n, syntax.ErrHashInteger)
	return c.save(c.fields.with(types.Field{Name: field, Value: strconv.AppendInt(nil, sum.Number, 10)}), sum)
}

func hincrbyfloat(c collection, args [][]byte) Reply {
	n := parseFloat(args[1])
	switch {
	case n == nil:
		return Error(errFloat)
	case n.IsInf():
		return Error("ERR value is NaN or Infinity")
	}
	sum := addFloat(c.fields.number(args[0]), n, "ERR hash value is not a float")
	return c.save(c.fields.with(types.Field{Name: args[0], Value: sum.Data}), sum)
}

// number returns the text of a counter in a field. A missing field counts as 0.
func (f fields) number(name []byte) []byte {
	if value := syntax.Find(f, name); value != nil {
		return value
	}
	return []byte("0")
}
