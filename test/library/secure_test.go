//go:build long || race || simbugs

package library

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// httpsClient returns a client with a TLS configuration that keeps no connections.
func httpsClient(t *testing.T, c *tls.Config) *http.Client {
	transport := testnode.Transport(t)
	transport.TLSClientConfig, transport.ForceAttemptHTTP2 = c, true
	return &http.Client{Transport: transport}
}

func fetch(t *testing.T, c *http.Client, url string) (string, error) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.Do(r)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// With TLS, only nodes and clients with a certificate of the authority can connect.
func TestClusterOverTLS(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(3)
		cfg.W = 3
		cfg.TLS = tlstest.Config(t)
		nodes := testnode.StartCluster(t, 3, cfg)
		put(t, nodes[0], "k", "v", nil, dynamo.Strict())
		wantValues(t, get(t, nodes[2], "k"), "v")

		// A client that also supports HTTP/2 gets HTTP/1.1.
		client := httpsClient(t, cfg.TLS.Clone())
		if got, err := fetch(t, client, "https://"+nodes[1].Addr()+"/v1/kv/k"); err != nil || got != "v" {
			t.Errorf("a client with a certificate got %q, %v", got, err)
		}
		// For this, the node asks the others over TLS.
		body, err := fetch(t, client, "https://"+nodes[1].Addr()+"/v1/explain/k")
		if err != nil {
			t.Fatal(err)
		}
		var explained struct {
			Equal bool
			Nodes []struct{ ID, Error string }
		}
		if err := json.Unmarshal([]byte(body), &explained); err != nil || !explained.Equal || len(explained.Nodes) != 3 {
			t.Errorf("the key is explained as %s, %v", body, err)
		}

		if got, err := fetch(t, httpsClient(t, &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: cfg.TLS.RootCAs}), "https://"+nodes[1].Addr()+"/health"); err == nil {
			t.Errorf("a client without a certificate got %q", got)
		}
		if got, err := fetch(t, httpsClient(t, tlstest.Config(t)), "https://"+nodes[1].Addr()+"/health"); err == nil {
			t.Errorf("a client with another authority got %q", got)
		}
		if got, err := fetch(t, httpsClient(t, nil), "http://"+nodes[1].Addr()+"/health"); err == nil && strings.Contains(got, "serving") {
			t.Errorf("a client without TLS got %q", got)
		}
	})
}

// A node without TLS, or with a certificate of another authority, cannot join.
func TestUntrustedNodesCannotJoin(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.TLS = tlstest.Config(t)
		inside := testnode.Start(t, "n1", cfg)
		for name, c := range map[string]*tls.Config{"plain": nil, "another-ca": tlstest.Config(t)} {
			outside := testnode.Config(1)
			outside.TLS = c
			n := testnode.Start(t, name, outside)
			if reply := testaccess.Service(n).Parts().Runtime.Join(t.Context(), []string{inside.Addr()}, 300*time.Millisecond); reply.Result.Code != contract.CodeTimeout {
				t.Errorf("%s: the join ended with %v: %s", name, reply.Result.Code, reply.Detail)
			}
			if len(n.Status().Members) > 1 || len(inside.Status().Members) > 1 {
				t.Errorf("%s has joined: %+v, %+v", name, n.Status().Members, inside.Status().Members)
			}
		}
	})
}

// BenchmarkTLS measures puts and gets of 100 bytes with and without TLS. It has 64 callers and three
// nodes in this process, with N=3, R=W=2 and data in memory.
func BenchmarkTLS(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	value := make([]byte, 100)
	for _, c := range []struct {
		name string
		tls  *tls.Config
	}{{"plain", nil}, {"tls", tlstest.Config(b)}} {
		var nodes []*dynamo.Node
		for i := range 3 {
			cfg := testnode.Config(3)
			cfg.Partitions, cfg.TLS = 1024, c.tls
			n, err := testnode.New(b, fmt.Sprintf("n%d", i+1), testnode.AnyPort, cfg)
			if err != nil {
				b.Fatal(err)
			}
			if err := n.Start(); err != nil {
				b.Fatal(err)
			}
			if i > 0 {
				if err := n.Join([]string{nodes[0].Addr()}); err != nil {
					b.Fatal(err)
				}
			}
			nodes = append(nodes, n)
		}
		for _, n := range nodes {
			if err := n.Ready(b.Context()); err != nil {
				b.Fatal(err)
			}
		}
		key := func(i int64) string { return fmt.Sprint("key-", i%10_000) }
		b.Run("put/"+c.name, func(b *testing.B) {
			benchmarkOps(b, nodes, 64, func(n *dynamo.Node, i int64) error {
				_, err := n.Put(b.Context(), key(i), value, nil, dynamo.Overwrite())
				return err
			})
		})
		b.Run("get/"+c.name, func(b *testing.B) {
			benchmarkOps(b, nodes, 64, func(n *dynamo.Node, i int64) error {
				_, err := n.Get(b.Context(), key(i))
				if errors.Is(err, dynamo.ErrKeyNotFound) {
					return nil
				}
				return err
			})
		})
		for _, n := range nodes {
			if err := n.Stop(); err != nil {
				b.Fatal(err)
			}
		}
	}
}

// Clients may use TLS 1.2 with its modern ciphers. Nodes may not.
func TestTLS12(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		files := tlstest.NewAuthority(t).Node("n1")
		cfg := withCertificate(testnode.Config(1), files)
		cfg.NodeCertificates = false
		n := testnode.Start(t, "n1", cfg)
		for _, c := range []struct {
			version, cipher uint16
			path, says      string
		}{
			{tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "/live", "working"},
			{tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, "/live", "handshake failure"},
			{tls.VersionTLS11, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, "/live", "protocol version"},
			{tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, httpjson.HelloPath, "nodes need TLS 1.3"},
			{tls.VersionTLS13, 0, httpjson.HelloPath, `"node":"n1"`},
		} {
			client := tlstest.Open(t, files).Config().Clone()
			client.MinVersion, client.MaxVersion, client.CipherSuites = c.version, c.version, []uint16{c.cipher}
			body, err := fetch(t, httpsClient(t, client), "https://"+n.Addr()+c.path)
			if got := fmt.Sprint(body, err); !strings.Contains(got, c.says) {
				t.Errorf("%s with %s: %s; want %q", c.path, tls.VersionName(c.version), got, c.says)
			}
		}
	})
}
