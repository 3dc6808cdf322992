package mux

import (
	"crypto/tls"
	"net"

	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// tlsRecord is the first byte of each connection with TLS. No other protocol of a node begins with it.
const tlsRecord = 0x16

// OptionalTLS returns a listener for connections with and without TLS. The Mux finds out which of them
// a connection has.
func OptionalTLS(ln net.Listener, c *tls.Config) net.Listener { return &optionalListener{ln, c} }

type optionalListener struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l *optionalListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &undecided{Conn: c, config: l.config}, nil
}

// undecided is a connection whose first byte was not read yet.
type undecided struct {
	net.Conn
	config *tls.Config
}

// decide reads the first byte. It returns the connection with TLS, or without TLS and with this byte.
func (u *undecided) decide() (c net.Conn, head []byte, err error) {
	head = make([]byte, 1)
	if _, err := u.Read(head); err != nil {
		return nil, nil, err
	}
	if head[0] == tlsRecord {
		return tls.Server(&replaying{frame.BelowTLS(u.Conn), head}, u.config), nil, nil
	}
	return u.Conn, head, nil
}

// replaying is a connection whose first bytes were read. Only one goroutine reads.
type replaying struct {
	net.Conn
	head []byte
}

// Read implements net.Conn.
func (r *replaying) Read(b []byte) (int, error) {
	if len(r.head) == 0 {
		return r.Conn.Read(b)
	}
	n := copy(b, r.head)
	r.head = r.head[n:]
	return n, nil
}

// NetConn returns the connection below this one, as that of tls.Conn does.
func (r *replaying) NetConn() net.Conn { return r.Conn }
