package rules

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// SetHit makes an OpUpdate add to a counter with a window, or returns a *Refused.
func SetHit(q *clientop.Request, amount int64, window time.Duration) error {
	q.Increment = &clientop.Increment{Amount: amount, Window: window}
	if err := contract.CheckWindow(window); err != nil {
		return Invalidf("%v", err)
	}
	if q.Options.Expires != 0 {
		return Invalidf("a window cannot be combined with ttl or expires, which reset the expiry on every write")
	}
	return nil
}

// SetGuardedAdd makes an OpGuardedWrite add to its key, or returns a *Refused. Without a lifetime the key keeps its expiry.
func SetGuardedAdd(q *clientop.Request, amount int64, l contract.Lifetime, now time.Time) error {
	q.Increment = &clientop.Increment{Amount: amount}
	w := &q.Guarded.Write
	if w.If != clientop.Always && w.If != clientop.IfExists {
		return Invalidf("the only condition of an increment is that the key exists; use a put for other conditions")
	}
	return SetGuardedValue(w, nil, l, now)
}
