package rules

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// ReadExpiry makes q read when its key expires. The database is 0 for an ordinary key.
func ReadExpiry(q *core.Request, database uint8) {
	q.Op, q.Options.OnlyExpiry, q.Options.Typed = core.OpGet, true, true
	if database != 0 {
		q.Op, q.Guarded = core.OpGuardedGet, &core.Guarded{Database: database}
	}
}

// SetExpiry makes q give its key a lifetime from now on, or returns a *Refused. The database is 0 for an ordinary key.
func SetExpiry(q *core.Request, database uint8, l contract.Lifetime, now time.Time) error {
	expires, err := l.Expiry(now)
	q.Options.OnlyExpiry = true
	if database == 0 {
		q.Op, q.Update, q.Options.Expires = core.OpUpdate, types.ExpireUpdate(), expires
	} else {
		write := core.GuardedWrite{Value: core.GuardedValue{Expires: expires, TTL: l.TTL}}
		q.Op, q.Guarded = core.OpGuardedWrite, &core.Guarded{Database: database, Write: write}
	}
	if err != nil {
		return Invalidf("%v", err)
	}
	return nil
}

// Expiry says when a key expires.
type Expiry struct {
	Exists bool
	At     int64         // in Unix nanoseconds; 0: never, or the request was a write
	Left   time.Duration // until then; above 0 unless At is 0
}

// ExpiryOf returns what a request of ReadExpiry or SetExpiry has found. Its code is CodeOK or CodeNotFound.
func ExpiryOf(op core.Op, r *core.Result, now time.Time) (e Expiry) {
	switch {
	case r.Code != contract.CodeOK:
	case op.IsWrite():
		e.Exists = op == core.OpGuardedWrite || r.Number > 0
	case op == core.OpGuardedGet:
		e = Expiry{Exists: true, At: r.Guarded.Expires, Left: r.Guarded.Left}
	default:
		if typ, _ := types.Read(r.Set, now.UnixNano()); typ != types.None {
			e = Expiry{Exists: true, At: types.ExpiryOf(r.Set, now.UnixNano())}
		}
	}
	if e.At != 0 && e.Left == 0 {
		e.Left = max(1, time.Duration(e.At-now.UnixNano()))
	}
	return e
}
