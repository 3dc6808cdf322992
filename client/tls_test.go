package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// TestTLS checks that a client with a certificate can use all nodes of a cluster with TLS,
// with and without a dialer of its own.
func TestTLS(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	secure := tlstest.Config(t)
	c := testnode.Config(3)
	c.TLS = secure
	nodes := testnode.StartCluster(t, 3, c)
	var dialed atomic.Int64
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		dialed.Add(1)
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	}
	for name, cfg := range map[string]*client.Config{"plain dialer": patient(), "own dialer": patient()} {
		cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: secure.RootCAs, Certificates: secure.Certificates}
		if name == "own dialer" {
			cfg.Dial = dial
		}
		cl := connect(t, cfg, nodes[0])
		for _, key := range []string{"a", "b", "c", "d"} { // with different first owners
			if _, err := cl.Put(t.Context(), key, []byte("v"), nil, client.Overwrite()); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if r, err := cl.Get(t.Context(), key); err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "v" {
				t.Errorf("%s: %v, %v", name, r, err)
			}
		}
	}
	if dialed.Load() == 0 {
		t.Error("the client's own dialer was not used")
	}
}

// TestTLSDialer checks that a dialer may encrypt the connection itself.
func TestTLSDialer(t *testing.T) {
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	c := testnode.Config(1)
	c.TLS = tlstest.Config(t)
	nodes := testnode.StartCluster(t, 1, c)
	cfg := patient()
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		own := c.TLS.Clone()
		own.NextProtos = []string{"h2"}
		d := tls.Dialer{Config: own}
		return d.DialContext(ctx, "tcp", addr)
	}
	if _, err := connect(t, cfg, nodes[0]).Put(t.Context(), "k", []byte("v"), nil); err != nil {
		t.Error(err)
	}
}

// TestTLSStrangers checks that client and node exchange nothing if one of them does not
// trust the other.
func TestTLSWithoutTrust(t *testing.T) {
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	secure := tlstest.Config(t)
	c := testnode.Config(1)
	c.TLS = secure
	nodes := testnode.StartCluster(t, 1, c)
	other := tlstest.Config(t)
	for name, c := range map[string]struct {
		cfg  *tls.Config
		says string // empty if the text depends on whether an alert or the end of the connection arrives first
	}{
		"no TLS":                             {nil, "the node uses TLS and this client does not"},
		"no certificate":                     {&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: secure.RootCAs}, ""},
		"a certificate of another authority": {&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: secure.RootCAs, Certificates: other.Certificates}, ""},
		"trusts another authority":           {&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: other.RootCAs, Certificates: secure.Certificates}, "unknown authority"},
	} {
		t.Run(name, func(t *testing.T) {
			own := patient()
			own.TLS = c.cfg
			wantRefused(t, own, nodes[0], c.says)
		})
	}
}

// TestTLSWithPlainNode checks that the error says that the node does not use TLS.
func TestTLSWithPlainNode(t *testing.T) {
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	own := patient()
	own.TLS = &tls.Config{MinVersion: tls.VersionTLS13}
	wantRefused(t, own, testnode.StartCluster(t, 1, testnode.Config(1))[0], "the node does not use TLS and this client does")
}

// wantRefused fails if the client gets a topology from the node, or if the error of the
// first attempt does not contain says.
func wantRefused(t *testing.T, cfg *client.Config, n *dynamo.Node, says string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg.Logger = slog.New(onLog(cancel))
	cl, err := client.New(ctx, []string{n.Addr()}, cfg)
	if err == nil {
		cl.Close()
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the client connected: %v", err)
	} else if !strings.Contains(err.Error(), says) {
		t.Errorf("the error does not say %q: %v", says, err)
	}
}

// onLog is a log handler that is called for each record. The client logs when its first
// attempt has failed.
type onLog func()

func (f onLog) Enabled(context.Context, slog.Level) bool { return true }
func (f onLog) WithAttrs([]slog.Attr) slog.Handler       { return f }
func (f onLog) WithGroup(string) slog.Handler            { return f }

func (f onLog) Handle(context.Context, slog.Record) error {
	f()
	return nil
}
