package redis

import (
	"container/list"
	"time"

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
}

// of returns the context of a key, or an empty one if the key was not written recently.
func (w *recentWrites) of(key ring.Position) version.Clock {
	e := w.keys[key]
	if e == nil {
		return version.Clock{}
	}
	write := e.Value.(*recentWrite)
	if time.Since(write.began) >= recentFor {
		w.forget(key)
		return version.Clock{}
	}
	return write.context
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

// contextOf returns the context of the connection's latest write of a key, if that was recent.
func (t *session) contextOf(key ring.Position) version.Clock {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recent.of(key)
}

// forgetWrite forgets a write that no node has any more. Otherwise each read of its key would search all nodes for it.
func (t *session) forgetWrite(key ring.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent.forget(key)
}
