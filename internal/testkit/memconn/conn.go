package memconn

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection.
type conn struct {
	n             *Network
	local, remote address
	in, out       *stream
	peer          *conn
	deadlines     deadlines
	dead          bool // closed, or its machine is off; guarded by the network's mu
}

// stream is one direction of a connection.
type stream struct {
	mu      sync.Mutex
	chunks  []chunk // sent and not read, oldest first
	size    int     // bytes in chunks
	ended   bool    // the sender has closed it
	changed chan struct{}
}

// chunk has the bytes of one write.
type chunk struct {
	at   time.Time // time of arrival
	data []byte
}

func newStream() *stream { return &stream{changed: make(chan struct{})} }

// signal wakes all goroutines that wait for a change. The caller holds mu.
func (s *stream) signal() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	for {
		w := c.waits()
		s := c.state()
		if err := s.toRead(w.read); err != nil {
			return 0, c.fail("read", err)
		}
		n, end, soon, changed := c.in.take(b, s.open)
		switch {
		case n > 0 || len(b) == 0:
			return n, nil
		case end:
			return 0, io.EOF
		}
		w.wait(w.read, changed, soon)
	}
}

// take moves bytes that have arrived into b. If there are none, it returns when the next
// ones arrive, if that is known.
func (s *stream) take(b []byte, open bool) (n int, end bool, soon time.Time, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed = s.changed
	if !open {
		return 0, false, soon, changed
	}
	for n < len(b) && len(s.chunks) > 0 {
		first := &s.chunks[0]
		if time.Now().Before(first.at) {
			soon = first.at
			break
		}
		m := copy(b[n:], first.data)
		n += m
		if first.data = first.data[m:]; len(first.data) == 0 {
			s.chunks = s.chunks[1:]
		}
	}
	if n > 0 {
		s.size -= n
		s.signal()
	}
	return n, s.ended && len(s.chunks) == 0, soon, changed
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (written int, err error) {
	for len(b) > 0 {
		w := c.waits()
		if err := c.state().toWrite(w.write); err != nil {
			return written, c.fail("write", err)
		}
		n, changed := c.out.put(b, c.n.latency)
		written += n
		b = b[n:]
		if n > 0 {
			continue
		}
		w.wait(w.write, changed, time.Time{})
	}
	return written, nil
}

// put adds as much of b as fits into the window.
func (s *stream) put(b []byte, latency time.Duration) (n int, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n = min(len(b), window-s.size)
	if n > 0 {
		s.chunks = append(s.chunks, chunk{at: time.Now().Add(latency), data: append([]byte(nil), b[:n]...)})
		s.size += n
		s.signal()
	}
	return n, s.changed
}

// state is the state of a connection, as one end sees it.
type state struct {
	dead   bool // this end is closed
	open   bool // data from the peer arrives
	gone   bool // the peer's end does not exist any more, and its machine says so
	closed bool // the peer has closed its end; earlier data can still be read
}

// state returns the current state.
func (c *conn) state() (s state) {
	c.n.mu.Lock()
	s.open = c.n.open(c.remote.host, c.local.host)
	s.dead, s.gone = c.dead, c.peer.dead && s.open
	c.n.mu.Unlock()
	c.in.mu.Lock()
	s.closed = c.in.ended
	c.in.mu.Unlock()
	return s
}

// toRead returns the error for a read, or nil.
func (s state) toRead(deadline time.Time) error {
	if s.gone && !s.closed {
		return syscall.ECONNRESET
	}
	return s.either(deadline)
}

// toWrite returns the error for a write, or nil.
func (s state) toWrite(deadline time.Time) error {
	if s.gone {
		return syscall.EPIPE
	}
	return s.either(deadline)
}

// either returns the errors that reads and writes have in common.
func (s state) either(deadline time.Time) error {
	switch {
	case s.dead:
		return net.ErrClosed
	case !deadline.IsZero() && !time.Now().Before(deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// Close implements net.Conn. Data that was written still arrives.
func (c *conn) Close() error {
	c.out.mu.Lock()
	c.out.ended = true
	c.out.signal()
	c.out.mu.Unlock()
	c.n.change(func() { c.dead = true })
	return nil
}

// waiter has the channels for changes, and the deadlines when the wait started.
type waiter struct {
	network, deadlines <-chan struct{}
	read, write        time.Time
}

// waits returns a waiter for the connection.
func (c *conn) waits() (w waiter) {
	c.n.mu.Lock()
	w.network = c.n.changed
	c.n.mu.Unlock()
	c.deadlines.mu.Lock()
	defer c.deadlines.mu.Unlock()
	w.deadlines = c.deadlines.changed
	w.read, w.write = c.deadlines.read, c.deadlines.write
	return w
}

// wait waits for a change, but at most until the deadline or the time soon. Either time may
// be zero.
func (w waiter) wait(deadline time.Time, changed <-chan struct{}, soon time.Time) {
	until := deadline
	if until.IsZero() || !soon.IsZero() && soon.Before(until) {
		until = soon
	}
	var due <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(time.Until(until))
		defer t.Stop()
		due = t.C
	}
	select {
	case <-changed:
	case <-w.network:
	case <-w.deadlines:
	case <-due:
	}
}

// fail returns err as a net.OpError.
func (c *conn) fail(op string, err error) error {
	return &net.OpError{Op: op, Net: "mem", Source: c.local, Addr: c.remote, Err: err}
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.deadlines.set(&t, &t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.deadlines.set(&t, nil)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.deadlines.set(nil, &t)
	return nil
}

// deadlines has the deadlines of one end. Zero means none.
type deadlines struct {
	mu          sync.Mutex
	read, write time.Time
	changed     chan struct{} // closed and replaced at each change
}

// set changes the deadlines that are not nil.
func (d *deadlines) set(read, write *time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if read != nil {
		d.read = *read
	}
	if write != nil {
		d.write = *write
	}
	close(d.changed)
	d.changed = make(chan struct{})
}
