package exec

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func keyHandlers() map[string]handler {
	return map[string]handler{
		"guard.version": version, // the only command that Redis does not have
	}
}

func (k *key) delete() Reply {
	existed := k.Exists()
	k.remove()
	return truth(existed)
}

func (k *key) expire(expires syntax.Expiry, u syntax.Unit, only types.Condition) Reply {
	allowed := k.Exists() && only.Allow(k.view().expiry(u), expires.At)
	if allowed {
		k.setExpiry(expires)
	}
	return truth(allowed)
}

func (k *key) persist() Reply {
	hasExpiry := k.Expires != 0
	if hasExpiry {
		k.setExpiry(syntax.Expiry{})
	}
	return truth(hasExpiry)
}

// version replies with the value and the version. The version is a string, because JavaScript would round the number.
func version(k *key, _ [][]byte) Reply {
	if !k.Exists() {
		return Reply{Kind: KindNullArray}
	}
	return Array(k.value(), Bulk(strconv.AppendUint(nil, k.Version, 10)))
}
