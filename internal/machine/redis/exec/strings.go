package exec

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func stringHandlers() map[string]handler {
	return map[string]handler{
		"append":   onString(appendTo),
		"setrange": setrange,
	}
}

// store writes a string, and replies as SET does.
func (k *key) store(value []byte, o syntax.SetOptions, e syntax.Expiry) Reply {
	if o.Get && k.isNot(kinds.String) {
		return Error(syntax.ErrWrongType)
	}
	before := k.value()
	allowed := k.Exists() && !o.NX || !k.Exists() && !o.XX
	if allowed {
		k.put(kinds.String, value)
		if !o.KeepTTL {
			k.setExpiry(e)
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

func (k *key) getAndDelete() Reply {
	if k.isNot(kinds.String) {
		return Error(syntax.ErrWrongType)
	}
	before := k.value()
	k.remove()
	return before
}

// getAndExpire executes GETEX. line is the error for its time, or empty.
func (k *key) getAndExpire(expires syntax.Expiry, line string) Reply {
	switch {
	case !k.Exists():
		return Reply{}
	case k.isNot(kinds.String):
		return Error(syntax.ErrWrongType)
	case line != "":
		return wrongArgument(line)
	}
	before := k.value()
	if expires.Given && (expires.At != k.Expires || expires.TTL != 0) {
		k.setExpiry(expires)
	}
	return before
}

func appendTo(k *key, args [][]byte) Reply {
	k.put(kinds.String, slices.Concat(k.Data, args[0]))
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
	case k.isNot(kinds.String):
		return Error(syntax.ErrWrongType)
	case len(part) == 0:
		return count(len(k.Data))
	case offset > int64(k.MaxBytes):
		return k.tooLarge()
	}
	data := make([]byte, max(len(k.Data), int(offset)+len(part)))
	copy(data, k.Data)
	copy(data[offset:], part)
	k.put(kinds.String, data)
	return count(len(data))
}
