package rules

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// DatabaseOf returns the stored database of guarded keys that a client has named, or a *Refused.
func DatabaseOf(n uint64) (kvstore.Database, error) {
	database, err := kvstore.GuardedDatabase(n)
	if err != nil {
		return 0, Invalidf("%v", err)
	}
	return database, nil
}

// IfVersion returns a write whose condition is that the key has a version. A key that does not exist has the version 0.
func IfVersion(version uint64) clientop.GuardedWrite {
	if version == 0 {
		return clientop.GuardedWrite{If: clientop.IfMissing}
	}
	return clientop.GuardedWrite{If: clientop.IfVersion, Version: version}
}

// SetGuardedValue makes w a put of a value that has a lifetime from now on, or returns a *Refused. With IfVersion the expiry
// may be past: the write may keep the expiry of that version, and fails anyway if the version has expired.
func SetGuardedValue(w *clientop.GuardedWrite, data []byte, l contract.Lifetime, now time.Time) error {
	if w.If == clientop.IfVersion && l.Expires.Unix() > 0 && !l.Expires.After(now) {
		now = l.Expires.Add(-1)
	}
	expires, err := l.Expiry(now)
	if err != nil {
		return Invalidf("%v", err)
	}
	w.Value = clientop.GuardedValue{Type: types.Value, Data: data, Expires: expires, TTL: l.TTL}
	return nil
}

// IsReadable reports whether clients other than those for Redis can read a guarded key: it is no set or map.
func IsReadable(v *clientop.GuardedValue) bool { return v.Type == types.None || v.Type == types.Value }

// AsValue returns the result of a request as clients other than those for Redis get it: a read of a guarded set or map
// has CodeWrongType.
func AsValue(q *clientop.Request, r clientop.Result) clientop.Result {
	if q.Op == clientop.OpGuardedGet && !q.Options.OnlyExpiry && r.Code == contract.CodeOK && !IsReadable(r.Guarded) {
		r.Code = contract.CodeWrongType
	}
	return r
}

// checkGuarded refuses a context.
func checkGuarded(q *clientop.Request) error {
	if q.HasContext {
		return Invalidf("contexts do not apply to guarded keys, which have no siblings; use a condition with a version")
	}
	return nil
}
