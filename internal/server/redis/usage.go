package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// memoryUsage implements MEMORY USAGE key [SAMPLES count]. It replies with the bytes that dynamo keys --sizes counts.
func memoryUsage(c *call, args [][]byte) {
	if line := checkMemoryUsage(args); line != "" {
		c.fail(line)
		return
	}
	if !c.database.IsOrdinary() {
		c.start(guardedUsage(c.key.Bytes()), sizeOf(args))
		return
	}
	var reply exec.Reply // null for a missing key
	c.reply = func(_ *call, w *writer) { w.reply(reply) }
	c.add(c.key).read(func(r *request) {
		if r.typ() != types.None {
			reply = exec.Integer(int64(c.key.Len() + r.result.Set.Size()))
		}
		r.release() // tools ask for many large keys in one pipeline
	})
}

// checkMemoryUsage returns the error line for the arguments of MEMORY, or nothing.
func checkMemoryUsage(args [][]byte) string {
	switch {
	case !syntax.Is(args[1], "usage"):
		return "ERR MEMORY supports only USAGE: the keys are on the disks of many nodes; use dynamo keys --sizes"
	case len(args) == 2:
		return syntax.WrongArity("memory|usage")
	case len(args) == 3:
		return ""
	case len(args) != 5 || !syntax.Is(args[3], "samples"):
		return syntax.ErrSyntax
	}
	// The whole key is measured, so the number of samples has no effect.
	switch samples, ok := types.Number(args[4]); {
	case !ok:
		return syntax.ErrInteger
	case samples < 0:
		return syntax.ErrSyntax
	}
	return ""
}

// guardedUsage returns MEMORY USAGE for a guarded key.
func guardedUsage(key []byte) exec.Command {
	measure := func(v clientop.GuardedValue, _ exec.Env) (clientop.GuardedValue, exec.Reply) {
		if visible := exec.Visible(v); !visible.Exists() {
			return v, exec.Reply{}
		}
		return v, exec.Integer(int64(len(key) + len(v.Data)))
	}
	return exec.Command{Key: key, Apply: measure, ReadOnly: true, If: clientop.IfVersion}
}
