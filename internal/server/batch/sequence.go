package batch

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Sequence runs a Pipeline in a Runner. It is safe for concurrent use.
type Sequence struct {
	runner   *Runner
	pipeline *Pipeline // Runner.mu guards it
}

// NewSequence returns the Sequence of a connection. While isPaused returns true, no further job starts, and the caller must call Resume
// later. isPaused must not use the Runner.
func (r *Runner) NewSequence(isPaused func() bool) *Sequence {
	s := &Sequence{runner: r}
	s.pipeline = r.pipelines.New(s.Resume, isPaused)
	return s
}

// Add adds the next jobs of the connection, and may end jobs. The timeout of a job begins when it starts. The caller must call
// Backend.Process afterwards.
func (s *Sequence) Add(jobs []*Job) { s.runner.Start(s.next(jobs)) }

// Resume starts the next jobs if it is their turn. An event loop may call it.
func (s *Sequence) Resume() { s.runner.Go(s.next(nil)) }

// Abandon ends the jobs that have not started, because their connection has ended. If they ran, they could undo what their client has
// written since through a new connection.
func (s *Sequence) Abandon() {
	r := s.runner
	r.mu.Lock()
	jobs := s.pipeline.takeWaiting()
	r.mu.Unlock()

	watch := newStopwatch(r.began, clientop.CauseQueue)
	for _, j := range jobs {
		j.Arrived = time.Since(r.began)
		j.run = nil
		watch.start([]*Job{j})
		j.Done(Result{Result: clientop.NotExecuted(contract.CodeStopped)})
	}
}

func (s *Sequence) next(arrived []*Job) Added {
	r := s.runner
	now := time.Since(r.began)
	r.mu.Lock()
	defer r.mu.Unlock()
	s.pipeline.Add(arrived...)
	return r.add(now, s.pipeline.Next(now))
}

// userOf returns the connection of the latest job for one key, if the key has jobs. The caller holds r.mu.
func (r *Runner) userOf(database uint8, key string) (clientop.Connection, bool) {
	if k := r.keys[name{database, key}]; k != nil {
		return k.latest, true
	}
	return 0, false
}
