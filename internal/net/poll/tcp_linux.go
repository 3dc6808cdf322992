package poll

import (
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// IsClosedAndSilent reports whether either side has closed a TCP connection or its TLS session, even if unread data precedes the end.
// It returns false if data has arrived less than silence ago and this side is still open. It does not wait for the other side.
func IsClosedAndSilent(c net.Conn, silence time.Duration) bool {
	if tcpOf(c) == nil {
		return false
	}
	var isSilent, hungUp bool
	isOpen := control(c, func(fd int) {
		isSilent = silence == 0 || milliseconds(infoOf(fd).Last_data_recv) >= silence
		hungUp = isSilent && hasHungUp(fd)
	})
	if !isOpen || hungUp {
		return true
	}
	return isSilent && hasEndedTLS(c)
}

// HasOnlyStoppedSending reports whether the other side of a TCP connection for which IsClosedAndSilent is true still reads. That shows
// only a round trip after this side has sent something.
func HasOnlyStoppedSending(c net.Conn) (reads bool) {
	control(c, func(fd int) { reads = infoOf(fd).State == unix.BPF_TCP_CLOSE_WAIT })
	return reads && !hasEndedTLS(c)
}

// hasEndedTLS is for clients that end TLS with an alert, and keep the socket open until this side answers.
func hasEndedTLS(c net.Conn) bool {
	secure, ok := c.(interface{ HasEndedTLS() bool })
	return ok && secure.HasEndedTLS()
}

// Unread returns the number of bytes that wait in the socket of a TCP connection. ok is false if that is unknown.
func Unread(c net.Conn) (n int, ok bool) {
	control(c, func(fd int) {
		var err error
		n, err = unix.IoctlGetInt(fd, unix.SIOCINQ)
		ok = err == nil
	})
	return n, ok
}

// received returns the number of all bytes that have reached the socket of a TCP connection, or 0 if that is unknown.
func received(c net.Conn) (n int64) {
	control(c, func(fd int) { n = int64(infoOf(fd).Bytes_received) })
	return n
}

// ageOf returns how long ago a TCP connection was established. This side must not have sent anything.
func ageOf(c net.Conn) (age time.Duration, ok bool) {
	control(c, func(fd int) {
		info := infoOf(fd)
		age, ok = milliseconds(info.Last_data_sent), info.State != 0
	})
	return age, ok
}

// tcpOf returns the TCP connection below c, or nil.
func tcpOf(c net.Conn) *net.TCPConn {
	for {
		outer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			tcp, _ := c.(*net.TCPConn)
			return tcp
		}
		c = outer.NetConn()
	}
}

// control calls f with the socket of c. It returns false if c has no TCP socket, or this side has closed it.
func control(c net.Conn, f func(fd int)) bool {
	tcp := tcpOf(c)
	if tcp == nil {
		return false
	}
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { f(int(fd)) }) == nil
}

// hasHungUp reports whether a socket has received the end of its connection, or a reset.
func hasHungUp(fd int) bool {
	for {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		if !errors.Is(err, unix.EINTR) {
			return ready > 0
		}
	}
}

// infoOf returns what the kernel knows about a socket, or only zeros.
func infoOf(fd int) *unix.TCPInfo {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return new(unix.TCPInfo)
	}
	return info
}

func milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }
