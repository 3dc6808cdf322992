package redis

import (
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// deleteEach deletes the keys that it finds, also expired ones, and counts those that existed.
func (c *call) deleteEach(args [][]byte) {
	deleted := c.replyCount()
	seen := make(map[string]struct{}, len(args)-1)
	for _, arg := range args[1:] {
		if _, twice := seen[string(arg)]; twice {
			continue
		}
		seen[string(arg)] = struct{}{}
		r := c.next(arg)
		if r == nil {
			return
		}
		r.Op, r.Options, r.then = clientop.OpDelete, clientop.Options{Overwrite: true, Previous: true, IfExists: true, Fetch: clientop.FetchHead}, deleted
		r.start(&r.Request)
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
