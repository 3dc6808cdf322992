package runtime

import (
	"context"
	"fmt"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Working returns nil when each event loop has made a step, or if the node has stopped. If ctx
// ends before, the error says which loop makes no steps. That does not depend on other nodes.
func (r *Runtime) Working(ctx context.Context) error {
	loops := r.allLoops()
	steps := make([]<-chan struct{}, len(loops))
	for i, l := range loops {
		steps[i] = r.steps.next(l)
	}
	for i, stepped := range steps {
		select {
		case <-stepped:
		case <-r.stop:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("event loop %d of %d is making no progress: %w", i+1, len(loops), context.Cause(ctx))
		}
	}
	return nil
}

// steps has the loops whose next step somebody waits for. All who wait for a loop share one input
// in its queue, so that the queue of a loop that has stopped working does not grow.
type steps struct {
	mu      sync.Mutex
	awaited map[*loop]chan struct{}
}

// next returns a channel that is closed when l has made a step, or if it has ended.
func (s *steps) next(l *loop) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stepped, ok := s.awaited[l]; ok {
		return stepped
	}
	stepped := make(chan struct{})
	queued := l.do(func(core.Now, *core.Out) {
		s.mu.Lock()
		delete(s.awaited, l)
		s.mu.Unlock()
		close(stepped)
	})
	if queued {
		s.awaited[l] = stepped
	} else {
		close(stepped)
	}
	return stepped
}
