package redis

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/kv"
	"github.com/dynamo-kv/dynamo/internal/types"
	"github.com/dynamo-kv/dynamo/internal/version"
)

func expiryCommands() []command {
	return []command{
		{"expire", -3, writes, 1, 1, 1, expire(seconds), "sets when a value ends"},
		{"pexpire", -3, writes, 1, 1, 1, expire(milliseconds), "sets when a value ends"},
		{"expireat", -3, writes, 1, 1, 1, expire(unixSeconds), "sets when a value ends"},
		{"pexpireat", -3, writes, 1, 1, 1, expire(unixMilliseconds), "sets when a value ends"},
		{"persist", 2, writes, 1, 1, 1, persist, "keeps a value for ever"},
		{"ttl", 2, reads, 1, 1, 1, left(time.Second, false), "the time until a value ends"},
		{"pttl", 2, reads, 1, 1, 1, left(time.Millisecond, false), "the time until a value ends"},
		{"expiretime", 2, reads, 1, 1, 1, left(time.Second, true), "when a value ends"},
		{"pexpiretime", 2, reads, 1, 1, 1, left(time.Millisecond, true), "when a value ends"},
	}
}

// unit says what a number means that sets the end of a value.
type unit struct {
	size     time.Duration
	absolute bool // Unix time
}

//nolint:gochecknoglobals // constants of a struct type
var (
	seconds          = unit{time.Second, false}
	milliseconds     = unit{time.Millisecond, false}
	unixSeconds      = unit{time.Second, true}
	unixMilliseconds = unit{time.Millisecond, true}
)

// unitOf returns the unit of an option.
func unitOf(option []byte) (u unit, ok bool) {
	switch {
	case is(option, "ex"):
		return seconds, true
	case is(option, "px"):
		return milliseconds, true
	case is(option, "exat"):
		return unixSeconds, true
	case is(option, "pxat"):
		return unixMilliseconds, true
	}
	return u, false
}

// end is when a value ends.
type end struct {
	given bool
	at    int64 // Unix nanoseconds; 0: never
}

// isPast reports whether the value ends before it is written.
func (e end) isPast() bool { return e.at != 0 && e.at <= now() }

// removeAt deletes the key because an end is past. It is for then. A node with a wrong clock refuses that.
func (r *request) removeAt(e end, previous bool) {
	r.again(&core.Request{Op: core.OpDelete, Key: r.Key, Options: core.Options{Overwrite: true, Previous: previous, ByClock: e.at != past}})
}

// past is an end that is always past.
const past = 1

// parseEnd returns the end for a positive number, or an error line.
func parseEnd(arg []byte, u unit, command string) (end, string) {
	e, line := parseAnyEnd(arg, u, command)
	if line == "" && e.at == past {
		return e, invalidEnd(command)
	}
	return e, line
}

func invalidEnd(command string) string { return "ERR invalid expire time in '" + command + "' command" }

// parseAnyEnd is parseEnd for any number. Those below 1 are past.
func parseAnyEnd(arg []byte, u unit, command string) (end, string) {
	n, ok := types.Number(arg)
	if !ok {
		return end{}, errInteger
	}
	from, latest := now(), now()+int64(kv.MaxTTL)
	if u.absolute {
		from = 0
	}
	switch {
	case n <= 0:
		return end{given: true, at: past}, ""
	case n > (latest-from)/int64(u.size):
		return end{}, invalidEnd(command) + "; a value can live for up to 100 years"
	}
	return end{given: true, at: from + n*int64(u.size)}, ""
}

// conditions says which ends EXPIRE may replace. They are tested on what a quorum has, so two clients can both pass them.
// Then the later end counts.
type conditions struct{ nx, xx, gt, lt bool }

// parseConditions returns the conditions in the options of EXPIRE, or an error line.
func parseConditions(options [][]byte) (c conditions, line string) {
	for _, option := range options {
		switch {
		case is(option, "nx"):
			c.nx = true
		case is(option, "xx"):
			c.xx = true
		case is(option, "gt"):
			c.gt = true
		case is(option, "lt"):
			c.lt = true
		default:
			return c, "ERR Unsupported option " + string(shorten(option))
		}
	}
	switch {
	case c.nx && (c.xx || c.gt || c.lt):
		return c, "ERR NX and XX, GT or LT options at the same time are not compatible"
	case c.gt && c.lt:
		return c, "ERR GT and LT options at the same time are not compatible"
	}
	return c, ""
}

// allow reports whether a key may get the end at. For GT and LT, a key without an end has the latest one.
func (c conditions) allow(set version.Siblings, at int64) bool {
	if c == (conditions{}) {
		return true
	}
	ends := types.Ends(set, now())
	if ends == 0 {
		return !c.xx && !c.gt
	}
	return !c.nx && (!c.gt || at > ends) && (!c.lt || at < ends)
}

func expire(u unit) func(*call, [][]byte) {
	return func(c *call, args [][]byte) {
		only, line := parseConditions(args[3:])
		if line != "" {
			c.fail(line)
			return
		}
		e, line := parseAnyEnd(args[2], u, c.command.name)
		if line != "" {
			c.fail(line)
			return
		}
		previous := c.session.server.returnsPrevious()
		c.read(func(r *request) {
			switch {
			case r.typ() == types.None || !only.allow(r.result.Set, e.at):
			case !e.isPast():
				r.then = func(r *request) { r.found = r.result.Number > 0 }
				r.end(e.at, false)
			case previous:
				r.then = func(r *request) { r.found = r.typ() != types.None }
				r.removeAt(e, true)
			default:
				r.found = true
				r.removeAt(e, false)
			}
		})
		c.reply = replyFound
	}
}

// persist replies 1 if the key still had an end when it was changed. Another client may have removed it since the read.
func persist(c *call, _ [][]byte) {
	hasEnd := func(r *request) bool { return types.Ends(r.result.Set, now()) != 0 }
	c.read(func(r *request) {
		if hasEnd(r) {
			r.then = func(r *request) { r.found = r.result.Number > 0 && (!r.hasPrevious() || hasEnd(r)) }
			r.end(0, true)
		}
	})
	c.reply = replyFound
}

func replyFound(c *call, w *writer) { w.truth(c.first.found) }

func getex(c *call, args [][]byte) {
	var e end
	if len(args) > 2 {
		u, ok := unitOf(args[2])
		switch {
		case len(args) == 3 && is(args[2], "persist"):
			e.given = true
		case len(args) != 4 || !ok:
			c.fail(errSyntax)
			return
		default:
			var line string
			if e, line = parseEnd(args[3], u, "getex"); line != "" {
				c.fail(line)
				return
			}
		}
	}
	var before *version.Version
	changed := func(r *request) { // another client may have replaced or deleted the value since the read
		if r.Op == core.OpDelete || r.result.Number == 0 || r.hasPrevious() {
			before = r.shown()
		}
	}
	previous := c.session.server.returnsPrevious()
	c.get(c.key, func(r *request) {
		before = r.value()
		switch {
		case before == nil || !e.given || e.at == before.Expires:
		case e.isPast():
			if previous {
				r.then = changed
			}
			r.removeAt(e, previous)
		default:
			r.then = changed
			r.end(e.at, true)
		}
	})
	c.reply = func(_ *call, w *writer) { writeVersion(w, before) }
}

// left replies with the time until a value ends, or the Unix time at which it does. -2 means that there is no value, and
// -1 that it has no end.
func left(size time.Duration, absolute bool) func(*call, [][]byte) {
	return func(c *call, _ [][]byte) {
		c.reply = func(c *call, w *writer) {
			ends := types.Ends(c.first.result.Set, now())
			switch {
			case c.first.typ() == types.None:
				w.integer(-2)
			case ends == 0:
				w.integer(-1)
			case absolute:
				w.integer(rounded(ends, size))
			default:
				w.integer(rounded(max(0, ends-now()), size))
			}
		}
		c.read(nil)
	}
}

// rounded returns a number of nanoseconds in a larger unit.
func rounded(ns int64, size time.Duration) int64 { return (ns + int64(size)/2) / int64(size) }
