package onekey

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func stringCommands() []Spec {
	return []Spec{
		{"set", -3, Writes, 0, set},
		{"setnx", 3, Writes, 0, setnx},
		{"setex", 4, Writes, 0, setWithTTL(syntax.Seconds)},
		{"psetex", 4, Writes, 0, setWithTTL(syntax.Milliseconds)},
		{"getset", 3, Reads | Writes, 0, getset},
		{"getdel", 2, Reads | Writes, 0, onString(getdel)},
		{"getex", -2, Reads | Writes, 0, getex},
		{"mset", -3, Writes, 2, mset},
		{"append", 3, Writes, 0, onString(appendTo)},
		{"setrange", 4, Writes, 0, setrange},
	}
}

func set(k *key, args [][]byte) Reply {
	o, line := syntax.ParseSet(args[1:], k.Now)
	if line != "" {
		return Error(line)
	}
	return k.store(args[0], o)
}

// store writes a string, and replies as SET does.
func (k *key) store(value []byte, o syntax.SetOptions) Reply {
	if o.Get && k.isNot(types.Value) {
		return Error(syntax.ErrWrongType)
	}
	before := k.value()
	allowed := k.Exists() && !o.NX || !k.Exists() && !o.XX
	if allowed {
		k.put(types.Value, value)
		if !o.KeepTTL {
			k.setExpiry(o.Expiry)
		}
	}
	switch {
	case o.Get:
		return before
	case allowed:
		return ok()
	}
	return Reply{}
}

func setnx(k *key, args [][]byte) Reply {
	return truth(k.store(args[0], syntax.SetOptions{NX: true}).Kind != KindNull)
}

func setWithTTL(u syntax.Unit) handler {
	return func(k *key, args [][]byte) Reply {
		expires, line := syntax.ParseExpiry(args[0], u, k.command, k.Now)
		if line != "" {
			return Error(line)
		}
		return k.store(args[1], syntax.SetOptions{Expiry: expires})
	}
}

func getset(k *key, args [][]byte) Reply { return k.store(args[0], syntax.SetOptions{Get: true}) }

func getdel(k *key, _ [][]byte) Reply {
	before := k.value()
	k.remove()
	return before
}

func getex(k *key, args [][]byte) Reply {
	expires, line := syntax.ParseGetEx(args, k.Now)
	switch {
	case line == syntax.ErrSyntax:
		return Error(line)
	case !k.Exists():
		return Reply{}
	case k.isNot(types.Value):
		return Error(syntax.ErrWrongType)
	case line != "":
		return Error(line)
	}
	before := k.value()
	if expires.Given && (expires.At != k.Expires || expires.TTL != 0) {
		k.setExpiry(expires)
	}
	return before
}

func mset(k *key, args [][]byte) Reply { return k.store(args[len(args)-1], syntax.SetOptions{}) }

func appendTo(k *key, args [][]byte) Reply {
	k.put(types.Value, slices.Concat(k.Data, args[0]))
	return count(len(k.Data))
}

func setrange(k *key, args [][]byte) Reply {
	offset, isNumber := types.Number(args[0])
	part := args[1]
	switch {
	case !isNumber:
		return Error(syntax.ErrInteger)
	case offset < 0:
		return Error("ERR offset is out of range")
	case k.isNot(types.Value):
		return Error(syntax.ErrWrongType)
	case len(part) == 0:
		return count(len(k.Data))
	case offset > int64(k.MaxBytes):
		return k.tooLarge()
	}
	data := make([]byte, max(len(k.Data), int(offset)+len(part)))
	copy(data, k.Data)
	copy(data[offset:], part)
	k.put(types.Value, data)
	return count(len(data))
}
