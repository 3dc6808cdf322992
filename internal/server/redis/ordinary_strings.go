package redis

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// value returns the value that a request has read, or nil if there is none.
func (r *request) value() *version.Version { return types.Newest(r.result.Set) }

// shown returns the value in the stored versions that a request has read or replaced. A set or hash has none.
func (r *request) shown() *version.Version {
	values, _ := types.AsValues(r.result.Set, now())
	return types.Newest(values)
}

// store starts to write a value, and replies as SET does. Without a need to read, one request is enough.
func (c *call) store(value []byte, o syntax.SetOptions, e syntax.Expiry) {
	if !o.Get && !o.KeepTTL {
		if e.IsPast(now()) {
			c.delete()
		} else {
			c.add(c.key).put(value, e.At)
		}
		return
	}
	data := bytes.Clone(value)
	write := func(r *request) {
		expires := e.At
		if o.KeepTTL && r.typ() != types.None {
			expires = types.ExpiryAs(r.result.Set, now(), types.Value)
		}
		if e.IsPast(now()) {
			r.removeAt(e, o.Get)
		} else {
			r.replace(data, expires, o.Get)
		}
	}
	if o.Get { // only this option needs a string
		c.reply = replyPrevious
		c.get(c.key, func(r *request) {
			c.countLookup(r.value() != nil)
			write(r)
		})
	} else {
		c.read(write)
	}
}

// replyPrevious replies with the value that the last request has replaced.
func replyPrevious(c *call, w *writer) { writeVersion(w, c.first.shown()) }

// writeVersion writes a value, or null without one.
func writeVersion(w *writer, v *version.Version) {
	if v == nil {
		w.null()
	} else {
		w.bulk(v.Data)
	}
}

// delete starts to delete the only key of the call.
func (c *call) delete() {
	r := c.add(c.key)
	r.Op, r.Options.Overwrite, r.Options.ByClock = clientop.OpDelete, true, true
	r.start(&r.Request)
}

func (c *call) getAndDelete() {
	c.get(c.key, func(r *request) {
		c.countLookup(r.value() != nil)
		if r.value() != nil {
			r.remove(true)
		} else {
			r.ifExpiredValue(func(r *request) { r.remove(true) })
		}
	})
	c.reply = replyPrevious
}

// storeEach writes each key on its own. If a key occurs twice, the last value counts.
func (c *call) storeEach(args [][]byte) {
	last := make(map[string]int, len(args)/2)
	for i := 1; i < len(args); i += 2 {
		last[string(args[i])] = i
	}
	for i := 1; i < len(args); i += 2 {
		if last[string(args[i])] != i {
			continue
		}
		r := c.next(args[i])
		if r == nil {
			return
		}
		r.put(args[i+1], 0)
	}
}
