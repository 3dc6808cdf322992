package transport

import "syscall"

// tcpUserTimeout is TCP_USER_TIMEOUT of linux/tcp.h. Package syscall does not have it.
const tcpUserTimeout = 0x12

// limitSilence makes TCP close a connection if the peer does not acknowledge data within
// PingTimeout.
func limitSilence(_, _ string, raw syscall.RawConn) error {
	var failed error
	err := raw.Control(func(fd uintptr) {
		failed = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(PingTimeout.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return failed
}
