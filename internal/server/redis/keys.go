package redis

import (
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/types"
)

func keyCommands() []command {
	return []command{
		{"del", -2, writes, 1, -1, 1, del, "deletes keys"},
		{"unlink", -2, writes, 1, -1, 1, del, "DEL"},
		{"exists", -2, reads, 1, -1, 1, count, "the number of keys that exist"},
		{"touch", -2, reads, 1, -1, 1, count, "EXISTS"},
		{"type", 2, reads, 1, 1, 1, typeOfKey, "the type of a value"},
	}
}

// nameOf returns the name of a type for clients of Redis.
func nameOf(t types.Type) string {
	switch t {
	case types.Value:
		return "string"
	case types.Set:
		return "set"
	case types.Map:
		return "hash"
	case types.None:
	}
	return "none"
}

func typeOfKey(c *call, _ [][]byte) {
	c.reply = func(c *call, w *writer) { w.status(nameOf(c.first.typ())) }
	c.read(c.key, nil)
}

// del deletes the keys that it finds. It counts those that still existed when they were deleted, because another client
// may have deleted them since the read.
func del(c *call, args [][]byte) {
	c.reply = replyCount
	previous := c.session.server.returnsPrevious()
	remove := func(r *request) {
		if noteFound(r); !r.found {
			return
		}
		if previous {
			r.then = noteFound
		}
		r.remove(previous)
	}
	if len(args) == 2 {
		c.read(c.key, remove)
		return
	}
	seen := make(map[string]struct{}, len(args)-1)
	for _, arg := range args[1:] {
		if _, twice := seen[string(arg)]; !twice {
			seen[string(arg)] = struct{}{}
			c.read(core.NewKey(arg), remove)
		}
	}
}

func count(c *call, args [][]byte) {
	c.reply = replyCount
	for _, arg := range args[1:] {
		c.read(core.NewKey(arg), noteFound)
	}
}

// noteFound notes whether the key that a request has read or replaced had a value.
func noteFound(r *request) { r.found = r.typ() != types.None }

// replyCount replies with the number of requests that have found a value.
func replyCount(c *call, w *writer) {
	n := int64(0)
	for _, r := range c.requests {
		if r.found {
			n++
		}
	}
	w.integer(n)
}
