package script

import (
	"bytes"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua"
)

// maxErrorBytes limits the text of an error that ends a script.
const maxErrorBytes = 1 << 10

// run is one execution of a script.
type run struct {
	script   *Script
	key      []byte // nil: the script has none
	args     [][]byte
	readOnly bool
	env      onekey.Env

	value      core.GuardedValue // of the key, with the changes so far
	random     *rand48           // nil until the script needs it
	place      string            // source and line of the error that has ended the script, if they are known
	replyBytes int               // memory of the reply so far
}

func runOf(l *lua.State) *run { return l.Data.(*run) }

// execute runs the script, and returns its reply. ok is false if the script has failed, so that its changes do not count.
func (r *run) execute() (reply onekey.Reply, ok bool) {
	e := r.script.engine
	err := e.image().Run(e.limits, r, func(l *lua.State) {
		const handler = 1 // see openLibrary
		r.setGlobals(l)
		l.PushCompiled(r.script.code)
		if ok = l.PCall(0, 1, handler); ok {
			reply = r.popReply(l, 0)
		} else {
			reply = onekey.Error(r.explain(l))
		}
	})
	if err != nil {
		return onekey.Abort(fmt.Sprintf("ERR %v; nothing was written", err)), false
	}
	return reply, ok
}

// setGlobals sets KEYS and ARGV, and forbids further changes of global variables.
func (r *run) setGlobals(l *lua.State) {
	l.PushValue(lua.Globals)
	l.NewTable()
	if r.key != nil {
		l.PushBytes(r.key)
		l.SetItem(1)
	}
	l.SetField("KEYS")
	l.NewTable()
	for i, arg := range r.args {
		l.PushBytes(arg)
		l.SetItem(i + 1)
	}
	l.SetField("ARGV")
	l.SetReadOnly(-1)
	l.Pop(1)
}

// notePlace handles an error that the script has not caught.
func notePlace(l *lua.State) int {
	l.PushPlace()
	runOf(l).place = string(l.Bytes(-1))
	l.Pop(1)
	return 1
}

// explain returns the error line for what the script has raised, which is on top of the stack.
func (r *run) explain(l *lua.State) string {
	line := "ERR unknown error"
	switch kind := l.Type(-1); {
	case l.IsText(-1):
		line = "ERR " + errorText(l)
	case kind == lua.Nil:
		line = "ERR nil"
	case kind == lua.Boolean:
		line = fmt.Sprint("ERR ", l.Boolean(-1))
	case kind == lua.Table:
		if l.RawField(l.Top(), "err"); l.IsText(-1) {
			line = errorText(l)
		}
	}
	if r.place == "" {
		return line
	}
	return fmt.Sprintf("%s script: %s, on %s.", line, r.script.SHA, r.place)
}

// errorText returns the beginning of the string on top of the stack.
func errorText(l *lua.State) string {
	text := untilZero(l.Bytes(-1))
	return string(text[:min(len(text), maxErrorBytes)])
}

// untilZero returns the part of a string that Redis uses for an error or a status.
func untilZero(text []byte) []byte {
	text, _, _ = bytes.Cut(text, []byte{0})
	return text
}
