package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// removeAt deletes the key because an expiry is past. It is for then. A node with a wrong clock refuses that.
func (r *request) removeAt(e syntax.Expiry, previous bool) {
	r.again(&clientop.Request{Op: clientop.OpDelete, Key: r.Key, Options: clientop.Options{Overwrite: true, Previous: previous, ByClock: e.At != syntax.Past}})
}

// ifExpiredValue follows a get that has found no value. It calls remove if the value has only expired, because another node may have
// extended it. A get shows such a value as deleted, so that takes a second read.
func (r *request) ifExpiredValue(remove func(*request)) {
	if len(r.result.Set.Versions) == 0 {
		return
	}
	r.then = func(r *request) {
		expired := r.typ() == types.None && expiry.HasContent(r.result.Set, true)
		r.result.Set = version.Siblings{} // the reply is that of the get
		if expired {
			remove(r)
		}
	}
	r.again(&clientop.Request{Op: clientop.OpGet, Key: r.Key, Context: r.result.Context, HasContext: true, Options: clientop.Options{Typed: true}})
}

// expire tests its conditions on what a quorum has, so two clients can both pass them. Then the later expiry counts.
func (c *call) expire(e syntax.Expiry, only types.Condition) {
	unconditional := only == 0
	if unconditional && !e.IsPast(now()) {
		c.extend(e.At)
		return
	}
	c.read(func(r *request) {
		switch {
		case r.typ() == types.None:
			if e.IsPast(now()) && unconditional && expiry.HasContent(r.result.Set, false) {
				r.removeAt(e, false)
			}
		case !only.Allow(types.ExpiryOf(r.result.Set, now()), e.At):
		case !e.IsPast(now()):
			r.then = func(r *request) { r.found = r.result.Number > 0 }
			r.setExpiry(e.At, false)
		default:
			r.then = func(r *request) { r.found = r.typ() != types.None }
			r.removeAt(e, true)
		}
	})
	c.reply = replyFound
}

// extend starts to set an expiry that depends on nothing. The coordinator's read finds out whether the key exists.
func (c *call) extend(at int64) {
	c.reply = func(c *call, w *writer) { w.truth(c.first.result.Number > 0) }
	r := c.add(c.key)
	r.Op, r.Update, r.Options = clientop.OpUpdate, types.ExpireUpdate(), clientop.Options{Expires: at, IfExists: true}
	r.start(&r.Request)
}

// persist replies 1 if the key still had an expiry when it was changed. Another client may have removed it since the read.
func (c *call) persist() {
	hasExpiry := func(r *request) bool { return types.ExpiryOf(r.result.Set, now()) != 0 }
	c.read(func(r *request) {
		if hasExpiry(r) {
			r.then = func(r *request) { r.found = r.result.Number > 0 && (!r.hasPrevious() || hasExpiry(r)) }
			r.setExpiry(0, true)
		}
	})
	c.reply = replyFound
}

func replyFound(c *call, w *writer) { w.truth(c.first.found) }

// getAndExpire executes GETEX. line is the error for its time, or empty.
func (c *call) getAndExpire(e syntax.Expiry, line string) {
	var before *version.Version
	changed := func(r *request) { // another client may have replaced or deleted the value since the read
		if r.Op == clientop.OpDelete || r.result.Number == 0 || r.hasPrevious() {
			before = r.shown()
		}
	}
	c.get(c.key, func(r *request) {
		before = r.value()
		c.countLookup(before != nil)
		switch {
		case before == nil && line == "" && e.IsPast(now()):
			r.ifExpiredValue(func(r *request) { r.removeAt(e, false) })
		case before == nil:
		case line != "":
			c.failArgument(line)
		case !e.Given || e.At == before.Expires:
		case e.IsPast(now()):
			r.then = changed
			r.removeAt(e, true)
		default:
			r.then = changed
			r.setExpiry(e.At, true)
		}
	})
	c.reply = func(_ *call, w *writer) { writeVersion(w, before) }
}
