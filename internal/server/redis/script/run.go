package script

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// maxErrorBytes limits the text of an error that ends a script.
const maxErrorBytes = 1 << 10

// Call has what a script gets from its client.
type Call struct {
	Keys, Args [][]byte // a key with an empty name is only a placeholder
	ReadOnly   bool
	Database   kvstore.Database
	Selected   kvstore.DatabaseNumber // the client's number for Database
}

// Command returns the command that runs the script. It keeps the keys and arguments.
func (s *Script) Command(call Call) exec.Command {
	call.ReadOnly = call.ReadOnly || s.readOnly
	declared := exec.Distinct(call.Keys)
	c := exec.OnKeys(declared, func(values *exec.Values, env exec.Env) exec.Reply {
		r := &run{script: s, Call: call, values: values, env: env}
		r.env.InScript = true
		r.declared.Keys = declared
		return r.apply()
	})
	c.ReadOnly, c.Branches = call.ReadOnly, true
	return c
}

// run is one execution of a script.
type run struct {
	Call
	script *Script
	env    exec.Env

	declared exec.KeySet
	values   *exec.Values // of the keys that the node has read, and then of the unread ones
	unread   [][]byte     // the undeclared keys that the node has not read
	time     int64        // the reply to TIME, in Unix nanoseconds
	sawTime  bool         // the script has called TIME
	// lacksListing says that KEYS or SCAN has found no keys, because the node has not listed them yet.
	lacksListing bool
	own          ownErrors
	replyBytes   int // memory of the reply so far
}

func runOf(l *lua.State) *run { return l.Host.(*run) }

// Seed returns the seed of math.random.
func (r *run) Seed() uint64 { return r.env.Seed }

// apply runs the script when it has a turn, and keeps its changes unless it fails in a way in which it would not in Redis.
func (r *run) apply() exec.Reply {
	e := r.script.engine
	if !e.takeTurn() {
		return exec.Abort(errBusy)
	}
	defer e.endTurn()
	r.loadTime()
	undo := r.values.Mark(r.env)
	reply, ok := r.executeWithinLimits()
	switch {
	case r.lacksListing:
		r.values.Discard(len(r.values.All)-len(r.unread), undo, r.env)
		return exec.Unlisted()
	case len(r.unread) > 0:
		// The script has taken these keys for missing ones, so even its errors mean nothing.
		r.storeTime() // for a preview
		r.values.Discard(len(r.values.All)-len(r.unread), undo, r.env)
		return exec.Unread(r.unread)
	case ok:
		r.storeTime()
	default:
		undo()
	}
	return reply
}

// executeWithinLimits is execute with the limits of a run, or with what the earlier scripts of its transaction have left of theirs.
func (r *run) executeWithinLimits() (reply exec.Reply, ok bool) {
	own, work := r.script.engine.limits, r.env.Work
	if work == nil {
		return r.execute(own, &exec.Work{})
	}
	steps, duration := transactionRuns*own.Steps, transactionRuns*own.Time
	left := lua.Limits{Steps: min(own.Steps, steps-work.Steps), Time: min(own.Time, duration-work.Time), Bytes: own.Bytes}
	began := time.Now()
	reply, ok = r.execute(left, work)
	work.Time += time.Since(began)
	if work.Steps > steps || work.Time > duration {
		return exec.Abort(fmt.Sprintf("ERR the scripts of the transaction need more than %d steps or %v together; nothing was written", steps, duration)), false
	}
	return reply, ok
}

// execute runs the script, adds its steps to work, and returns its reply. ok is false if its changes must be undone; see
// ownErrors.
func (r *run) execute(limits lua.Limits, work *exec.Work) (reply exec.Reply, ok bool) {
	err := r.script.engine.environment().Run(limits, r, func(l *lua.State) {
		defer func() { work.Steps += l.Steps() }() // a limit ends the run with a panic
		setList(l, "KEYS", r.Keys)
		setList(l, "ARGV", r.Args)
		raised := l.Try(func() { reply = r.toReply(l, l.Call(l.NewFunction(r.script.code)), 0) })
		if raised == nil {
			ok = true
			return
		}
		text := explain(raised.Value)
		reply = exec.Error(fmt.Sprintf("%s script: %s, on %s.", text, r.script.SHA, raised.Place()))
		lacksLibrary := r.script.failedForMissing(text)
		if lacksLibrary {
			r.env.Effects.Refuse("eval", refusal.LuaLibrary)
		}
		ok = !lacksLibrary && !r.own.haveCaused(text)
	})
	if err != nil {
		return exec.Abort(fmt.Sprintf("ERR %v; nothing was written", err)), false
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
