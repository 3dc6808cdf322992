package increments

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
)

// Backend executes the requests that machines know.
type Backend interface {
	// Do is as in rules.Backend.
	Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result
	// Process is as in rules.Pipeline.
	Process()
	// Mono returns the time with which clientop.Request.BeginBy is compared.
	Mono() time.Duration
}

// Executor executes the requests that have a clientop.Increment. It is safe for concurrent use.
type Executor struct {
	backend Backend
	jobs    *runner.Runner

	mu     sync.Mutex // guards closed, and is held while a job is added
	closed bool
}

// New returns an Executor. An addition to a guarded key ends after the timeout of batches, even if its request allows more.
func New(b Backend, jobs *runner.Runner) *Executor { return &Executor{backend: b, jobs: jobs} }

// Do executes any request, like rules.Backend. The result of an increment has the new number in Number.
func (e *Executor) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	switch {
	case q.Increment == nil:
		return e.backend.Do(ctx, q, timeout)
	case q.Op.IsGuarded():
		return e.addGuarded(ctx, q, timeout)
	}
	return e.hit(ctx, q, timeout)
}

// Close refuses further additions to guarded keys.
func (e *Executor) Close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
}

// start starts a job, and reports false if the Executor is closed.
func (e *Executor) start(j *schedule.Job) bool {
	e.mu.Lock()
	if e.closed {
		e.mu.Unlock()
		return false
	}
	added := e.jobs.Add(j)
	e.mu.Unlock()

	e.jobs.Start(added)
	e.backend.Process()
	return true
}

// sum adds an amount to the text of a key with a type. A missing key counts as 0.
func sum(typ types.Type, text []byte, amount int64) (int64, contract.Code) {
	if typ == types.None {
		return amount, contract.CodeOK
	}
	if typ != types.Value {
		return 0, contract.CodeWrongType
	}
	before, isNumber := types.Number(text)
	tooHigh := amount > 0 && before > math.MaxInt64-amount
	tooLow := amount < 0 && before < math.MinInt64-amount
	if !isNumber || tooHigh || tooLow {
		return 0, contract.CodeNotNumber
	}
	return before + amount, contract.CodeOK
}
