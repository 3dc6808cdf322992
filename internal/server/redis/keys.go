package redis

import (
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// deleteEach deletes the keys that it finds, also expired ones, and counts those that existed. While a write cannot return what it has
// replaced, it reads each key first.
func (c *call) deleteEach(args [][]byte) {
	deleted := c.replyCount()
	previous := c.session.server.returnsPrevious()
	removeFound := func(r *request) {
		if r.typ() == types.None && !expiry.HasContent(r.result.Set, false) {
			return
		}
		deleted(r)
		r.release() // many keys with large values may wait for their deletes
		r.remove(false)
	}
	seen := make(map[string]struct{}, len(args)-1)
	for _, arg := range args[1:] {
		if _, twice := seen[string(arg)]; twice {
			continue
		}
		seen[string(arg)] = struct{}{}
		r := c.next(arg)
		switch {
		case r == nil:
			return
		case previous:
			r.Op, r.Options, r.then = core.OpDelete, core.Options{Overwrite: true, Previous: true, IfExists: true}, deleted
			r.start(&r.Request)
		default:
			r.read(removeFound)
		}
	}
}

// replyCount makes a number of keys the reply. The returned function counts the key that a request has read or replaced, if it
// had a value.
func (c *call) replyCount() func(*request) {
	var n atomic.Int64
	c.reply = func(_ *call, w *writer) { w.integer(n.Load()) }
	return func(r *request) {
		if r.typ() != types.None {
			n.Add(1)
		}
	}
}
