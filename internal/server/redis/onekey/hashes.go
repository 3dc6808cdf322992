package onekey

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func hashCommands() []Spec {
	return []Spec{
		{"hset", -4, Writes, 0, on(types.Map, hset)},
		{"hmset", -4, Writes, 0, on(types.Map, hmset)},
		{"hsetnx", 4, Writes, 0, on(types.Map, hsetnx)},
		{"hdel", -3, Writes, 0, on(types.Map, removeFields)},
		{"hincrby", 4, Reads | Writes, 0, on(types.Map, hincrby)},
		{"hincrbyfloat", 4, Reads | Writes, 0, on(types.Map, hincrbyfloat)},
	}
}

func hset(c collection, args [][]byte) Reply {
	if len(args)%2 != 0 {
		return Error(syntax.WrongArity(c.command))
	}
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

func hincrby(c collection, args [][]byte) Reply {
	n, isNumber := types.Number(args[1])
	if !isNumber {
		return Error(syntax.ErrInteger)
	}
	sum := addInteger(c.fields.number(args[0]), n, syntax.ErrHashInteger)
	return c.save(c.fields.with(types.Field{Name: args[0], Value: strconv.AppendInt(nil, sum.Number, 10)}), sum)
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
