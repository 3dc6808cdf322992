package increments

import (
	"cmp"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// hit executes a clientop.OpHit.
func (e *Executor) hit(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	now := time.Now()
	deadline := now.Add(timeout)
	expires := now.Add(q.Increment.Window).UnixNano()

	atFirstOwner := transactionOf(q, expires)
	atFirstOwner.Options.FirstOwner = true
	r := e.backend.Do(ctx, atFirstOwner, timeout)
	if r.Code == contract.CodeWrongClock && r.Outcome == clientop.NotWritten {
		// An owner with a wrong clock stays alive, so a retry at any node would reach it again. An inexact count is better than none.
		r = e.backend.Do(ctx, transactionOf(q, expires), time.Until(deadline))
	}
	if r.Code != contract.CodeOK {
		return r
	}
	if r.Found != nil {
		return withCount(r, q.Increment.Amount, expires)
	}

	// The owner has recognized a repeat of the request, and does not know what the first execution has found. The present
	// count includes this hit.
	options := clientop.Options{Typed: true, R: q.Options.R, Quorum: q.Options.Quorum}
	read := &clientop.Request{Op: clientop.OpGet, Key: q.Key, Context: r.Context, HasContext: true, Options: options}
	present := e.backend.Do(ctx, read, time.Until(deadline))
	if present.Code != contract.CodeOK && present.Code != contract.CodeNotFound {
		return clientop.Result{Code: present.Code, Outcome: clientop.Unknown}
	}
	r.Found = types.SnapshotAs(present.Set, time.Now().UnixNano(), types.Value)
	if r = withCount(r, 0, expires); r.Code != contract.CodeOK {
		r.Outcome = clientop.Unknown // another write may have replaced the counter after the hit
	}
	return r
}

// transactionOf returns the request that the machines get for a hit. It is a copy, because they change it.
func transactionOf(hit *clientop.Request, expires int64) *clientop.Request {
	q := *hit
	q.Increment = nil
	q.Update = clientop.HitUpdate(hit.Increment.Amount, expires)
	return &q
}

// withCount completes the result of a transaction from what it has found. expires is the end of a new window.
func withCount(r clientop.Result, amount, expires int64) clientop.Result {
	var text []byte
	if r.Found.Type == types.Value {
		text = r.Found.Fields[0].Value
	}
	count, code := sum(r.Found.Type, text, amount)
	if code != contract.CodeOK {
		return clientop.NotExecuted(code) // the owner has skipped the steps for the same reason
	}
	end := time.Unix(0, cmp.Or(r.Found.Expires, expires))
	r.Number = count
	r.WindowLeft = max(1, time.Until(end))
	return r
}
