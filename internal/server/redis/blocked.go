package redis

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// A blocking command begins when the earlier commands of its connection have ended, and no later one begins before its end. Meanwhile the
// connection rests as usual, so the session notices when the client closes it.

// goneCheck is the time between two looks at a connection that is not read, because its next command waits behind a blocking one.
const goneCheck = 5 * time.Second

// blockedCall is a blocking command that has not ended.
type blockedCall struct {
	blocking.Client
	timeout *time.Timer   // nil: it waits for ever
	ended   chan struct{} // is closed at its end
}

// mayBlock reports whether a command may wait for its keys.
func (t *session) mayBlock(cmd *command, args [][]byte) bool {
	hasOption := func() bool {
		return slices.ContainsFunc(args, func(arg []byte) bool { return syntax.Is(arg, "block") })
	}
	return cmd.Has(commands.Blocks) && t.transaction == nil && (cmd.Keys != commands.AfterStreams || hasOption())
}

// block starts a command with a Wait, whose arguments need size bytes.
func (c *call) block(cmd exec.Command, size int64) {
	t, op := c.session, opOf(&cmd)
	if !c.reserve(op, size) {
		return
	}
	cmd.Apply = c.reserving(op, c.checkingRights(cmd))
	b := &blockedCall{ended: make(chan struct{})}
	b.Client = blocking.Client{
		Command: cmd, Database: c.database, Connection: c.connection(), Quick: c.isQuick(size),
		IsGone: t.isGone, Tried: c.countJob, Done: func(r blocking.Result) { c.endBlocking(b, r) },
	}
	if cmd.Wait.Timeout > 0 {
		b.timeout = time.AfterFunc(cmd.Wait.Timeout, func() { t.server.Runner.Expire(&b.Client) })
	}
	c.atomic = true
	c.running.Add(1)

	t.mu.Lock()
	t.blocked = b
	if n := len(t.queue); n > 1 {
		t.queue[n-2].last = true // the replies to the earlier commands must not wait
	}
	mustNotWait := t.closed || t.leaving || t.server.failover.handovers.Load() > 0
	t.mu.Unlock()

	t.endBatch()
	if mustNotWait {
		t.server.Runner.Cancel(&b.Client)
	}
	t.server.Runner.Block(&b.Client)
	t.fresh = true // if the command ends before its handler, only the next endBatch sends the reply
}

// checkingRights returns the Apply of a command with a step that checks the rights for its keys again. They may end during a wait.
func (c *call) checkingRights(cmd exec.Command) exec.Apply {
	t := c.session
	if t.access == nil {
		return cmd.Apply
	}
	access, need := t.access.Clone(), t.server.needs.read.In(c.database)
	return func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		for _, key := range cmd.Keys() {
			err := rules.CheckAccess(t.ctx, access, need, string(key))
			if err == nil && !cmd.ReadOnly {
				err = rules.CheckAccess(t.ctx, access, t.server.needs.write.In(c.database), string(key))
			}
			if err != nil {
				return v, exec.Error(refusalOf(err))
			}
		}
		return cmd.Apply(v, env)
	}
}

// endBlocking ends the call of a blocking command.
func (c *call) endBlocking(b *blockedCall, r blocking.Result) {
	t := c.session
	if b.timeout != nil {
		b.timeout.Stop()
	}
	c.reply = func(_ *call, w *writer) { w.reply(r.Reply) }
	c.observed.hasWaited = r.HasWaited
	switch {
	case r.IsCanceled:
	case r.Code != contract.CodeOK:
		c.failJob(opOf(&b.Command), &r.Result)
	case r.Outcome == clientop.Written:
		t.wroteGuarded(&r.Result.Result)
	}
	c.countIfAtLimit(r.Reply)

	t.mu.Lock()
	t.blocked = nil
	if r.IsCanceled {
		// The connection ends without a reply, as it does when Redis stops. Workers expect that, but neither an error nor an early null.
		c.silent, t.ignoring, t.inPipeline = true, true, false
		t.leaving = t.leaving || t.server.failover.handovers.Load() == 0
	}
	t.mu.Unlock()
	close(b.ended)
	if c.end() {
		t.Flush()
	}
}

// isGone reports whether the client has closed the connection. As in Redis, it is enough that it has closed its sending side.
func (t *session) isGone() bool { return t.hasEnded.Load() || poll.IsClosedAndSilent(t.conn.Conn, 0) }

// cancelBlocked ends the wait of the connection's blocking command, if it has one.
func (t *session) cancelBlocked() {
	t.mu.Lock()
	b := t.blocked
	t.mu.Unlock()
	if b != nil {
		t.server.Runner.Cancel(&b.Client)
	}
}

// awaitUnblocked waits until the connection has no blocking command. The caller holds t.mu, which is unlocked meanwhile.
func (t *session) awaitUnblocked() {
	b := t.blocked
	if b == nil {
		return
	}
	t.mu.Unlock()
	defer t.mu.Lock()
	t.beforeWait()
	check := time.NewTicker(goneCheck)
	defer check.Stop()
	for {
		select {
		case <-b.ended:
			return
		case <-check.C:
			if t.isGone() {
				t.cancelBlocked()
			}
		}
	}
}
