package runtime

import "sync"

// job is the work of a worker. waited says that all workers were busy when it was added.
type job func(waited bool)

// workers runs jobs on a limited number of goroutines, in the order of their arrival. The goroutines stay until close, because
// a read of the engine needs a large stack, which a new goroutine would have to grow again.
type workers struct {
	limit int
	all   sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	started int
	idle    []chan job // of the goroutines without work
	waiting []job
	closed  bool
}

// add adds a job. It returns false if maxWaiting jobs wait already, or after close.
func (w *workers) add(maxWaiting int, j job) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch last := len(w.idle) - 1; {
	case w.closed:
		return false
	case last >= 0:
		w.idle[last] <- j
		w.idle = w.idle[:last]
	case w.started < w.limit:
		w.started++
		w.all.Go(func() { w.work(j) })
	case len(w.waiting) < maxWaiting:
		w.waiting = append(w.waiting, j)
	default:
		return false
	}
	return true
}

func (w *workers) work(first job) {
	inbox := make(chan job, 1)
	for j, waited := first, false; j != nil; j, waited = w.next(inbox) {
		j(waited)
	}
}

// next waits for a job. It returns nil when the workers are closed and no job is left.
func (w *workers) next(inbox chan job) (j job, waited bool) {
	w.mu.Lock()
	switch {
	case len(w.waiting) > 0:
		j, w.waiting[0] = w.waiting[0], nil
		w.waiting = w.waiting[1:]
	case !w.closed:
		w.idle = append(w.idle, inbox)
		w.mu.Unlock()
		return <-inbox, false
	}
	w.mu.Unlock()
	return j, true
}

// close waits for all jobs, and ends the goroutines.
func (w *workers) close() {
	w.mu.Lock()
	w.closed = true
	for _, inbox := range w.idle {
		close(inbox)
	}
	w.idle = nil
	w.mu.Unlock()
	w.all.Wait()
}
