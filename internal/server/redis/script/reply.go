package script

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/lua/number"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
)

// maxNesting limits the levels of a reply.
const maxNesting = 64

// fromReply converts the reply of a command, as Redis does for RESP2.
func fromReply(l *lua.State, reply exec.Reply) lua.Value {
	switch reply.Kind {
	case exec.KindNull, exec.KindNullArray:
		return lua.Boolean(false)
	case exec.KindInteger:
		return lua.Number(reply.Number)
	case exec.KindBulk, exec.KindDouble:
		return l.NewString(string(reply.Data))
	case exec.KindStatus:
		return wrap(l, "ok", string(reply.Data))
	case exec.KindError:
		t := wrap(l, "err", string(reply.Data))
		l.SetField(t, "ignore_error_stats_update", lua.Boolean(true)) // scripts see this field in Redis
		return t
	default:
		list := l.NewTable(0, 0)
		l.Keep(list)
		for i, item := range reply.Items {
			l.SetItem(list, i+1, fromReply(l, item))
		}
		return list
	}
}

// wrap returns a table with one field.
func wrap(l *lua.State, name, text string) *lua.Table {
	t := l.NewTable(0, 1)
	l.SetField(t, name, l.NewString(text))
	return t
}

// toReply converts a result of the script.
func (r *run) toReply(l *lua.State, v lua.Value, depth int) (reply exec.Reply) {
	l.CheckTime()
	switch v := v.(type) {
	case *lua.String:
		reply = exec.Bulk([]byte(v.Text()))
	case lua.Number:
		reply = exec.Integer(number.Int64(float64(v)))
	case lua.Boolean:
		if v { // false is null, also in RESP3
			reply = exec.Integer(1)
		}
	case *lua.Table:
		if depth >= maxNesting {
			l.Stop("the tables in the reply of the script are nested more than %d levels deep", maxNesting)
		}
		reply = r.tableReply(l, v, depth+1)
	}
	if r.replyBytes += exec.ItemBytes + len(reply.Data); r.replyBytes > exec.MaxReplyBytes {
		l.Stop("the reply of the script has more than %d MiB", exec.MaxReplyBytes>>20)
	}
	return reply
}

// tableReply converts a table. Some fields choose the type of the reply.
func (r *run) tableReply(l *lua.State, t *lua.Table, depth int) exec.Reply {
	if reply, ok := unwrap(t); ok {
		return reply
	}
	reply := exec.Array()
	add := func(v lua.Value) { reply.Items = append(reply.Items, r.toReply(l, v, depth)) }
	if entries, ok := t.Field("map").(*lua.Table); ok {
		reply.Kind = exec.KindMap
		for key, value := range entries.All() {
			add(key)
			add(value)
		}
	} else if members, ok := t.Field("set").(*lua.Table); ok {
		reply.Kind = exec.KindSet
		for member := range members.All() {
			add(member)
		}
	} else {
		for i := 1; t.Item(i) != nil; i++ {
			add(t.Item(i))
		}
	}
	return reply
}

// unwrap converts a table that stands for a reply without items.
func unwrap(t *lua.Table) (reply exec.Reply, ok bool) {
	if line, ok := t.Field("err").(*lua.String); ok {
		return exec.Error(strings.TrimRight(lua.UntilZero(line.Text()), "\r\n")), true
	}
	if line, ok := t.Field("ok").(*lua.String); ok {
		return exec.Status(lua.UntilZero(line.Text())), true
	}
	if f, ok := t.Field("double").(lua.Number); ok {
		return exec.Double(float64(f)), true
	}
	if digits, ok := t.Field("big_number").(*lua.String); ok {
		line := strings.NewReplacer("\r", " ", "\n", " ").Replace(digits.Text())
		return exec.Reply{Kind: exec.KindBigNumber, Data: []byte(line)}, true
	}
	verbatim, _ := t.Field("verbatim_string").(*lua.Table)
	format, hasFormat := verbatim.Field("format").(*lua.String)
	text, hasText := verbatim.Field("string").(*lua.String)
	if !hasFormat || !hasText {
		return reply, false
	}
	data := []byte("   :" + text.Text())
	copy(data[:3], lua.UntilZero(format.Text()))
	return exec.Reply{Kind: exec.KindVerbatim, Data: data}, true
}
