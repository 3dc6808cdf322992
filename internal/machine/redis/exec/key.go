package exec

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// key is the key of a command that runs. Handlers change it only through its methods, and never change its data in place.
type key struct {
	clientop.GuardedValue
	Env
	name    []byte  // of the key; only set for the handlers of Spec.onKey
	command string  // its name
	out     builder // for a Reader; it is here to save an allocation
}

// put replaces the value, and keeps its expiry.
func (k *key) put(kind kinds.Kind, data []byte) {
	k.Type, k.Data, k.Version = kind.Type(), data, 0
	k.Omitted, k.FromRedis = 0, k.marksValues()
}

// marksValues reports whether new values record that a Redis client has written them. Only the database that other interfaces use
// by default needs that.
func (e *Env) marksValues() bool {
	return e.Database == kvstore.DefaultDatabase && e.Agreed >= core.FormatFromRedis
}

func (k *key) remove() { k.GuardedValue = clientop.GuardedValue{} }

// setExpiry changes when a key that exists expires. If only this node's clock says that the end is past, the key gets a value that
// has expired, and is not deleted: a node with a wrong clock refuses to write that.
func (k *key) setExpiry(e syntax.Expiry) {
	switch {
	case e.At == syntax.Past:
		k.remove()
	case e.IsPast(k.Now):
		k.GuardedValue = clientop.GuardedValue{Type: types.Value, Expires: syntax.Past}
	default:
		k.Expires, k.TTL, k.Left, k.Version = e.At, e.TTL, e.TTL, 0
	}
}

// isNot reports whether the key exists with another type.
func (k *key) isNot(kind kinds.Kind) bool { return k.Exists() && k.Kind() != kind }

// value returns a string as a reply, or null if the key is missing or has another type.
func (k *key) value() Reply {
	if k.Kind() != kinds.String {
		return Reply{}
	}
	return Bulk(k.Data)
}

// result returns the value and the reply of a command that has run on the value before.
func (k *key) result(before clientop.GuardedValue, r Reply) (clientop.GuardedValue, Reply) {
	if r.Kind != KindError {
		if refused := k.checkSize(&before); refused.Kind == KindError {
			r = refused
		}
	}
	if r.Refused != refusal.None { // a script may catch the error, and EXEC has it only as an item
		k.Effects.Refuse(k.command, r.Refused)
	}
	switch {
	case r.Kind == KindError:
		return before, r
	case !k.Exists() && before.Expires == syntax.Past: // the expired value must still be written; see setExpiry
		return before, r
	}
	return k.GuardedValue, r
}

// onString returns a handler for keys that are strings or missing.
func onString(h handler) handler {
	return func(k *key, args [][]byte) Reply {
		if k.isNot(kinds.String) {
			return Error(syntax.ErrWrongType)
		}
		return h(k, args)
	}
}
