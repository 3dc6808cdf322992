package frame

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	// maxUnsent limits the records that wait for the socket. A Conn encrypts at most watchedBytes at a time, so only a peer that
	// asks for new keys and reads nothing reaches it.
	maxUnsent = 4 * watchedBytes
	// keepUnsent is the largest buffer for such records that a connection keeps.
	keepUnsent = 64 << 10
)

var errUnsent = errors.New("the other side does not read its TLS records")

// BelowTLS returns the connection to give to package tls in place of c. A Conn can then read and write through TLS without waiting.
func BelowTLS(c net.Conn) net.Conn {
	s := socketOf(c)
	if s == nil {
		return c
	}
	r := &records{Conn: c, socket: s}
	s.waiting = &r.waiting
	return r
}

// readMode says what package tls gets when it reads.
type readMode uint8

const (
	readWaits   readMode = iota
	readsNow             // the data that the socket has
	readsNoMore          // nothing, so that it returns only what it has buffered
)

// records carries the records of a TLS connection. Package tls continues a read after a temporary error, but no write. So once a
// Conn has the connection, its writes go to a buffer.
type records struct {
	net.Conn
	socket *socket
	mode   readMode // only the goroutine that receives uses it

	preview preview     // see TLSReader
	waiting atomic.Bool // Read waits for data

	mu       sync.Mutex // guards the fields below; is never held while the socket blocks
	buffered bool       // a Conn has the connection
	held     bool       // that Conn will send unsent
	unsent   []byte
}

// takeRecords is recordsOf for a new Conn.
func takeRecords(c net.Conn) *records {
	r := recordsOf(c)
	if r != nil {
		r.mu.Lock()
		r.buffered = true
		r.mu.Unlock()
	}
	return r
}

// recordsOf returns the records below a connection with TLS, or nil.
func recordsOf(c net.Conn) *records {
	for {
		switch outer := c.(type) {
		case *records:
			return outer
		case interface{ NetConn() net.Conn }:
			c = outer.NetConn()
		default:
			return nil
		}
	}
}

// NetConn returns the connection below this one, as that of tls.Conn does.
func (r *records) NetConn() net.Conn { return r.Conn }

// Read implements net.Conn.
func (r *records) Read(b []byte) (n int, err error) {
	if r.preview.isOn {
		return r.readPreview(b)
	}
	switch r.mode {
	case readWaits:
		r.skipPreviewed()
		defer r.waiting.Store(false) // also after a timeout
		return r.socket.Read(b)
	case readsNow:
		r.skipPreviewed()
		if n, err = r.socket.readAtOnce(b); n < len(b) {
			r.mode = readsNoMore
		}
	case readsNoMore:
	}
	if n == 0 && err == nil {
		err = syscall.EAGAIN
	}
	return n, err
}

// Write implements net.Conn. What package tls writes by itself, such as an alert, leaves at once or with the next message.
func (r *records) Write(b []byte) (int, error) {
	r.mu.Lock()
	if !r.buffered {
		r.mu.Unlock()
		return r.Conn.Write(b)
	}
	defer r.mu.Unlock()
	if len(r.unsent) > maxUnsent {
		return 0, errUnsent
	}
	if r.unsent = append(r.unsent, b...); !r.held {
		r.drop(r.socket.writeAtOnce(r.unsent))
	}
	return len(b), nil
}

// drop removes n bytes that were sent. The caller holds r.mu.
func (r *records) drop(n int) {
	if n == len(r.unsent) && cap(r.unsent) > keepUnsent {
		r.unsent = nil
	} else {
		r.unsent = slices.Delete(r.unsent, 0, n)
	}
}

// sendAtOnce writes b to the TLS connection above, and sends as much as it can without waiting. Unless all is true, the caller must
// call finish.
func (r *records) sendAtOnce(above net.Conn, b []byte) (all bool, err error) {
	r.mu.Lock()
	r.held = true
	r.mu.Unlock()
	if _, err := above.Write(b); err != nil {
		return false, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drop(r.socket.writeAtOnce(r.unsent))
	r.held = len(r.unsent) > 0
	return !r.held, nil
}

// finish waits until all records are sent.
func (r *records) finish() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.unsent) > 0 {
		unsent := r.unsent
		r.mu.Unlock()
		n, err := r.Conn.Write(unsent)
		r.mu.Lock()
		if r.drop(n); err != nil {
			return err
		}
	}
	r.held = false
	return nil
}

// readAtOnce fills b from the TLS connection above, without waiting. more is true if that connection may have buffered more.
func (r *records) readAtOnce(above net.Conn, b []byte, mode readMode) (n int, more bool, err error) {
	r.mode = mode
	for n < len(b) && err == nil {
		var got int
		got, err = above.Read(b[n:])
		n += got
	}
	r.mode = readWaits
	more = !errors.Is(err, syscall.EAGAIN)
	if !more || n > 0 { // the next read repeats any other error
		err = nil
	}
	return n, more, err
}
