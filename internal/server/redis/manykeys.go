package redis

import (
	"slices"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// MGET, MSET, DEL and EXISTS with several guarded keys are transactions. Above 1,024 keys or with large values, and with Options.Unordered,
// they are divided into parts: one job for each key. A schedule.Pipeline runs these in blocks.

// runWithManyKeys executes such a command.
func (c *call) runWithManyKeys(spec *exec.Spec, args [][]byte) {
	if (len(args)-1)%spec.Step() != 0 {
		c.fail(syntax.WrongArity(spec.Name))
		return
	}
	fits := c.keys <= clientop.LargeTransactionKeys && schedule.CheckKeys(slices.Collect(c.command.keysIn(args))) == ""
	if c.policy == schedule.InOrder && fits && bytesOf(args) <= maxDivisibleBytes {
		c.runAtomically(spec, cloneAll(args))
		return
	}
	newPart := c.divide(spec)
	for i := 0; i < c.keys && c.await(maxKeysAtOnce-1); i++ {
		if j := newPart(cloneAll(partOf(spec, args, i)), i); j != nil {
			c.queueJob(j)
		}
	}
}

// runAtomically starts the command as one job, which is divided if its values turn out to be too large.
func (c *call) runAtomically(spec *exec.Spec, args [][]byte) {
	cmd, _ := spec.Parse(args) // its keys and the number of its arguments were checked
	size := sizeOf(args)
	var reply exec.Reply
	c.reply = func(_ *call, w *writer) { w.reply(reply) }
	c.atomic = true
	whole := c.newJob(cmd, size, func(r exec.Reply) {
		reply = r
		c.countIfAtLimit(r)
	})
	if whole == nil {
		return
	}
	whole.Deletes = spec.Has(commands.Deletes)
	whole.Divide = func() (parts []*schedule.Job) {
		c.atomic = false
		c.release(size) // the parts reserve their own arguments
		newPart := c.divide(spec)
		for i := range c.keys {
			j := newPart(partOf(spec, args, i), i)
			if j == nil {
				break
			}
			parts = append(parts, j)
		}
		c.endJob(whole)
		return parts
	}
	c.queueJob(whole)
}

// partOf returns the arguments of the command for its key at a position.
func partOf(spec *exec.Spec, args [][]byte, position int) [][]byte {
	return slices.Concat(args[:1], args[1+position*spec.Step():][:spec.Step()])
}

// divide makes the reply of the call that of its parts. It returns a function like newJob for the part at a position.
func (c *call) divide(spec *exec.Spec) func(args [][]byte, position int) *schedule.Job {
	var then func(position int, r exec.Reply)
	switch {
	case spec.Has(commands.Collects):
		if !c.reserve(clientop.OpGuardedGet, int64(c.keys)*exec.ItemBytes) {
			return func([][]byte, int) *schedule.Job { return nil }
		}
		values := make([]exec.Reply, c.keys)
		c.reply = func(_ *call, w *writer) { w.reply(exec.Array(values...)) }
		then = func(position int, r exec.Reply) { copy(values[position:], r.Items) }
	case spec.Has(commands.Sums):
		var sum atomic.Int64
		c.reply = func(_ *call, w *writer) { w.integer(sum.Load()) }
		then = func(_ int, r exec.Reply) { sum.Add(r.Number) }
	default:
		c.reply = nil
		then = func(int, exec.Reply) {}
	}
	return func(args [][]byte, position int) *schedule.Job {
		cmd, _ := spec.Parse(args) // it has one key and the right number of arguments
		j := c.newJob(cmd, sizeOf(args), func(r exec.Reply) { then(position, r) })
		if j != nil {
			j.PartOf = c
		}
		return j
	}
}
