package tcpframes

import (
	"net"
	"syscall"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// wrapper is a connection above another one, such as tls.Conn.
type wrapper struct{ net.Conn }

func (w wrapper) NetConn() net.Conn { return w.Conn }

func TestDelayAcks(t *testing.T) {
	var config net.ListenConfig
	ln, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	conn, err := transport.Dial(t.Context(), ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	atOnce := func() (value int) {
		if err := raw.Control(func(fd uintptr) {
			value, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_QUICKACK)
		}); err != nil {
			t.Error(err)
		}
		return value
	}
	if atOnce() == 0 {
		t.Error("the connection delays acknowledgements from the start")
	}
	delayAcks(wrapper{wrapper{conn}})()
	if atOnce() != 0 {
		t.Error("the connection does not delay acknowledgements")
	}
	delayAcks(wrapper{nil})() // has no effect without TCP
}
