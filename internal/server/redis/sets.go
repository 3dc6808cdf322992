package redis

import "github.com/dynamo-kv/dynamo/internal/model/types"

func setCommands() []command {
	return []command{
		{"sadd", -3, writes, 1, 1, 1, changeFields(types.Set, types.Put), "adds members to a set"},
		{"srem", -3, writes, 1, 1, 1, changeFields(types.Set, types.Remove), "removes members from a set"},
	}
}

// changeFields does the same with each of the members or fields in the arguments.
func changeFields(typ types.Type, a types.Action) func(*call, [][]byte) {
	return func(c *call, args [][]byte) {
		changes := make([]types.Change, len(args)-2)
		for i, name := range args[2:] {
			changes[i] = types.Change{Action: a, Field: name}
		}
		c.update(typ, changes)
	}
}
