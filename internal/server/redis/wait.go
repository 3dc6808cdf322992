package redis

import (
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// written has what WAIT knows about the writes of a connection. A write is on W nodes when it is answered.
type written struct {
	count  int // writes since the last WAIT
	copies int // the fewest that one of them has, or one before them if there is none; 0: there was no write
	// The latest write. The context covers it. The key is zero if it is guarded.
	key     kvstore.Key
	context version.Clock
}

// wrote records a write that was answered.
func (t *session) wrote(key kvstore.Key, began time.Time, overwrites bool, r *clientop.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent.note(key.Position(), began, overwrites, r)
	t.written.add(r.Acknowledged, key, r.Context)
}

// wroteGuarded records a write of a guarded key that was answered. No request can wait for further copies of it.
func (t *session) wroteGuarded(r *clientop.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written.add(max(1, r.Acknowledged), kvstore.Key{}, version.Clock{})
}

func (w *written) add(copies int, key kvstore.Key, context version.Clock) {
	if w.count == 0 || copies < w.copies {
		w.copies = copies
	}
	w.count++
	w.key, w.context = key, context
}

// wait replies with the number of nodes that surely have the writes of the connection. Like Redis, which does not count
// the master, it leaves out one node. After a single write it waits for more copies if the client wants them. After
// several it does not: their keys would have to be kept for each connection.
func wait(c *call, args [][]byte) {
	wanted, err := strconv.ParseUint(string(args[1]), 10, 31)
	if err != nil {
		c.fail(syntax.ErrInteger)
		return
	}
	timeout, err := strconv.ParseInt(string(args[2]), 10, 64)
	switch {
	case err != nil:
		c.fail("ERR timeout is not an integer or out of range")
		return
	case timeout < 0:
		c.fail("ERR timeout is negative")
		return
	}
	t := c.session
	replicas := t.server.Limits.Replicas()
	t.mu.Lock()
	w := t.written
	t.written.count = 0
	t.mu.Unlock()
	copies := w.copies
	if copies == 0 {
		copies = replicas // no write can be missing anywhere
	}
	c.reply = func(c *call, w *writer) {
		if c.first.result.Code == contract.CodeOK {
			copies = c.first.result.Acknowledged
		}
		w.integer(int64(max(0, copies-1)))
	}
	if needed := min(int(wanted)+1, replicas); needed > copies && w.count == 1 && !w.key.IsZero() {
		r := c.add(w.key)
		r.optional, r.timeout = true, rules.MaxTimeout
		if timeout > 0 {
			r.timeout = min(r.timeout, time.Duration(min(timeout, rules.MaxTimeout.Milliseconds()))*time.Millisecond)
		}
		r.Op, r.Context, r.HasContext = clientop.OpGet, w.context, true
		r.Options.R, r.Options.Repair, r.Options.Typed = needed, clientop.RepairBlocking, true
		r.start(&r.Request)
	}
}
