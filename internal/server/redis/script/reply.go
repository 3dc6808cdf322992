package script

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua"
)

// maxNesting limits the levels of a reply.
const maxNesting = 64

// pushReply pushes the reply of a command, as Redis does for RESP2.
func pushReply(l *lua.State, reply onekey.Reply) {
	switch reply.Kind {
	case onekey.KindNull, onekey.KindNullArray:
		l.PushBoolean(false)
	case onekey.KindInteger:
		l.PushNumber(float64(reply.Number))
	case onekey.KindBulk:
		l.PushBytes(reply.Data)
	case onekey.KindStatus:
		pushWrapped(l, "ok", string(reply.Data))
	case onekey.KindError:
		pushWrapped(l, "err", string(reply.Data))
		l.PushBoolean(true)
		l.SetField("ignore_error_stats_update") // scripts see this field in Redis
	default:
		l.NewTable()
		for i, item := range reply.Items {
			pushReply(l, item)
			l.SetItem(i + 1)
		}
	}
}

// pushWrapped pushes a table with one field, and returns 1.
func pushWrapped(l *lua.State, name, text string) int {
	l.NewTable()
	l.PushString(text)
	l.SetField(name)
	return 1
}

// popReply pops a result of the script, and returns it as a reply.
func (r *run) popReply(l *lua.State, depth int) (reply onekey.Reply) {
	top := l.Top()
	switch l.Type(top) {
	case lua.String:
		reply = onekey.Bulk(bytes.Clone(l.Bytes(top)))
	case lua.Number:
		reply = onekey.Integer(math.MinInt64) // as in Redis, for numbers out of range
		if f := l.Number(top); math.Abs(f) < 1<<63 {
			reply = onekey.Integer(int64(f))
		}
	case lua.Boolean:
		if l.Boolean(top) { // false is null, also in RESP3
			reply = onekey.Integer(1)
		}
	case lua.Table:
		if depth >= maxNesting || !l.CheckStack(16) {
			l.Stop(fmt.Errorf("the tables in the reply of the script are nested in more than %d levels", maxNesting))
		}
		reply = r.tableReply(l, top, depth+1)
	default:
	}
	l.Pop(l.Top() - top + 1)
	if r.replyBytes += onekey.ItemBytes + len(reply.Data); r.replyBytes > onekey.MaxReplyBytes {
		l.Stop(fmt.Errorf("the reply of the script has more than %d MiB", onekey.MaxReplyBytes>>20))
	}
	return reply
}

// tableReply returns the table at the index t as a reply. Some fields choose its type. It leaves values on the stack.
func (r *run) tableReply(l *lua.State, t, depth int) onekey.Reply {
	switch {
	case l.RawField(t, "err") == lua.String:
		return onekey.Error(string(bytes.TrimRight(untilZero(l.Bytes(-1)), "\r\n")))
	case l.RawField(t, "ok") == lua.String:
		return onekey.Status(string(untilZero(l.Bytes(-1))))
	case l.RawField(t, "double") == lua.Number:
		return onekey.Reply{Kind: onekey.KindDouble, Data: formatDouble(l, l.Number(-1))}
	case l.RawField(t, "big_number") == lua.String:
		digits := bytes.ReplaceAll(bytes.ReplaceAll(l.Bytes(-1), []byte("\r"), []byte(" ")), []byte("\n"), []byte(" "))
		return onekey.Reply{Kind: onekey.KindBigNumber, Data: digits}
	case l.RawField(t, "verbatim_string") == lua.Table && l.RawField(l.Top(), "format") == lua.String && l.RawField(l.Top()-1, "string") == lua.String:
		format := []byte("   :")
		copy(format[:3], untilZero(l.Bytes(-2)))
		return onekey.Reply{Kind: onekey.KindVerbatim, Data: slices.Concat(format, l.Bytes(-1))}
	case l.RawField(t, "map") == lua.Table:
		return r.entries(l, onekey.KindMap, depth)
	case l.RawField(t, "set") == lua.Table:
		return r.entries(l, onekey.KindSet, depth)
	}
	reply := onekey.Array()
	for i := 1; l.RawItem(t, i) != lua.Nil; i++ {
		reply.Items = append(reply.Items, r.popReply(l, depth))
	}
	return reply
}

// entries returns the table on top of the stack as a map, or its keys as a set.
func (r *run) entries(l *lua.State, kind onekey.Kind, depth int) onekey.Reply {
	reply, t := onekey.Reply{Kind: kind}, l.Top()
	for l.PushNil(); l.Next(t); {
		l.PushValue(-2)
		reply.Items = append(reply.Items, r.popReply(l, depth))
		if kind == onekey.KindMap {
			reply.Items = append(reply.Items, r.popReply(l, depth))
		} else {
			l.Pop(1)
		}
	}
	return reply
}

// formatNumber returns a number as the argument of a command.
func formatNumber(l *lua.State, f float64) []byte {
	if f == math.Trunc(f) && math.Abs(f) <= 1<<62 {
		return strconv.AppendInt(nil, int64(f), 10)
	}
	return l.Digits(f)
}

// formatDouble returns a number as a reply.
func formatDouble(l *lua.State, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return []byte("nan")
	case f == 0 && math.Signbit(f):
		return []byte("-0")
	}
	return formatNumber(l, f)
}
