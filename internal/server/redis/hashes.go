package redis

import (
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func hashCommands() []command {
	return []command{
		{"hset", -4, writes, 1, 1, 1, hset, "sets fields of a hash"},
		{"hmset", -4, writes, 1, 1, 1, hmset, "HSET with the reply OK"},
		{"hdel", -3, writes, 1, 1, 1, changeFields(types.Map, types.Remove), "removes fields from a hash"},
		{"hincrby", 4, reads | writes, 1, 1, 1, hincrby, "adds to the number in a field"},
	}
}

func hset(c *call, args [][]byte) {
	if len(args)%2 != 0 {
		c.fail(syntax.WrongArity(c.command.name))
		return
	}
	c.update(types.Map, syntax.PutPairs(args[2:]))
}

func hmset(c *call, args [][]byte) {
	hset(c, args)
	c.reply = nil
}

func hincrby(c *call, args [][]byte) {
	n, ok := types.Number(args[3])
	if !ok {
		c.fail(syntax.ErrInteger)
		return
	}
	c.update(types.Map, []types.Change{{Action: types.Add, Field: args[2], Number: n}})
}

// cloneAll copies arguments that are needed after the handler has returned.
func cloneAll(args [][]byte) [][]byte {
	out := make([][]byte, len(args))
	for i := range args {
		out[i] = append([]byte{}, args[i]...)
	}
	return out
}
