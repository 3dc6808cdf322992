package transport

import (
	"context"
	"errors"
	"net"
)

// Dial connects to a host and port over TCP, and not to other kinds of addresses that
// gossip may contain. No data arrives much later than it was sent: a connection without
// answers is closed, and unsent data is dropped.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{
		Control:         limitSilence,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: PingAfter, Interval: PingAfter / 2, Count: 2},
	}
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		if err := tcp.SetLinger(0); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
	}
	return conn, nil
}
