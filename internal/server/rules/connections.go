package rules

import (
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
)

// Connections gets the start and end of each request, with the remote address of its
// connection. A connection without requests may be closed to accept another one.
type Connections interface {
	BeginRequest(from net.Addr)
	EndRequest(from net.Addr)
}

// CloseStalled closes the connection of a client that does not read its replies, which have held bytes. See MaxStall.
func CloseStalled(c net.Conn, held int64, logger *slog.Logger) {
	_ = c.Close()
	logger.Warn("connection closed because its client reads no replies, and holds memory that others need", "from", c.RemoteAddr().String(), "bytes", held)
}

// Sessions has the open connections of a server, so that it can tell them when the node stops. The zero value is
// ready to use, by several goroutines.
type Sessions[T comparable] struct {
	mu      sync.Mutex // guards the fields below
	all     map[T]struct{}
	leaving bool
}

// Add adds a session. It returns false if Leave was called before.
func (o *Sessions[T]) Add(t T) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all == nil {
		o.all = map[T]struct{}{}
	}
	o.all[t] = struct{}{}
	return !o.leaving
}

// Remove removes a session.
func (o *Sessions[T]) Remove(t T) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.all, t)
}

// Leave notes that the node stops, and returns the present sessions.
func (o *Sessions[T]) Leave() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.leaving = true
	return slices.Collect(maps.Keys(o.all))
}

// List returns the sessions, in no order.
func (o *Sessions[T]) List() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.all))
}
