package mux

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// The name in a client's certificate is known behind the Mux, to HTTP handlers and to servers of frames.
func TestStateOfClients(t *testing.T) {
	config := tlstest.Config(t)
	ln, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	m := New(ln, LimitsFor(0, 0), slog.New(slog.DiscardHandler))
	name := func(s *tls.ConnectionState) string {
		if s == nil || len(s.PeerCertificates) == 0 {
			return "nobody"
		}
		return s.PeerCertificates[0].Subject.CommonName
	}
	server := &http.Server{
		ReadHeaderTimeout: time.Minute, ConnContext: certs.WithState,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, name(certs.State(r.Context()))) }),
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Serve(m.HTTP1())
	}()
	t.Cleanup(func() {
		_ = server.Close()
		_ = m.Close()
		<-ended
	})

	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+ln.Addr().String(), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := transport.RoundTrip(q)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(answer.Body)
	_ = answer.Body.Close()
	if string(body) != "nodes of a test" || err != nil {
		t.Errorf("a handler sees %q, %v", body, err)
	}

	c, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, frame.ClientPreface); err != nil {
		t.Fatal(err)
	}
	accepted, err := m.ClientFrames().Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = accepted.Close() }()
	if got := name(certs.StateOf(accepted)); got != "nodes of a test" {
		t.Errorf("a server of frames sees %q", got)
	}

	near, far := net.Pipe()
	defer func() { _, _ = near.Close(), far.Close() }()
	if s := certs.State(certs.WithState(context.Background(), near)); s != nil {
		t.Errorf("a connection without TLS has the state %+v", s)
	}
}
