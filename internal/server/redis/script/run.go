package script

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua"
)

// maxErrorBytes limits the text of an error that ends a script.
const maxErrorBytes = 1 << 10

// run is one execution of a script.
type run struct {
	script   *Script
	keys     [][]byte
	args     [][]byte
	readOnly bool
	env      onekey.Env

	values     onekey.Values // of its keys, and of the other keys of its transaction
	time       int64         // the reply to TIME, in Unix nanoseconds
	sawTime    bool          // the script has called TIME
	replyBytes int           // memory of the reply so far
}

func runOf(l *lua.State) *run { return l.Host.(*run) }

// Seed returns the seed of math.random.
func (r *run) Seed() uint64 { return r.env.Random.Uint64() }

// execute runs the script, and returns its reply. ok is false if the script has failed, so that its changes do not count.
func (r *run) execute() (reply onekey.Reply, ok bool) {
	e := r.script.engine
	err := e.environment().Run(e.limits, r, func(l *lua.State) {
		setList(l, "KEYS", r.keys)
		setList(l, "ARGV", r.args)
		raised := l.Try(func() { reply = r.toReply(l, l.Call(l.NewFunction(r.script.code)), 0) })
		if ok = raised == nil; !ok {
			reply = onekey.Error(fmt.Sprintf("%s script: %s, on %s.", explain(raised.Value), r.script.SHA, raised.Place()))
			if r.script.failedForMissing(explain(raised.Value)) {
				r.env.Effects.Refuse("eval", refusal.LuaLibrary)
			}
		}
	})
	if err != nil {
		return onekey.Abort(fmt.Sprintf("ERR %v; nothing was written", err)), false
	}
	return reply, ok
}

// setList sets a global variable to a list of strings.
func setList(l *lua.State, name string, items [][]byte) {
	list := l.NewTable(0, 0)
	l.SetField(l.Globals, name, list)
	for i, item := range items {
		l.SetItem(list, i+1, l.NewString(string(item)))
	}
}

// explain returns the error line for what a script has raised.
func explain(raised lua.Value) string {
	if text, ok := lua.ToText(raised); ok {
		return "ERR " + shorten(text)
	}
	switch v := raised.(type) {
	case nil:
		return "ERR nil"
	case lua.Boolean:
		return fmt.Sprint("ERR ", v)
	case *lua.Table:
		if text, ok := lua.ToText(v.Field("err")); ok {
			return shorten(text)
		}
	}
	return "ERR unknown error"
}

// shorten returns the part of an error's text that the client gets.
func shorten(text string) string { return lua.UntilZero(text[:min(len(text), maxErrorBytes)]) }
