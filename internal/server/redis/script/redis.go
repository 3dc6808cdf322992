package script

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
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
