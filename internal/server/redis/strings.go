package redis

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/types"
	"github.com/dynamo-kv/dynamo/internal/version"
)

func stringCommands() []command {
	return []command{
		{"get", 2, reads, 1, 1, 1, get, "the value of a key"},
		{"set", -3, writes, 1, 1, 1, set, "replaces a value; with EX, PX, EXAT, PXAT, KEEPTTL and GET"},
		{"setex", 4, writes, 1, 1, 1, setWithTTL(seconds), "SET with EX"},
		{"psetex", 4, writes, 1, 1, 1, setWithTTL(milliseconds), "SET with PX"},
		{"getset", 3, reads | writes, 1, 1, 1, getset, "SET with GET"},
		{"getdel", 2, reads | writes, 1, 1, 1, getdel, "reads and deletes a key"},
		{"getex", -2, reads | writes, 1, 1, 1, getex, "reads a value and changes when it ends"},
		{"mget", -2, reads, 1, -1, 1, mget, "the values of several keys"},
		{"mset", -3, writes, 1, -1, 2, mset, "writes several keys, each on its own"},
		{"strlen", 2, reads, 1, 1, 1, strlen, "the length of a value"},
		{"getrange", 4, reads, 1, 1, 1, getrange, "a part of a value"},
		{"substr", 4, reads, 1, 1, 1, getrange, "GETRANGE"},
	}
}

// value returns the value that a request has read, or nil if there is none.
func (r *request) value() *version.Version { return types.Newest(r.result.Set) }

// shown returns the value in the stored versions that a request has read or replaced. A set or hash has none.
func (r *request) shown() *version.Version {
	values, _ := types.AsValues(r.result.Set, now())
	return types.Newest(values)
}

func get(c *call, _ [][]byte) {
	c.reply = replyValue
	c.get(c.key, nil)
}

func replyValue(c *call, w *writer) { writeVersion(w, c.first.value()) }

func strlen(c *call, _ [][]byte) {
	c.reply = func(c *call, w *writer) {
		if v := c.first.value(); v != nil {
			w.integer(int64(len(v.Data)))
		} else {
			w.integer(0)
		}
	}
	c.get(c.key, nil)
}

// mget replies with null for a key that is a set or hash, as Redis does.
func mget(c *call, args [][]byte) {
	keys := args[1:]
	if !c.reserve(core.OpGet, int64(len(keys))*replyEntryBytes) {
		return
	}
	values := make([][]byte, len(keys))
	c.reply = func(_ *call, w *writer) {
		w.array(len(values))
		for _, value := range values {
			writeData(w, value)
		}
	}
	for i, key := range keys {
		r := c.next(key)
		if r == nil {
			return
		}
		r.read(func(r *request) {
			if v := r.shown(); v != nil {
				values[i] = notNil(v.Data)
				r.keep()
			}
		})
	}
}

func getrange(c *call, args [][]byte) {
	first, ok1 := types.Number(args[2])
	last, ok2 := types.Number(args[3])
	if !ok1 || !ok2 {
		c.fail(errInteger)
		return
	}
	c.reply = func(c *call, w *writer) {
		if v := c.first.value(); v != nil {
			w.bulk(part(v.Data, first, last))
		} else {
			w.text("")
		}
	}
	c.get(c.key, nil)
}

// part returns the bytes from first to last. Negative positions count from the end.
func part(data []byte, first, last int64) []byte {
	if last < first && first < 0 { // also if both are before the first byte
		return nil
	}
	n := int64(len(data))
	if first < 0 {
		first = max(first+n, 0)
	}
	if last < 0 {
		last = max(last+n, 0)
	}
	last = min(last, n-1)
	if first > last {
		return nil
	}
	return data[first : last+1]
}

// set replaces a value. Without a need to read, one request is enough.
func set(c *call, args [][]byte) {
	o, line := parseSet(args[3:])
	if line != "" {
		c.fail(line)
		return
	}
	if o.get {
		if err := c.session.allows(c.session.server.needs.read, c.key.String()); err != nil {
			c.fail(refusalOf(err))
			return
		}
	}
	c.store(args[2], o)
}

func getset(c *call, args [][]byte) { c.store(args[2], setOptions{get: true}) }

// setOptions has the options of SET.
type setOptions struct {
	end     end
	keepTTL bool
	get     bool // reply with the value before
}

func parseSet(args [][]byte) (o setOptions, line string) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case is(arg, "nx"), is(arg, "xx"):
			return o, noConditions
		case is(arg, "get"):
			o.get = true
		case is(arg, "keepttl") && !o.end.given:
			o.keepTTL = true
		default:
			unit, ok := unitOf(arg)
			if !ok || o.end.given || o.keepTTL || i+1 == len(args) {
				return o, errSyntax
			}
			i++
			if o.end, line = parseEnd(args[i], unit, "set"); line != "" {
				return o, line
			}
		}
	}
	return o, ""
}

// store starts to write a value, and replies as SET does.
func (c *call) store(value []byte, o setOptions) {
	if !o.get && !o.keepTTL {
		if o.end.isPast() {
			c.delete()
		} else {
			c.add(c.key).put(value, o.end.at)
		}
		return
	}
	data := bytes.Clone(value)
	c.get(c.key, func(r *request) {
		expires := o.end.at
		if before := r.value(); o.keepTTL && before != nil {
			expires = before.Expires
		}
		if o.end.isPast() {
			r.removeAt(o.end, o.get)
		} else {
			r.replace(data, expires, o.get)
		}
	})
	if o.get {
		c.reply = replyPrevious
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

func setWithTTL(u unit) func(*call, [][]byte) {
	return func(c *call, args [][]byte) {
		end, line := parseEnd(args[2], u, c.command.name)
		if line != "" {
			c.fail(line)
			return
		}
		c.store(args[3], setOptions{end: end})
	}
}

func getdel(c *call, _ [][]byte) {
	c.get(c.key, func(r *request) {
		if r.value() != nil {
			r.remove(true)
		}
	})
	c.reply = replyPrevious
}

// mset writes each key on its own. If a key occurs twice, the last value counts.
func mset(c *call, args [][]byte) {
	if len(args)%2 == 0 {
		c.fail(wrongArity("mset"))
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
