package memconn

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection. The network's mu guards it and its streams.
type conn struct {
	n               *Network
	local, remote   address
	in, out         *stream
	peer            *conn
	readBy, writeBy time.Time // the deadlines; zero means none
	dead            bool      // closed, or its machine is off
}

// stream is one direction of a connection.
type stream struct {
	chunks  []chunk    // sent and not read, oldest first
	size    int        // bytes in chunks
	ended   bool       // the sender has closed it
	changed *sync.Cond // signalled when the stream, a deadline or the network changes
}

// chunk has the bytes of one write.
type chunk struct {
	at   time.Time // time of arrival
	data []byte
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (n int, err error) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	for {
		if c.peerGone() && !c.in.ended {
			return 0, c.fail("read", syscall.ECONNRESET)
		}
		if err := c.usable(c.readBy); err != nil {
			return 0, c.fail("read", err)
		}
		open, until := c.n.open(c.remote.host, c.local.host), c.readBy
		if open {
			n = c.in.take(b)
		}
		switch {
		case n > 0 || len(b) == 0:
			return n, nil
		case open && len(c.in.chunks) > 0:
			if at := c.in.chunks[0].at; until.IsZero() || at.Before(until) {
				until = at
			}
		case open && c.in.ended:
			return 0, io.EOF
		}
		c.in.wait(until)
	}
}

// take moves bytes that have arrived into b, and returns their number.
func (s *stream) take(b []byte) (n int) {
	for n < len(b) && len(s.chunks) > 0 && !time.Now().Before(s.chunks[0].at) {
		first := &s.chunks[0]
		m := copy(b[n:], first.data)
		n += m
		if first.data = first.data[m:]; len(first.data) == 0 {
			s.chunks = s.chunks[1:]
		}
	}
	if n > 0 {
		s.size -= n
		s.changed.Broadcast()
	}
	return n
}

// Write implements net.Conn. It waits while the window is full.
func (c *conn) Write(b []byte) (written int, err error) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	for written < len(b) {
		if c.peerGone() {
			return written, c.fail("write", syscall.EPIPE)
		}
		if err := c.usable(c.writeBy); err != nil {
			return written, c.fail("write", err)
		}
		n := min(len(b)-written, window-c.out.size)
		if n == 0 {
			c.out.wait(c.writeBy)
			continue
		}
		c.out.chunks = append(c.out.chunks, chunk{at: time.Now().Add(c.n.latency), data: bytes.Clone(b[written : written+n])})
		c.out.size += n
		c.out.changed.Broadcast()
		written += n
	}
	return written, nil
}

// peerGone reports whether the peer's end does not exist any more, and its machine says so.
func (c *conn) peerGone() bool { return c.peer.dead && c.n.open(c.remote.host, c.local.host) }

// usable returns an error if this end is closed, or if the deadline has passed.
func (c *conn) usable(deadline time.Time) error {
	switch {
	case c.dead:
		return net.ErrClosed
	case !deadline.IsZero() && !time.Now().Before(deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wait waits for a change, but at most until a time that is not zero.
func (s *stream) wait(until time.Time) {
	if !until.IsZero() {
		defer time.AfterFunc(time.Until(until), func() { wake(s.changed) }).Stop()
	}
	s.changed.Wait()
}

// wake wakes the goroutines that wait for c. It takes the lock, so that it cannot miss one that is
// about to wait.
func wake(c *sync.Cond) {
	c.L.Lock()
	defer c.L.Unlock()
	c.Broadcast()
}

// Close implements net.Conn. Data that was written still arrives.
func (c *conn) Close() error {
	c.n.change(func() { c.out.ended, c.dead = true, true })
	return nil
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
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.dead {
		return c.fail("set", net.ErrClosed)
	}
	c.readBy = t
	c.in.changed.Broadcast()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.dead {
		return c.fail("set", net.ErrClosed)
	}
	c.writeBy = t
	c.out.changed.Broadcast()
	return nil
}
