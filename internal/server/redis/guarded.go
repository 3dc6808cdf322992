package redis

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// runAsJob returns a handler that passes its command to package schedule, or queues it in the transaction.
func runAsJob(spec *exec.Spec) handler {
	return func(c *call, args [][]byte) {
		if c.keys > 1 && c.session.transaction == nil && !spec.Has(commands.Atomic) {
			c.runWithManyKeys(spec, args)
			return
		}
		cmd, line := spec.ParseIn(c.session.nextSelected(), cloneAll(args))
		switch {
		case line != "":
			c.refuse(line)
		case spec.Has(commands.SetOptions) && showsPrevious(args) && !c.allows(c.session.server.needs.read.In(c.database), c.key.String()):
			c.session.transaction.abort()
		case c.mayBlock && cmd.Wait != nil:
			c.block(cmd, bytesOf(args))
		default:
			c.submit(cmd, sizeOf(args))
		}
	}
}

// showsPrevious reports whether SET has the option GET.
func showsPrevious(args [][]byte) bool {
	return slices.ContainsFunc(args[3:], func(arg []byte) bool { return syntax.Is(arg, "get") })
}

// cloneAll copies arguments that are needed after the handler has returned.
func cloneAll(args [][]byte) [][]byte {
	out := make([][]byte, len(args))
	for i := range args {
		out[i] = append([]byte{}, args[i]...)
	}
	return out
}

// sizeOf returns the memory of a command with these arguments, in bytes.
func sizeOf(args [][]byte) int64 { return jobBytes + bytesOf(args) }

// bytesOf returns the memory of arguments or keys.
func bytesOf(args [][]byte) (n int64) {
	for _, arg := range args {
		n += replyEntryBytes + int64(len(arg))
	}
	return n
}

// submit is start outside of a transaction. In one, it queues the command.
func (c *call) submit(cmd exec.Command, size int64) {
	if t := c.session.transaction; t != nil {
		t.add(c, cmd, size)
	} else {
		c.start(cmd, size)
	}
}

// start executes a command that needs size bytes, and makes its reply that of the call. It returns where that reply will be.
func (c *call) start(cmd exec.Command, size int64) *exec.Reply {
	var reply exec.Reply
	c.reply = func(_ *call, w *writer) { w.reply(reply) }
	c.atomic = true
	if cmd.Branches || c.command.Has(commands.Commits) {
		cmd = c.collectEffects().Collect(cmd.Repeatable())
		cmd.Apply = c.timed(cmd.Apply)
	}
	keep := func(r exec.Reply) {
		reply = r
		c.countIfAtLimit(r)
		c.failIfTemporary(r)
	}
	switch {
	case len(cmd.Others) >= clientop.MaxTransactionKeys:
		c.unsupported(refusal.Limit, exec.TooManyKeys())
	case len(cmd.Others) >= clientop.LargeTransactionKeys && c.database.IsOrdinary():
		c.unsupported(refusal.Limit, fmt.Sprintf("ERR a script for ordinary keys can use at most %d keys; %s", clientop.LargeTransactionKeys, refusal.UseGuarded))
	case len(cmd.Others) > 0 && c.database.IsOrdinary():
		c.startWithOthers(cmd, size, keep)
	case len(cmd.Others) > 0 && schedule.CheckKeys(cmd.Keys()) != "":
		c.unsupported(refusal.Limit, schedule.CheckKeys(cmd.Keys()))
	case cmd.Key != nil && c.database.IsOrdinary():
		c.startOrdinary(cmd, size, keep)
	case cmd.Key != nil:
		c.startJob(cmd, size, keep)
	default:
		c.runWithoutKey(cmd, size, keep)
	}
	return &reply
}

// runWithoutKey is startJob for a script or transaction that names no key.
func (c *call) runWithoutKey(cmd exec.Command, size int64, then func(exec.Reply)) {
	reply := c.session.server.Runner.ApplyWithoutKey(cmd)
	for reply.LacksListing() {
		c.awaitEarlierCommands()
		c.effects.listWanted()
		reply = c.session.server.Runner.ApplyWithoutKey(cmd)
	}
	if reply.Kind != exec.KindDiscarded {
		then(reply)
		c.awaitTurnToPublish()
		c.reserve(clientop.OpGuardedGet, int64(reply.Size()))
		return
	}
	// The call has not waited for any other, because it seemed to have no key.
	c.keys = allKeys
	c.key = kvstore.NewKey(reply.UnreadKeys()[0])
	c.writes = true
	if c.session.server.isUnordered(c.database) || c.policy == schedule.Alone {
		c.awaitEarlierCommands() // later commands cannot know its keys
	} else {
		c.awaitLateTurn(schedule.InOrder)
	}
	c.startJobWith(cmd, reply.UnreadKeys(), size, then)
}

// startJob starts a command that needs size bytes, and passes its reply to then unless the job fails. It returns false if the
// call has failed already. Only a handler may call it.
func (c *call) startJob(cmd exec.Command, size int64, then func(exec.Reply)) bool {
	return c.startJobWith(cmd, nil, size, then)
}

// startJobWith is startJob for a command that is known to need some keys which it has not declared.
func (c *call) startJobWith(cmd exec.Command, unread [][]byte, size int64, then func(exec.Reply)) bool {
	if !c.await(maxKeysAtOnce - 1) {
		return false
	}
	j := c.newJob(cmd, size, then)
	if j == nil {
		return false
	}
	if unread != nil {
		j.Extend(unread) // one key always fits
	}
	c.queueJob(j)
	return true
}

// newJob returns the job of a guarded command that needs size bytes, which the caller must run. It passes its reply to then unless it
// fails. newJob does not wait. It returns nil if the call has failed for lack of memory.
func (c *call) newJob(cmd exec.Command, size int64, then func(exec.Reply)) *schedule.Job {
	op := opOf(&cmd)
	many := c.keys > 1
	if !c.reserve(op, size) {
		return nil
	}
	c.countKeyAsOpen()
	cmd.Apply = c.reserving(op, cmd.Apply)
	j := &schedule.Job{Command: cmd, Quick: c.isQuick(size)}
	if c.effects != nil {
		j.MakeListings = c.effects.listWanted
	}
	c.expect(j, func(r schedule.Result) {
		if r.Code != contract.CodeOK {
			c.failJob(op, &r)
		} else {
			then(r.Reply)
		}
		if r.Outcome == clientop.Written && !cmd.ReadOnly {
			c.session.wroteGuarded(&r.Result)
		}
		if c.policy == schedule.InOrder && j.PartOf == nil {
			c.session.server.waits.add(time.Now(), c.database, j.WasDelayed(), c.session.conn.RemoteAddr())
		}
		if many {
			c.release(size)
		}
	})
	return j
}

// opOf returns the operation under which a guarded command fails.
func opOf(cmd *exec.Command) clientop.Op {
	if cmd.ReadOnly {
		return clientop.OpGuardedGet
	}
	return clientop.OpGuardedWrite
}

// isQuick returns schedule.Job.Quick for a job of the call that needs size bytes.
func (c *call) isQuick(size int64) bool {
	isPlain := c.effects == nil // scripts and transactions may take long, and publish messages when they end
	return isPlain && !c.command.Has(commands.Slow) && size <= maxQuickJobBytes
}

// addJob starts a job after beginKey, and passes its result to done.
func (c *call) addJob(j *schedule.Job, done func(schedule.Result)) {
	c.expect(j, done)
	c.queueJob(j)
}

// expect makes the call wait for a job, and passes its result to done.
func (c *call) expect(j *schedule.Job, done func(schedule.Result)) {
	j.Database, j.Patient = c.database, c.pipelined || c.keys > 1
	j.Connection, j.Origin = c.connection(), c.session
	j.ArrivedAfter = c.arrivedAfter
	var lookups exec.Lookups
	j.Apply = lookups.Count(j.Apply)
	j.Done = func(r schedule.Result) {
		c.session.server.lookups.addJob(lookups, r.Code)
		c.countJob(j)
		done(r)
		c.endJob(j)
	}
	c.running.Add(1)
}

// endJob ends the wait for a job.
func (c *call) endJob(j *schedule.Job) {
	c.endKey()
	if c.end() {
		j.FlushSoon(c.session)
	}
}

// queueJob keeps a job for runJobs. Only a handler may call it.
func (c *call) queueJob(j *schedule.Job) {
	c.session.jobs = append(c.session.jobs, j)
}

// reserving returns apply with a step that reserves the memory for its reply. That must happen before the write: without the
// memory the call fails, and then it must change nothing.
func (c *call) reserving(op clientop.Op, apply exec.Apply) exec.Apply {
	reserved, failed := int64(0), false
	return func(before clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		undo := func() {}
		if env.Values != nil && op.IsWrite() {
			undo = env.Values.Mark(exec.Env{})
		}
		v, reply := apply(before, env)
		more := max(0, int64(reply.Size())-reserved)
		if failed = failed || !c.reserve(op, more); failed {
			undo()
			return before, exec.Reply{}
		}
		reserved += more
		return v, reply
	}
}
