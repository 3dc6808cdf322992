package redis

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// In database 100, transactions, conditions and scripts are jobs of a schedule.OrdinaryQueue. Other commands ask the runtime directly.

const noConditions = "ERR NX and XX are not supported: two nodes could fulfil the condition at the same time, so it would not work as a lock"

// directlyOrAsJob returns a handler that calls directly, unless the command has a condition or is part of a transaction.
func directlyOrAsJob(spec *exec.Spec, directly handler, conditions bool) handler {
	asJob := runAsJob(spec)
	return func(c *call, args [][]byte) {
		switch conditional := spec.Has(commands.SetOptions) && hasCondition(args[3:]); {
		case conditional && !conditions:
			c.unsupported(refusal.NeedsConditions, noConditions+commands.Conditions.Advice())
		case conditional, c.session.transaction != nil:
			asJob(c, args)
		default:
			directly(c, args)
		}
	}
}

// hasCondition reports whether the options of SET have NX or XX.
func hasCondition(options [][]byte) bool {
	for _, option := range options {
		if syntax.Is(option, "nx") || syntax.Is(option, "xx") {
			return true
		}
	}
	return false
}

// startWithOthers is startOrdinary for a script with several keys. It first reads all keys but the first one.
func (c *call) startWithOthers(cmd exec.Command, size int64, then func(exec.Reply)) {
	others := make([]clientop.GuardedValue, len(cmd.Others))
	for i, key := range cmd.Others {
		if r := c.next(key); r != nil {
			r.read(func(r *request) {
				others[i] = exec.ValueOf(types.SnapshotOf(r.result.Set, now()))
				r.keep()
			})
		}
	}
	if c.await(0) {
		c.startOrdinary(cmd.WithOthers(others), size, then)
	}
}

// startOrdinary is startJob for database 100.
func (c *call) startOrdinary(cmd exec.Command, size int64, then func(exec.Reply)) {
	op := clientop.OpUpdate
	if cmd.ReadOnly {
		op = clientop.OpGet
	}
	if !c.reserve(op, size) || !c.beginKey() {
		return
	}
	began := time.Now()
	c.addJob(&schedule.Job{Command: cmd, Seen: c.session.contextOf(c.key.Position())}, func(r schedule.Result) {
		switch {
		case r.Code == contract.CodeRefused && r.Outcome == clientop.NotWritten:
			c.failAndCount(refusal.Limit, fmt.Sprintf("ERR the number of writes, multiplied by the members or fields of the key, exceeds %d; "+
				"nothing was written, so send fewer commands at a time", types.MaxWork))
		case r.Code != contract.CodeOK:
			c.session.noteFailure(c.key.Position(), began, &r.Result)
			c.failJob(op, &r)
		case r.Outcome == clientop.Written && !cmd.ReadOnly:
			c.session.wrote(c.key, began, false, &r.Result)
			if !c.tryReserve(int64(r.Reply.Size())) { // after TRYAGAIN the client would repeat the write
				r.Reply = exec.Error(schedule.ErrReplyLost)
			}
			then(r.Reply)
		case c.reserve(op, int64(r.Reply.Size())):
			then(r.Reply)
		}
	})
}
