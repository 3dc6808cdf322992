package onekey

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// versionCommand is the only command that Redis does not have.
const versionCommand = "guard.version"

func keyCommands() []Spec {
	return []Spec{
		{"del", -2, Writes, 1, del},
		{"unlink", -2, Writes, 1, del},
		{"expire", -3, Writes, 0, expire(syntax.Seconds)},
		{"pexpire", -3, Writes, 0, expire(syntax.Milliseconds)},
		{"expireat", -3, Writes, 0, expire(syntax.UnixSeconds)},
		{"pexpireat", -3, Writes, 0, expire(syntax.UnixMilliseconds)},
		{"persist", 2, Writes, 0, persist},
		{versionCommand, 2, Reads, 0, version},
	}
}

func del(k *key, _ [][]byte) Reply {
	existed := k.Exists()
	k.remove()
	return truth(existed)
}

func expire(u syntax.Unit) handler {
	return func(k *key, args [][]byte) Reply {
		only, line := syntax.ParseConditions(args[1:])
		if line != "" {
			return Error(line)
		}
		expires, line := syntax.ParseAnyExpiry(args[0], u, k.command, k.Now)
		if line != "" {
			return Error(line)
		}
		allowed := k.Exists() && only.Allow(k.view().expiry(u), expires.At)
		if allowed {
			k.setExpiry(expires)
		}
		return truth(allowed)
	}
}

func persist(k *key, _ [][]byte) Reply {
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
