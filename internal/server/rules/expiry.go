package rules

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// ReadExpiry makes q read when its key expires. The database is 0 for an ordinary key.
func ReadExpiry(q *clientop.Request, database kvstore.Database) {
	q.Op, q.Options.OnlyExpiry, q.Options.Typed = clientop.OpGet, true, true
	if !database.IsOrdinary() {
		q.Op, q.Guarded = clientop.OpGuardedGet, &clientop.Guarded{Database: database}
	}
}

// SetExpiry makes q give its key a lifetime from now on, or returns a *Refused. The database is 0 for an ordinary key.
func SetExpiry(q *clientop.Request, database kvstore.Database, l contract.Lifetime, now time.Time) error {
	expires, err := l.Expiry(now)
	q.Options.OnlyExpiry = true
	if database.IsOrdinary() {
		q.Op, q.Update = clientop.OpUpdate, types.ExpireUpdate()
		q.Options.Expires, q.TTL = expires, l.TTL
	} else {
		write := clientop.GuardedWrite{Value: clientop.GuardedValue{Expires: expires, TTL: l.TTL}}
		q.Op, q.Guarded = clientop.OpGuardedWrite, &clientop.Guarded{Database: database, Write: write}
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
func ExpiryOf(op clientop.Op, r *clientop.Result, now time.Time) (e Expiry) {
	switch {
	case r.Code != contract.CodeOK:
	case op.IsWrite():
		e.Exists = op == clientop.OpGuardedWrite || r.Number > 0
	case op == clientop.OpGuardedGet:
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
