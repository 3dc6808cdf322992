package redis

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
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
		switch {
		case !ok:
			c.fail(syntax.ErrInteger)
		case n == math.MinInt64 && sign < 0:
			c.fail(syntax.ErrDecrement)
		default:
			c.update(types.Value, []types.Change{{Action: types.Add, Number: sign * n}})
		}
	}
}

// explainNotNumber fails the call after an addition was refused. Nodes have one code for a value that is no integer and for a
// sum that is out of range, and Redis has different errors. So it reads the value.
func (r *request) explainNotNumber() {
	u := r.asked.update
	r.then = func(r *request) {
		name := u.Changes[0].Field
		_, fields := types.ReadOnly(r.result.Set, now(), [][]byte{name})
		switch _, isNumber := types.Number(syntax.Find(fields, name)); {
		case isNumber:
			r.call.fail(syntax.ErrOverflow)
		case u.Type == types.Map:
			r.call.fail(syntax.ErrHashInteger)
		default:
			r.call.fail(syntax.ErrInteger)
		}
	}
	r.again(&core.Request{Op: core.OpGet, Key: r.Key, Options: core.Options{Typed: true}})
}
