package redis

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func stringCommands() []command {
	return []command{
		{"set", -3, writes, 1, 1, 1, set, "replaces a value; with EX, PX, EXAT, PXAT, KEEPTTL and GET"},
		{"setex", 4, writes, 1, 1, 1, setWithTTL(syntax.Seconds), "SET with EX"},
		{"psetex", 4, writes, 1, 1, 1, setWithTTL(syntax.Milliseconds), "SET with PX"},
		{"getset", 3, reads | writes, 1, 1, 1, getset, "SET with GET"},
		{"getdel", 2, reads | writes, 1, 1, 1, getdel, "reads and deletes a key"},
		{"getex", -2, reads | writes, 1, 1, 1, getex, "reads a value and changes when it expires"},
		{"mset", -3, writes, 1, -1, 2, mset, "writes several keys, each on its own"},
	}
}

// value returns the value that a request has read, or nil if there is none.
func (r *request) value() *version.Version { return types.Newest(r.result.Set) }

// shown returns the value in the stored versions that a request has read or replaced. A set or hash has none.
func (r *request) shown() *version.Version {
	values, _ := types.AsValues(r.result.Set, now())
	return types.Newest(values)
}

// set replaces a value. Without a need to read, one request is enough.
func set(c *call, args [][]byte) {
	o, line := syntax.ParseSet(args[3:], now())
	if line != "" {
		c.fail(line)
		return
	}
	if !o.Get || c.allows(c.session.server.needs.read, c.key.String()) {
		c.store(args[2], o)
	}
}

func getset(c *call, args [][]byte) { c.store(args[2], syntax.SetOptions{Get: true}) }

// store starts to write a value, and replies as SET does.
func (c *call) store(value []byte, o syntax.SetOptions) {
	if !o.Get && !o.KeepTTL {
		if o.Expiry.IsPast(now()) {
			c.delete()
		} else {
			c.add(c.key).put(value, o.Expiry.At)
		}
		return
	}
	data := bytes.Clone(value)
	write := func(r *request) {
		expires := o.Expiry.At
		if o.KeepTTL && r.typ() != types.None {
			expires = types.ExpiryOf(r.result.Set, now())
		}
		if o.Expiry.IsPast(now()) {
			r.removeAt(o.Expiry, o.Get)
		} else {
			r.replace(data, expires, o.Get)
		}
	}
	if o.Get { // only this option needs a string
		c.reply = replyPrevious
		c.get(c.key, write)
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
	r.Op, r.Options.Overwrite, r.Options.ByClock = core.OpDelete, true, true
	r.start(&r.Request)
}

func setWithTTL(u syntax.Unit) func(*call, [][]byte) {
	return func(c *call, args [][]byte) {
		expires, line := syntax.ParseExpiry(args[2], u, c.command.name, now())
		if line != "" {
			c.fail(line)
			return
		}
		c.store(args[3], syntax.SetOptions{Expiry: expires})
	}
}

func getdel(c *call, _ [][]byte) {
	c.get(c.key, func(r *request) {
		if r.value() != nil {
			r.remove(true)
		} else {
			r.ifExpiredValue(func(r *request) { r.remove(true) })
		}
	})
	c.reply = replyPrevious
}

// mset writes each key on its own. If a key occurs twice, the last value counts.
func mset(c *call, args [][]byte) {
	if len(args)%2 == 0 {
		c.fail(syntax.WrongArity("mset"))
		return
	}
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
