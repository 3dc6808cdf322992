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
	isListing := len(args) == 2 && syntax.Is(args[0], "keys") || len(args) >= 2 && syntax.Is(args[0], "scan")
	if isListing && r.env.Effects != nil && r.env.Effects.List != nil {
		return r.list(l, args)
	}
	c, failure := r.parse(args)
	if failure.Kind == exec.KindError {
		return failure
	}
	for _, key := range c.Keys() {
		r.addUnread(l, key)
	}
	return r.values.Run(&c, r.env)
}

// list executes KEYS or SCAN.
func (r *run) list(l *lua.State, args [][]byte) exec.Reply {
	if len(r.unread) > 0 { // the run is discarded, and its pattern may come from a key that it has taken for missing
		l.Stop("the script needs further keys")
	}
	reply, isListed := r.env.Effects.List(args)
	if reply.Aborts {
		l.Stop("%s", strings.TrimPrefix(string(reply.Data), "ERR "))
	}
	r.lacksListing = r.lacksListing || !isListed
	return reply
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
	if len(args) > 1 && syntax.Is(args[0], "memory") && !r.Database.IsOrdinary() {
		c, line := exec.MemoryUsage(args)
		if line != "" {
			return c, exec.Error(line)
		}
		return c, r.checkKeys("memory", &c)
	}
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
		"scripts have TIME, PUBLISH, KEYS, SCAN, MEMORY USAGE and the commands for keys", refusal.Loud, typed))
	if !r.script.engine.inRedis()[name] {
		reply.Refused = refusal.None // Redis raises an error too
	}
	return reply
}
