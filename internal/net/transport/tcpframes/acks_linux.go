package tcpframes

import (
	"net"
	"syscall"
)

// delayAcks returns a function that lets TCP acknowledge several messages at once. Otherwise it acknowledges each one
// as soon as the process has read it, which costs a packet. The function must be called again after a pause,
// because Linux returns to its default.
func delayAcks(c net.Conn) func() {
	for {
		outer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		c = outer.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return func() {}
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return func() {}
	}
	delay := func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_QUICKACK, 0) }
	return func() { _ = raw.Control(delay) }
}
