package rules

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

const (
	// pollInterval is the time between two reads of a key while its requests for notices fail.
	pollInterval = 200 * time.Millisecond
	// endPause is the least time between two reads of a key whose value is about to expire.
	endPause = 20 * time.Millisecond
	// quietPause is the pause after each notice but the first few. A contended guarded key is written more often than it changes.
	quietPause, promptNotices = 10 * time.Millisecond, 4
)

// TagOf returns what stands for the result of a get: the version of a guarded key, or the tag of the values.
func TagOf(r *clientop.Result) (tag uint64) {
	if r.Guarded != nil {
		return r.Guarded.Version
	}
	for _, v := range Show(nil, r.Set) {
		tag = contract.AddToTag(tag, v.Data, v.Timestamp, v.Expires)
	}
	return tag
}

// Wait says for how long a get is repeated while its key is unchanged.
type Wait struct {
	For       time.Duration
	Unchanged func(tag uint64) bool // see TagOf
}

// WaitWhile returns a wait for another tag.
func WaitWhile(tag uint64, d time.Duration) Wait {
	return Wait{For: d, Unchanged: func(found uint64) bool { return found == tag }}
}

// awaitChange is Await without the sharing of the result.
func (w *Waiter) awaitChange(ctx context.Context, q *clientop.Request, wait Wait, do func(*clientop.Request) clientop.Result) (clientop.Result, error) {
	for until, reads := time.Now().Add(wait.For), 1; ; reads++ {
		changed, cancel := w.subscribe(q.Key.Position())
		r, next := w.readKey(ctx, q, do)
		if err := w.checkAccess(ctx); err != nil {
			cancel()
			return clientop.Result{}, err
		}
		left := time.Until(until)
		succeeded := r.Code == contract.CodeOK || r.Code == contract.CodeNotFound
		again := succeeded && wait.Unchanged(TagOf(&r)) && left > 0
		if _, size := valuesIn(&r); again && size > freeBytes {
			// No limit would count the values during the wait. If the node stops, the client asks another one.
			r = clientop.NotExecuted(contract.CodeStopped)
		}
		again = again && w.pause(ctx, changed, min(next, left))
		again = again && (reads < promptNotices || w.pause(ctx, nil, quietPause))
		cancel()
		if !again {
			return r, nil
		}
	}
}

// readKey asks for a notice, and executes a get. next is the time after which the key must be read again without a notice.
func (w *Waiter) readKey(ctx context.Context, q *clientop.Request, do func(*clientop.Request) clientop.Result) (r clientop.Result, next time.Duration) {
	turn, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if w.waiters.turns.Acquire(turn, 1) != nil {
		return clientop.NotExecuted(contract.CodeTimeout), 0
	}
	defer w.waiters.turns.Release(1)
	next = clientop.WatchInterval
	if w.backend.Do(ctx, &clientop.Request{Op: clientop.OpLease, Key: q.Key}, stepTimeout).Code != contract.CodeOK {
		next = pollInterval
	}
	r = do(new(*q))
	if expires := firstExpiry(&r); expires != 0 {
		next = min(next, max(endPause, time.Until(time.Unix(0, expires))))
	}
	return r, next
}

// firstExpiry returns when the first value of a get expires, in Unix nanoseconds, or 0 if none does.
func firstExpiry(r *clientop.Result) (expires int64) {
	if r.Guarded != nil {
		return r.Guarded.Expires
	}
	for _, v := range r.Set.Live() {
		if v.Expires != 0 && (expires == 0 || v.Expires < expires) {
			expires = v.Expires
		}
	}
	return expires
}
