package runner

import (
	"sync"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Pipeline runs the schedule.Pipeline of one connection. It is safe for concurrent use.
type Pipeline struct {
	runner   *Runner
	mustWait func() bool

	mu      sync.Mutex // is locked before Runner.mu
	machine *schedule.Pipeline
}

// NewPipeline returns the Pipeline of a connection. mustWait is for schedule.Pipeline.Next. If it returns true, the caller must call
// Resume later.
func (r *Runner) NewPipeline(mustWait func() bool) *Pipeline {
	p := &Pipeline{runner: r, mustWait: mustWait}
	p.machine = r.pipelines.New(p.finish)
	return p
}

// Begin is schedule.Pipeline.Begin. The caller may hold any lock.
func (p *Pipeline) Begin(s schedule.Scope) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.Begin(s)
}

// End is schedule.Pipeline.End. The caller may hold any lock.
func (p *Pipeline) End(s schedule.Scope) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.machine.End(s)
}

// Add adds the next jobs of the connection, and may end jobs. The timeout of a job begins when it starts. The caller must call
// Backend.Process afterwards.
func (p *Pipeline) Add(jobs []*schedule.Job) {
	p.mu.Lock()
	p.machine.Add(jobs...)
	p.mu.Unlock()

	p.runner.Start(p.next())
}

// Resume starts the jobs whose turn it is. An event loop may call it.
func (p *Pipeline) Resume() { p.runner.Go(p.next()) }

// finish takes a job whose run has ended.
func (p *Pipeline) finish(j *schedule.Job) {
	p.mu.Lock()
	hasGroupEnded := p.machine.Finish(j)
	p.mu.Unlock()

	if hasGroupEnded {
		p.Resume()
	}
}

// next adds the jobs whose turn it is to the Runner.
func (p *Pipeline) next() Added {
	mustWait := p.mustWait() // before p.mu, because it takes a lock that callers of Begin hold
	r := p.runner
	now := r.mono()
	p.mu.Lock()
	defer p.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.add(now, p.machine.Next(now, mustWait))
}

// Abandon ends the jobs that have not started, because their connection has ended. If they ran, they could undo what their client has
// written since through a new connection.
func (p *Pipeline) Abandon() {
	r := p.runner
	p.mu.Lock()
	r.mu.Lock()
	jobs := p.machine.TakeWaiting()
	r.mu.Unlock()
	p.mu.Unlock()

	watch := schedule.NewStopwatch(clientop.CauseQueue)
	for _, j := range jobs {
		j.Arrived = r.mono()
		j.Executor = nil
		watch.Start(j.Arrived, []*schedule.Job{j})
		j.End(schedule.Result{Result: clientop.NotExecuted(contract.CodeStopped)})
	}
}

// userOf returns the connection of the latest job for one key, if the key has jobs. The caller holds r.mu.
func (r *Runner) userOf(database kvstore.Database, key string) (clientop.Connection, bool) {
	if k := r.keys[name{database, key}]; k != nil {
		return k.latest, true
	}
	return 0, false
}
