package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// memoryUsage implements MEMORY USAGE key [SAMPLES count]. It replies with the bytes that dynamo keys --sizes counts.
func memoryUsage(c *call, args [][]byte) {
	cmd, line := exec.MemoryUsage(cloneAll(args))
	if line != "" {
		c.fail(line)
		return
	}
	if !c.database.IsOrdinary() {
		c.start(cmd, sizeOf(args))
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
