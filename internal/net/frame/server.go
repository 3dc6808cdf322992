package frame

import (
	"errors"
	"io"
	"net"
	"sync"
)

// Server serves each connection on its own goroutine.
type Server struct {
	serve   func(c net.Conn, ended func())
	running sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	closed bool
	open   map[io.Closer]struct{} // listeners and connections
}

// NewServer returns a Server that calls serve for each connection. It closes the connection when serve
// returns.
func NewServer(serve func(net.Conn)) *Server {
	return NewAsyncServer(func(c net.Conn, ended func()) {
		defer ended()
		serve(c)
	})
}

// NewAsyncServer is NewServer for connections that stay open after serve has returned, until ended is called.
func NewAsyncServer(serve func(c net.Conn, ended func())) *Server {
	return &Server{serve: serve, open: map[io.Closer]struct{}{}}
}

// Serve accepts connections from ln. It returns nil when ln or the server is closed.
func (s *Server) Serve(ln net.Listener) error {
	if !s.add(ln) {
		return nil
	}
	defer s.remove(ln)
	for {
		conn, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		if !s.add(conn) {
			return nil
		}
		go s.serve(conn, func() { s.remove(conn) })
	}
}

// add adds a listener or connection. If the server is closed, it closes c and returns false.
func (s *Server) add(c io.Closer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = c.Close()
		return false
	}
	s.open[c] = struct{}{}
	s.running.Add(1)
	return true
}

// remove closes c and removes it.
func (s *Server) remove(c io.Closer) {
	_ = c.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, c)
	s.running.Done()
}

// Close closes all listeners and connections, and waits until they have ended. It is idempotent.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	for c := range s.open {
		_ = c.Close()
	}
	s.mu.Unlock()
	s.running.Wait()
}
