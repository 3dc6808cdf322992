package mux

import (
	"crypto/tls"
	"net"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// tlsRecord is the first byte of each connection with TLS. No other protocol of a node begins with it.
const tlsRecord = 0x16

// Plain says who may connect without TLS.
type Plain uint8

// The values of Plain.
const (
	PlainForNobody Plain = iota
	PlainForLoopback
	PlainForAll
)

// WithTLS returns a listener for connections with TLS, and for those without it that plain allows. The Mux finds out
// which of them a connection is, and tells other clients that they need TLS.
func WithTLS(ln net.Listener, c *tls.Config, plain Plain) net.Listener {
	return &tlsListener{ln, c, plain}
}

type tlsListener struct {
	net.Listener
	config *tls.Config
	plain  Plain
}

// Accept implements net.Listener.
func (l *tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	mayBePlain := l.plain == PlainForAll || l.plain == PlainForLoopback && credentials.IsLoopback(c.RemoteAddr().String())
	return &undecided{Conn: c, config: l.config, needsTLS: !mayBePlain}, nil
}

// undecided is a connection whose first byte was not read yet.
type undecided struct {
	net.Conn
	config   *tls.Config
	needsTLS bool
}

// NetConn returns the connection below this one, as that of tls.Conn does.
func (u *undecided) NetConn() net.Conn { return u.Conn }

// needsTLS reports whether a connection that a listener has returned must have TLS.
func needsTLS(accepted net.Conn) bool {
	u, ok := accepted.(*undecided)
	return ok && u.needsTLS
}

// decide reads the first byte. It returns the connection with TLS, or without TLS and with this byte.
func (u *undecided) decide() (c net.Conn, head []byte, err error) {
	head = make([]byte, 1)
	read := func() error {
		_, err := u.Read(head)
		return err
	}
	if u.needsTLS { // a client with TLS begins at once
		err = withTimeout(u, read)
	} else {
		err = read()
	}
	if err != nil {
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

// explainHandshake returns the log message for a TLS handshake that one side has refused.
func explainHandshake(err error) string {
	switch {
	case certs.IsRefusedByOther(err):
		return "a client or peer refuses this node's certificate"
	case strings.Contains(err.Error(), "local error: tls: bad record MAC"):
		// With TLS 1.3, OpenSSL sends this refusal without encryption, so Go cannot read it.
		return "a client has ended the TLS handshake, probably because it refuses this node's certificate; give it the CA"
	}
	return "connection refused because of its certificate or because it has no TLS"
}
