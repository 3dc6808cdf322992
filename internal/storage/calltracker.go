package storage

import "sync"

// CallTracker counts the running calls of an engine, so that Close can wait for them. A
// running call may begin another one. The zero value is ready to use.
type CallTracker struct {
	mu      sync.RWMutex // guards closed; never held during a call
	closed  bool
	running sync.WaitGroup
}

// Begin registers a call. It returns ErrClosed after Close. Otherwise the caller must
// call End.
func (g *CallTracker) Begin() error {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.closed {
		return ErrClosed
	}
	g.running.Add(1)
	return nil
}

// BeginRead is like Begin, but also fails if failed returns the failure of the engine.
func (g *CallTracker) BeginRead(failed func() error) error {
	if err := g.Begin(); err != nil {
		return err
	}
	err := failed()
	if err != nil {
		g.End()
	}
	return err
}

// End marks a call as finished.
func (g *CallTracker) End() { g.running.Done() }

// Close rejects new calls and waits until the running ones have finished.
func (g *CallTracker) Close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.running.Wait()
}
