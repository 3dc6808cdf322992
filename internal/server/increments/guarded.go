package increments

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Addition is a clientop.OpGuardedAdd as a command for package schedule. The simulator runs it too.
type Addition struct {
	key    kvstore.Key
	write  clientop.GuardedWrite // has the condition and the lifetime
	amount int64

	mu        sync.Mutex    // guards the fields below
	code      contract.Code // of the latest try
	applied   bool          // a try has changed the value, so a write may have the addition
	abandoned bool          // the caller has given up, so further tries change nothing
}

// NewAddition returns the addition that a request asks for.
func NewAddition(q *clientop.Request) *Addition {
	return &Addition{key: q.Key, write: q.Guarded.Write, amount: q.Increment.Amount}
}

// Command returns the command for one job. Its reply is the new number, or null if it has changed nothing.
func (a *Addition) Command() exec.Command {
	return exec.Command{Key: a.key.Bytes(), Apply: a.apply, If: clientop.IfVersion}
}

func (a *Addition) apply(v clientop.GuardedValue, _ exec.Env) (clientop.GuardedValue, exec.Reply) {
	a.mu.Lock()
	defer a.mu.Unlock()
	number, code := sum(v.Type, v.Data, a.amount)
	if !a.write.Holds(&v) {
		code = contract.CodeConditionFailed
	}
	a.code = code
	if code != contract.CodeOK || a.abandoned {
		return v, exec.Reply{}
	}
	a.applied = true
	v.Type = types.Value
	v.Data = strconv.AppendInt(nil, number, 10)
	v.FromRedis = false
	v.Version = 0 // marks the value as changed
	if lifetime := &a.write.Value; lifetime.Expires != 0 {
		v.Expires = lifetime.Expires
		v.TTL = lifetime.TTL
		v.Left = lifetime.TTL
	}
	return v, exec.Integer(number)
}

// withdraw keeps the addition out of all writes. It reports false if a write may already have it.
func (a *Addition) withdraw() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abandoned = !a.applied
	return a.abandoned
}

// abandon keeps the addition out of further writes, and returns the result for a caller that has stopped waiting.
func (a *Addition) abandon() clientop.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abandoned = true
	if a.applied {
		return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	}
	return clientop.NotExecuted(contract.CodeTimeout)
}

// resultOf converts the result of the addition's job.
func (a *Addition) resultOf(job *schedule.Result) clientop.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case job.Code != contract.CodeOK:
		return job.Result
	case a.code == contract.CodeConditionFailed: // the only condition is that the key exists
		return clientop.Result{Code: a.code, Outcome: clientop.NotWritten, Guarded: new(clientop.GuardedValue)}
	case a.code != contract.CodeOK:
		return clientop.NotExecuted(a.code)
	}
	return clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Number: job.Reply.Number}
}

// addGuarded executes a clientop.OpGuardedAdd.
func (e *Executor) addGuarded(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	// The requests of a batch serve several callers, so they do not carry the limits of this one.
	now := e.backend.Mono()
	if isLate := q.BeginBy != 0 && now > q.BeginBy; isLate {
		return clientop.NotExecuted(contract.CodeTimeout)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()

	a := NewAddition(q)
	done := make(chan schedule.Result, 1)
	job := &schedule.Job{Command: a.Command(), Database: q.Guarded.Database, Connection: q.Connection, Quick: true}
	job.Origin, job.ArrivedAfter = q.Origin, q.ArrivedAfter
	if q.BeginBy != 0 { // the check above shows that its client still waits
		job.ArrivedAfter = now
	}
	job.Done = func(r schedule.Result) {
		r.Measured = e.jobs.Measure(job)
		done <- r
	}
	if !e.start(job) { //nolint:contextcheck // its requests serve several callers
		return clientop.NotExecuted(contract.CodeStopped)
	}
	for {
		select {
		case r := <-done:
			result := a.resultOf(&r)
			result.Measured = r.Measured
			return result
		case <-timer.C:
			// A shared write that has the addition could take effect after an error, so the answer then waits for its end.
			if a.withdraw() {
				return clientop.NotExecuted(contract.CodeTimeout)
			}
		case <-ctx.Done():
			return a.abandon()
		}
	}
}
