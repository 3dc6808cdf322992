package script

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	errArguments = "ERR wrong number or type of arguments"
	errReadOnly  = "ERR Write commands are not allowed from read-only scripts."
)

func redisLibrary() *lua.Table {
	return lua.NewLibrary("redis", lua.Functions{
		"call": redisCall, "pcall": redisPcall, "error_reply": errorReply, "status_reply": statusReply, "sha1hex": sha1hex,
		"log":                func(*lua.State) int { return 0 },
		"replicate_commands": func(l *lua.State) int { return l.Return(lua.Boolean(true)) },
	}, lua.Fields{"LOG_DEBUG": lua.Number(0), "LOG_VERBOSE": lua.Number(1), "LOG_NOTICE": lua.Number(2), "LOG_WARNING": lua.Number(3)})
}

func redisCall(l *lua.State) int {
	result, ok := runOf(l).call(l)
	if !ok {
		l.Raise(result)
	}
	return l.Return(result)
}

func redisPcall(l *lua.State) int {
	result, _ := runOf(l).call(l)
	return l.Return(result)
}

func errorReply(l *lua.State) int {
	line, ok := l.Arg(1).(*lua.String)
	if !ok || len(l.Args()) != 1 {
		return l.Return(wrap(l, "err", errArguments))
	}
	code, text, ok := strings.Cut(strings.TrimPrefix(lua.UntilZero(line.Text()), "-"), " ")
	if !ok {
		code, text = "ERR", code
	}
	return l.Return(wrap(l, "err", code+" "+strings.Trim(text, "\r\n")))
}

func statusReply(l *lua.State) int {
	line, ok := l.Arg(1).(*lua.String)
	if !ok || len(l.Args()) != 1 {
		return l.Return(wrap(l, "err", errArguments))
	}
	return l.Return(wrap(l, "ok", line.Text()))
}

func sha1hex(l *lua.State) int {
	if len(l.Args()) != 1 {
		l.Raise(wrap(l, "err", "ERR wrong number of arguments"))
	}
	text, _ := lua.ToText(l.Arg(1))
	return l.Return(l.NewString(shaOf([]byte(text))))
}

// call executes the command in the arguments, and returns its reply. ok is false if that is an error.
func (r *run) call(l *lua.State) (result lua.Value, ok bool) {
	args, line := arguments(l)
	if line != "" {
		return wrap(l, "err", line), false
	}
	reply := r.command(l, args)
	r.own.note(reply)
	return fromReply(l, reply), reply.Kind != exec.KindError
}

// arguments returns copies of the arguments, or an error line. A number keeps all its digits.
func arguments(l *lua.State) (args [][]byte, line string) {
	if len(l.Args()) == 0 {
		return nil, "ERR Please specify at least one argument for this redis lib call"
	}
	args = make([][]byte, len(l.Args()))
	size := 0
	for i, arg := range l.Args() {
		switch arg := arg.(type) {
		case lua.Number:
			args[i] = exec.FormatNumber(float64(arg))
		case *lua.String:
			size += len(arg.Text())
			l.CheckBytes(int64(size))
			args[i] = []byte(arg.Text())
		default:
			return nil, "ERR Lua redis lib command arguments must be strings or integers"
		}
	}
	return args, ""
}

// command executes a command.
func (r *run) command(l *lua.State, args [][]byte) exec.Reply {
	if len(args) == 1 && syntax.Is(args[0], "time") {
		return r.timeReply()
	}
	if len(args) == 3 && syntax.Is(args[0], "publish") {
		return r.publish(core.Publication{Channel: args[1], Data: args[2]})
	}
	if len(args) == 2 && syntax.Is(args[0], "select") {
		return r.selectDatabase(args[1])
	}
	c, failure := r.parse(args)
	if failure.Kind == exec.KindError {
		return failure
	}
	r.addUnread(l, c.Key)
	for _, key := range c.Others {
		r.addUnread(l, key)
	}
	return r.values.Run(&c, r.env)
}

// selectDatabase accepts only the database that the script has already.
func (r *run) selectDatabase(number []byte) exec.Reply {
	if string(number) != strconv.Itoa(int(r.Selected)) {
		return r.refuse("select", refusal.InScript, "ERR a script cannot change its database; send SELECT before the script")
	}
	return exec.Status("OK")
}

func (r *run) publish(m core.Publication) exec.Reply {
	if r.ReadOnly {
		return exec.Error(errReadOnly)
	}
	return r.env.Effects.Publish(m)
}

// parse returns a command that the script may execute, or an error.
func (r *run) parse(args [][]byte) (c exec.Command, failure exec.Reply) {
	var memory [32]byte
	spec, ok := r.script.engine.commands[string(syntax.Lower(args[0], &memory))]
	switch {
	case !ok:
		return c, r.unknownCommand(syntax.Shorten(args[0]))
	case !syntax.HasArity(args, spec.Arity):
		return c, exec.Error("ERR Wrong number of args calling Redis command from script")
	}
	c, line := spec.ParseIn(r.Selected, args)
	switch {
	case line != "":
		return c, exec.Error(line)
	case r.ReadOnly && !c.ReadOnly:
		return c, exec.Error(errReadOnly)
	case c.Versioned:
		return c, exec.Refusal(refusal.InScript, "ERR a key gets its version after the script has ended; send "+strings.ToUpper(spec.Name)+" after the script")
	}
	return c, r.checkKeys(spec.Name, &c)
}

// unknownCommand returns the error for a command that scripts do not have.
func (r *run) unknownCommand(typed []byte) exec.Reply {
	name := strings.ToLower(string(typed))
	reply := r.refuse(name, refusal.InScript, fmt.Sprintf("%s Unknown Redis command called from script: '%s'; "+
		"scripts have TIME, PUBLISH and the commands for strings, sets, sorted sets and hashes", refusal.Loud, typed))
	if !r.script.engine.inRedis()[name] {
		reply.Refused = refusal.None // Redis raises an error too
	}
	return reply
}
