package rules

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// pollInterval is the time between two reads of a key whose owners cannot send notices, because some are older releases.
	pollInterval = 200 * time.Millisecond
	// endPause is the least time between two reads of a key whose value is about to expire.
	endPause = 20 * time.Millisecond
	// quietPause is the pause after each notice but the first few. A contended guarded key is written more often than it changes.
	quietPause, promptNotices = 10 * time.Millisecond, 4
)

// TagOf returns what stands for the result of a get: the version of a guarded key, or the tag of the values.
func TagOf(r *core.Result) (tag uint64) {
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

// Await executes a get of an ordinary or a guarded key with do, and again whenever the key may have changed. It returns the
// first result that has changed or has failed, or else the latest one when the time is over or the node stops.
func (w *Watches) Await(ctx context.Context, q *core.Request, wait Wait, do func(*core.Request) core.Result) core.Result {
	if !w.watchers.TryAcquire(1) {
		return core.NotExecuted(core.CodeOverloaded)
	}
	defer w.watchers.Release(1)
	for until, reads := time.Now().Add(wait.For), 1; ; reads++ {
		changed, cancel := w.subscribe(q.Key.Position())
		next := core.WatchInterval
		if w.backend.Do(ctx, &core.Request{Op: core.OpLease, Key: q.Key}, stepTimeout).Code != core.CodeOK {
			next = pollInterval
		}
		r := do(new(*q))
		if ends := firstEnd(&r); ends != 0 {
			next = min(next, max(endPause, time.Until(time.Unix(0, ends))))
		}
		left := time.Until(until)
		again := (r.Code == core.CodeOK || r.Code == core.CodeNotFound) && wait.Unchanged(TagOf(&r)) && left > 0 &&
			w.pause(ctx, changed, min(next, left)) && (reads < promptNotices || w.pause(ctx, nil, quietPause))
		if cancel(); !again {
			return r
		}
	}
}

// firstEnd returns when the first value of a get expires, in Unix nanoseconds, or 0 if none does.
func firstEnd(r *core.Result) (ends int64) {
	if r.Guarded != nil {
		return r.Guarded.Expires
	}
	for _, v := range r.Set.Live() {
		if v.Expires != 0 && (ends == 0 || v.Expires < ends) {
			ends = v.Expires
		}
	}
	return ends
}
