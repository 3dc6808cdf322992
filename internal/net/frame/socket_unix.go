//go:build unix

package frame

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
)

// socket reads from and writes to a TCP connection. It only involves Go's scheduler if it has to wait.
// One goroutine at a time may read, and one may write.
type socket struct {
	conn          syscall.RawConn
	reads, writes transfer
	mayWait       bool                         // for the read in progress
	read, write   func(fd uintptr) (done bool) // created only once, because that allocates
	waiting       *atomic.Bool                 // is set while Read waits and has taken no data; may be nil
}

// transfer is a read or write in progress.
type transfer struct {
	b   []byte
	n   int
	err error
}

// socketOf returns the socket of a connection. It returns nil if the connection is not plain TCP but,
// for example, TLS.
func socketOf(c net.Conn) *socket {
	if wrapper, ok := c.(interface{ TCP() *net.TCPConn }); ok {
		c = wrapper.TCP()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok || tcp == nil {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	s := &socket{conn: raw}
	s.read = s.tryRead
	s.write = func(fd uintptr) bool {
		s.writes.do(writeNow, fd)
		return true
	}
	return s
}

func (s *socket) raw() syscall.RawConn { return s.conn }

// tryRead returns false if the read in progress has to wait.
func (s *socket) tryRead(fd uintptr) (done bool) {
	if s.waiting == nil || !s.mayWait {
		return s.reads.do(readNow, fd) || !s.mayWait
	}
	s.waiting.Store(false) // before the socket becomes empty
	done = s.reads.do(readNow, fd)
	s.waiting.Store(!done)
	return done
}

// peek returns up to n bytes that have arrived, and leaves them in the socket.
func (s *socket) peek(n int) []byte {
	t := transfer{b: make([]byte, n)}
	peekNow := func(fd int, b []byte) (int, error) {
		got, _, err := syscall.Recvfrom(fd, b, syscall.MSG_PEEK)
		return got, err
	}
	if s.conn.Control(func(fd uintptr) { t.do(peekNow, fd) }) != nil || t.err != nil {
		return nil
	}
	return t.b[:t.n]
}

// do calls read or write without waiting. It returns false if the caller has to wait.
func (t *transfer) do(call func(fd int, b []byte) (int, error), fd uintptr) bool {
	for {
		t.n, t.err = call(int(fd), t.b)
		if !errors.Is(t.err, syscall.EINTR) {
			return !errors.Is(t.err, syscall.EAGAIN)
		}
	}
}

// Read waits until there is data, and reads up to len(b) bytes.
func (s *socket) Read(b []byte) (int, error) { return s.receive(b, true) }

// readAtOnce is Read without waiting. It returns 0 and no error if there is no data.
func (s *socket) readAtOnce(b []byte) (int, error) { return s.receive(b, false) }

func (s *socket) receive(b []byte, mayWait bool) (int, error) {
	s.reads, s.mayWait = transfer{b: b}, mayWait
	err := s.conn.Read(s.read)
	n := s.reads.n
	s.reads.b = nil // an idle connection must not keep the buffer
	switch {
	case err != nil:
		return 0, err
	case errors.Is(s.reads.err, syscall.EAGAIN):
		return 0, nil
	case s.reads.err != nil:
		return 0, os.NewSyscallError("read", s.reads.err)
	case n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return n, nil
}

// writeAtOnce writes as much of b as possible without waiting, and returns the number of bytes. After an
// error it returns 0. The caller then gets the error when it writes the rest.
func (s *socket) writeAtOnce(b []byte) int {
	s.writes = transfer{b: b}
	if s.conn.Write(s.write) != nil || s.writes.err != nil {
		return 0
	}
	return s.writes.n
}
