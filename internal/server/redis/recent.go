package redis

import (
	"container/list"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// recentWrites has the contexts of the keys that a connection has written last. Its later requests for these keys carry
// them, so that they see and replace these writes, whichever nodes can be reached. Like the context of any other
// client, each belongs to the position of its key. So long keys need no memory here.
type recentWrites struct {
	keys  map[ring.Position]*list.Element // nil until the first write
	order list.List                       // of *recentWrite, the oldest first
}

type recentWrite struct {
	key     ring.Position
	context version.Clock
	began   time.Time
	// abandoned has the attempts that a delete or overwrite must cancel. It has no contexts: reads would search for all that
	// these cover, even for what the cluster has removed.
	abandoned retry.Receipt
}

// of returns the latest write of a key, or the zero one if the key was not written recently.
func (w *recentWrites) of(key ring.Position) recentWrite {
	e := w.keys[key]
	if e == nil {
		return recentWrite{}
	}
	write := e.Value.(*recentWrite)
	if time.Since(write.began) >= recentFor {
		w.forget(key)
		return recentWrite{}
	}
	return *write
}

// note adds the result of a write, which may have failed.
func (w *recentWrites) note(key ring.Position, began time.Time, overwrites bool, r *clientop.Result) {
	write := w.of(key)
	write.key, write.began = key, began
	ended := retry.Write{Acknowledged: r.Code == contract.CodeOK, Overwrites: overwrites, At: began.UnixNano()}
	if ended.Acknowledged {
		write.context = r.Context
	}
	if r.Abandoned != nil {
		ended.Abandoned = *r.Abandoned
	}
	if r.Abandoned != nil || write.abandoned.HasAbandoned() {
		write.abandoned = write.abandoned.After(ended)
	}
	w.add(write)
}

// add notes a write. It takes the place of an earlier one of its key, or of the oldest one if there are too many.
func (w *recentWrites) add(write recentWrite) {
	e := w.keys[write.key]
	switch {
	case e != nil:
	case len(w.keys) == maxRecent:
		e = w.order.Front()
		delete(w.keys, e.Value.(*recentWrite).key)
	default:
		e = w.order.PushBack(new(recentWrite))
	}
	if w.keys == nil {
		w.keys = map[ring.Position]*list.Element{}
	}
	*e.Value.(*recentWrite) = write
	w.keys[write.key] = e
	w.order.MoveToBack(e)
}

func (w *recentWrites) forget(key ring.Position) {
	if e := w.keys[key]; e != nil {
		w.order.Remove(e)
		delete(w.keys, key)
	}
}

// contextOf returns the context of the connection's latest write of a key, if that was recent. Its cuts cancel the abandoned attempts.
func (t *session) contextOf(key ring.Position) version.Clock {
	t.mu.Lock()
	defer t.mu.Unlock()
	write := t.recent.of(key)
	if !write.abandoned.HasAbandoned() {
		return write.context
	}
	return write.context.Join(write.abandoned.ForOverwrite())
}

// noteFailure remembers a request that has failed, if it is a write that a node may have executed.
func (t *session) noteFailure(key ring.Position, began time.Time, r *clientop.Result) {
	if r.Abandoned == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent.note(key, began, false, r)
}

// forgetWrite forgets a write that no node has any more. Otherwise each read of its key would search all nodes for it.
func (t *session) forgetWrite(key ring.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.recent.keys[key]; e != nil {
		e.Value.(*recentWrite).context = version.Clock{}
	}
}
