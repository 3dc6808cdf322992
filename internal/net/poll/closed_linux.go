package poll

import (
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// IsClosed reports whether either side has closed a TCP connection, even if unread data precedes the end. It does not wait.
func IsClosed(c net.Conn) bool {
	for {
		outer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		c = outer.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return false
	}
	hungUp := false
	raw, err := tcp.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { hungUp = hasHungUp(fd) })
	}
	return hungUp || err != nil // both calls fail only if this side has closed the socket
}

// hasHungUp reports whether a socket has received the end of its connection, or a reset.
func hasHungUp(fd uintptr) bool {
	for {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		if !errors.Is(err, unix.EINTR) {
			return ready > 0
		}
	}
}
