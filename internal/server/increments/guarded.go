package increments

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/batch"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// Addition is a core.OpGuardedAdd as a command for package batch. The simulator runs it too.
type Addition struct {
	key    kvstore.Key
	write  core.GuardedWrite // has the condition and the lifetime
	amount int64

	mu        sync.Mutex    // guards the fields below
	code      contract.Code // of the latest try
	applied   bool          // a try has changed the value, so a write may have the addition
	abandoned bool          // the caller has given up, so further tries change nothing
}

// NewAddition returns the addition that a request asks for.
func NewAddition(q *core.Request) *Addition {
	return &Addition{key: q.Key, write: q.Guarded.Write, amount: q.Increment.Amount}
}

// Command returns the command for one job. Its reply is the new number, or null if it has changed nothing.
func (a *Addition) Command() onekey.Command {
	return onekey.Command{Key: a.key.Bytes(), Apply: a.apply, If: core.IfVersion}
}

func (a *Addition) apply(v core.GuardedValue, _ onekey.Env) (core.GuardedValue, onekey.Reply) {
	a.mu.Lock()
	defer a.mu.Unlock()
	number, code := sum(v.Type, v.Data, a.amount)
	if !a.write.Holds(&v) {
		code = contract.CodeConditionFailed
	}
	a.code = code
	if code != contract.CodeOK || a.abandoned {
		return v, onekey.Reply{}
	}
	a.applied = true
	v.Type = types.Value
	v.Data = strconv.AppendInt(nil, number, 10)
	v.Version = 0 // marks the value as changed
	if lifetime := &a.write.Value; lifetime.Expires != 0 {
		v.Expires = lifetime.Expires
		v.TTL = lifetime.TTL
		v.Left = lifetime.TTL
	}
	return v, onekey.Integer(number)
}

// abandon keeps the addition out of further writes, and returns the result for a caller whose time is over.
func (a *Addition) abandon() core.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abandoned = true
	if a.applied {
		return core.Result{Code: contract.CodeTimeout, Outcome: core.Unknown}
	}
	return core.NotExecuted(contract.CodeTimeout)
}

// resultOf converts the result of the addition's job.
func (a *Addition) resultOf(job *batch.Result) core.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case job.Code != contract.CodeOK:
		return job.Result
	case a.code == contract.CodeConditionFailed: // the only condition is that the key exists
		return core.Result{Code: a.code, Outcome: core.NotWritten, Guarded: new(core.GuardedValue)}
	case a.code != contract.CodeOK:
		return core.NotExecuted(a.code)
	}
	return core.Result{Code: contract.CodeOK, Outcome: core.Written, Number: job.Reply.Number}
}

// addGuarded executes a core.OpGuardedAdd.
func (e *Executor) addGuarded(ctx context.Context, q *core.Request, timeout time.Duration) core.Result {
	// The requests of a batch serve several callers, so they do not carry the limits of this one.
	if isLate := q.BeginBy != 0 && e.backend.Mono() > q.BeginBy; isLate {
		return core.NotExecuted(contract.CodeTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	a := NewAddition(q)
	done := make(chan batch.Result, 1)
	job := &batch.Job{Command: a.Command(), Database: q.Guarded.Database, Connection: q.Connection, Quick: true}
	job.Done = func(r batch.Result) {
		r.Measured = job.Measure()
		done <- r
	}
	if !e.start(job) { //nolint:contextcheck // its requests serve several callers
		return core.NotExecuted(contract.CodeStopped)
	}
	select {
	case r := <-done:
		result := a.resultOf(&r)
		result.Measured = r.Measured
		return result
	case <-ctx.Done():
		return a.abandon()
	}
}
