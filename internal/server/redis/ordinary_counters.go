package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// explainNotNumber fails the call after an addition was refused. Nodes have one code for a value that is no integer and for a
// sum that is out of range, and Redis has different errors. So it reads the value.
func (r *request) explainNotNumber() {
	u := r.asked.update
	r.then = func(r *request) {
		name := u.Changes[0].Field
		_, fields := types.ReadOnly(r.result.Set, now(), u.Type, [][]byte{name})
		switch _, isNumber := types.Number(syntax.Find(fields, name)); {
		case isNumber:
			r.call.fail(syntax.ErrOverflow)
		case u.Type == types.Map:
			r.call.fail(syntax.ErrHashInteger)
		default:
			r.call.fail(syntax.ErrInteger)
		}
	}
	r.again(&clientop.Request{Op: clientop.OpGet, Key: r.Key, Options: clientop.Options{Typed: true}})
}
