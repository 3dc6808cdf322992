package poll

import (
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// IsClosedAndSilent reports whether either side has closed a TCP connection, even if unread data precedes the end. It returns false if
// data has arrived less than silence ago and this side is still open. It does not wait.
func IsClosedAndSilent(c net.Conn, silence time.Duration) bool {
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
		err = raw.Control(func(fd uintptr) { hungUp = hasHungUp(fd) && sinceLastData(fd) >= silence })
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

// sinceLastData returns the time since data has last reached a socket, whether or not it was read. It returns 0 if that is unknown.
func sinceLastData(fd uintptr) time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return time.Duration(info.Last_data_recv) * time.Millisecond
}
