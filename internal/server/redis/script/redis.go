package script

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

const errArguments = "ERR wrong number or type of arguments"

// pushRedis pushes the table redis.
func pushRedis(l *lua.State) {
	l.NewTable()
	setFunction(l, "call", redisCall)
	setFunction(l, "pcall", redisPcall)
	setFunction(l, "error_reply", errorReply)
	setFunction(l, "status_reply", statusReply)
	setFunction(l, "sha1hex", sha1hex)
	setFunction(l, "log", func(*lua.State) int { return 0 })
	setFunction(l, "replicate_commands", func(l *lua.State) int {
		l.PushBoolean(true)
		return 1
	})
	for level, name := range []string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"} {
		l.PushNumber(float64(level))
		l.SetField(name)
	}
}

func redisCall(l *lua.State) int {
	if !runOf(l).call(l) {
		return l.Raise()
	}
	return 1
}

func redisPcall(l *lua.State) int {
	runOf(l).call(l)
	return 1
}

func errorReply(l *lua.State) int {
	if l.Top() != 1 || l.Type(1) != lua.String {
		return pushWrapped(l, "err", errArguments)
	}
	code, text, ok := strings.Cut(strings.TrimPrefix(string(untilZero(l.Bytes(1))), "-"), " ")
	if !ok {
		code, text = "ERR", code
	}
	return pushWrapped(l, "err", code+" "+strings.Trim(text, "\r\n"))
}

func statusReply(l *lua.State) int {
	if l.Top() != 1 || l.Type(1) != lua.String {
		return pushWrapped(l, "err", errArguments)
	}
	return pushWrapped(l, "ok", string(l.Bytes(1)))
}

func sha1hex(l *lua.State) int {
	if l.Top() != 1 {
		pushWrapped(l, "err", "ERR wrong number of arguments")
		return l.Raise()
	}
	l.PushString(shaOf(l.Bytes(1)))
	return 1
}

// call executes the command on the stack, and pushes its reply. It returns false if that is an error.
func (r *run) call(l *lua.State) bool {
	args, line := arguments(l)
	if line != "" {
		pushWrapped(l, "err", line)
		return false
	}
	reply := r.command(args)
	l.CheckTime()
	pushReply(l, reply)
	return reply.Kind != onekey.KindError
}

// arguments returns copies of the values on the stack, or an error line. A number keeps all its digits.
func arguments(l *lua.State) (args [][]byte, line string) {
	if l.Top() == 0 {
		return nil, "ERR Please specify at least one argument for this redis lib call"
	}
	args = make([][]byte, l.Top())
	size := 0
	for i := range args {
		switch l.Type(i + 1) {
		case lua.Number:
			args[i] = formatNumber(l, l.Number(i+1))
		case lua.String:
			arg := l.Bytes(i + 1)
			size += len(arg)
			l.CheckBytes(int64(size))
			args[i] = bytes.Clone(arg)
		default:
			return nil, "ERR Lua redis lib command arguments must be strings or integers"
		}
	}
	return args, ""
}

// command executes a command.
func (r *run) command(args [][]byte) (reply onekey.Reply) {
	if len(args) == 1 && syntax.Is(args[0], "time") {
		at := time.Unix(0, r.env.Now)
		return onekey.Array(onekey.Bulk(fmt.Append(nil, at.Unix())), onekey.Bulk(fmt.Append(nil, at.Nanosecond()/1000)))
	}
	c, line := r.parse(args)
	if line != "" {
		return onekey.Error(line)
	}
	r.value, reply = c.Apply(r.value, r.env)
	return reply
}

// parse returns a command that the script may execute, or an error line.
func (r *run) parse(args [][]byte) (c onekey.Command, line string) {
	var memory [32]byte
	spec, ok := r.script.engine.commands[string(syntax.Lower(args[0], &memory))]
	switch {
	case !ok:
		return c, fmt.Sprintf("ERR Unknown Redis command called from script: '%s'; "+
			"scripts have TIME and the commands for one string, set or hash", syntax.Shorten(args[0]))
	case !syntax.HasArity(args, spec.Arity):
		return c, "ERR Wrong number of args calling Redis command from script"
	}
	switch c, line = spec.Parse(args); {
	case line != "":
	case r.key == nil || !bytes.Equal(c.Key, r.key):
		line = "ERR a script can only use the key in KEYS[1]: " + onekey.TwoKeys
	case r.readOnly && !c.ReadOnly:
		line = "ERR Write commands are not allowed from read-only scripts."
	case c.Versioned:
		line = "ERR a key gets its version after the script has ended; send " + strings.ToUpper(spec.Name) + " after the script"
	}
	return c, line
}
