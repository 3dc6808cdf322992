package redis

import (
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func setCommands() []command {
	return []command{
		{"sadd", -3, writes, 1, 1, 1, changeFields(types.Set, types.Put), "adds members to a set"},
		{"srem", -3, writes, 1, 1, 1, changeFields(types.Set, types.Remove), "removes members from a set"},
	}
}

// changeFields does the same with each of the members or fields in the arguments.
func changeFields(typ types.Type, a types.Action) func(*call, [][]byte) {
	return func(c *call, args [][]byte) { c.update(typ, syntax.ChangeEach(a, args[2:])) }
}
