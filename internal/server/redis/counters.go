package redis

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/types"
)

func counterCommands() []command {
	return []command{
		{"incr", 2, reads | writes, 1, 1, 1, add(1), "adds 1 to a number"},
		{"decr", 2, reads | writes, 1, 1, 1, add(-1), "subtracts 1 from a number"},
		{"incrby", 3, reads | writes, 1, 1, 1, addBy(1), "adds to a number"},
		{"decrby", 3, reads | writes, 1, 1, 1, addBy(-1), "subtracts from a number"},
	}
}

func add(n int64) func(*call, [][]byte) {
	return func(c *call, _ [][]byte) { c.update(types.Value, []types.Change{{Action: types.Add, Number: n}}) }
}

func addBy(sign int64) func(*call, [][]byte) {
	return func(c *call, args [][]byte) {
		n, ok := types.Number(args[2])
		if !ok || n == math.MinInt64 && sign < 0 {
			c.fail(errInteger)
			return
		}
		c.update(types.Value, []types.Change{{Action: types.Add, Number: sign * n}})
	}
}
