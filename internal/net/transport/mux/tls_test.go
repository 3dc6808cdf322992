package mux

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// A client without TLS may not see why it is refused, so the node logs it.
func TestRefusedHandshake(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	read, write := io.Pipe()
	m := New(WithTLS(ln, tlstest.Config(t), PlainForNobody), LimitsFor(0, 0), slog.New(slog.NewTextHandler(write, nil)))
	defer func() { _ = m.Close() }()
	c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(read).ReadString('\n')
	if err != nil || !strings.Contains(line, "connection refused because") || !strings.Contains(line, c.LocalAddr().String()) {
		t.Errorf("the log has %q, %v", line, err)
	}
}

// alerting is a connection that sends an unencrypted alert in place of its second write, as OpenSSL does if it does not know the CA.
type alerting struct {
	net.Conn
	hasGreeted bool
}

func (c *alerting) Write(b []byte) (int, error) {
	if !c.hasGreeted {
		c.hasGreeted = true
		return c.Conn.Write(b)
	}
	const alertRecord, fatal, unknownCA = 21, 2, 48
	_, err := c.Conn.Write([]byte{alertRecord, 3, 3, 0, 2, fatal, unknownCA})
	return len(b), err
}

func TestLogBlamesNoClientThatRefusesTheNode(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	read, write := io.Pipe()
	m := New(WithTLS(ln, tlstest.Config(t), PlainForNobody), LimitsFor(0, 0), slog.New(slog.NewTextHandler(write, nil)))
	defer func() { _ = m.Close() }()
	c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	client := tls.Client(&alerting{Conn: c}, &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13})
	if client.HandshakeContext(t.Context()) == nil {
		t.Fatal("the client has accepted an unknown CA")
	}
	line, err := bufio.NewReader(read).ReadString('\n')
	if err != nil || !strings.Contains(line, "it refuses this node's certificate") {
		t.Errorf("the log has %q, %v", line, err)
	}
}

// A listener with optional TLS takes connections of both kinds with each protocol, and loses no byte. The
// Mux remembers when one without TLS was last open.
func TestOptionalTLS(t *testing.T) {
	config := tlstest.Config(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // it is at once ready
	if err != nil {
		t.Fatal(err)
	}
	m := New(WithTLS(ln, config, PlainForAll), LimitsFor(0, 0), slog.New(slog.DiscardHandler))
	defer func() { _ = m.Close() }()
	check := func(name string, secure bool, first string, from net.Listener) {
		t.Helper()
		var c net.Conn
		var err error
		if secure {
			c, err = (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", ln.Addr().String())
		} else {
			c, err = (&net.Dialer{}).DialContext(t.Context(), "tcp", ln.Addr().String())
		}
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if _, err := io.WriteString(c, first+"and more\n"); err != nil {
			t.Fatal(err)
		}
		accepted, err := from.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = accepted.Close() }()
		in := bufio.NewReader(accepted)
		got := ""
		for !strings.HasSuffix(got, "and more\n") {
			line, err := in.ReadString('\n')
			if err != nil {
				t.Fatalf("%s: %q, %v", name, got+line, err)
			}
			got += line
		}
		if got != first+"and more\n" || (certs.StateOf(accepted) != nil) != secure {
			t.Errorf("%s: %q arrives, with TLS: %v", name, got, certs.StateOf(accepted) != nil)
		}
	}
	check("HTTP with TLS", true, "GET / ", m.HTTP1())
	check("frames with TLS", true, frame.ClientPreface, m.ClientFrames())
	if last := m.Connections().LastPlain; !last.IsZero() {
		t.Errorf("a connection without TLS was open at %v", last)
	}
	began := time.Now()
	check("HTTP", false, "GET / ", m.HTTP1())
	check("frames", false, frame.ClientPreface, m.ClientFrames())
	check("HTTP/2", false, preface, m.HTTP2())
	if last := m.Connections().LastPlain; last.Before(began) {
		t.Errorf("a connection without TLS was last open at %v", last)
	}
}

// Redis libraries ignore errors of the commands with which they begin, so each command of a client without TLS gets the error.
func TestRedisClientWithoutTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		m := New(WithTLS(p, tlstest.Config(t), PlainForLoopback), LimitsFor(0, 0), slog.New(slog.DiscardHandler))
		defer func() { _ = m.Close() }()
		c := p.dial(t)
		go func() {
			_, _ = io.WriteString(c, "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n*2\r\n$4\r\nECHO\r\n$9000\r\n"+strings.Repeat("x", 9000)+"\r\n*1\r\n$4\r\nPING\r\n")
		}()
		if replies, err := io.ReadAll(c); err != nil || string(replies) != strings.Repeat("-ERR "+noTLS+"\r\n", 3) {
			t.Errorf("the replies are %q, %v", replies, err)
		}
	})
}
