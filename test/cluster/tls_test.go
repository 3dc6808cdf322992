//go:build long

package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// eitherClient returns an HTTP client that uses TLS, and no TLS for nodes without it. It has the
// certificate of a client.
func eitherClient(t *testing.T, a *tlstest.Authority) *http.Client {
	t.Helper()
	cert := tlstest.Open(t, a.Client("alice"))
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		c, err := cert.Dial(ctx, addr)
		if certs.IsPlain(err) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
		return c, err
	}
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DialContext: dial}, Timeout: 2 * patientRequest}
}

// certified are nodes whose TLS settings change while clients work.
type certified struct {
	t     *testing.T
	nodes []*process
	to    *balanced
}

// startUncertified starts three nodes that all have these arguments for TLS.
func startUncertified(t *testing.T, http *http.Client, secure func(name string) []string) *certified {
	t.Helper()
	c := &certified{t: t, to: new(balanced)}
	for i := range 3 {
		id, args := fmt.Sprint("n", i+1), []string(nil)
		if i > 0 {
			args = []string{"--join", c.nodes[0].Addr}
		}
		p := serve(t, id, "127.0.0.1:0", t.TempDir(), append(args, secure(id)...)...) // the certificates are for this address
		p.http = http
		c.nodes = append(c.nodes, p)
	}
	awaitSettled(c.nodes)
	c.to.use(c.nodes...)
	return c
}

// restartAll restarts one node after the other with more flags.
func (c *certified) restartAll(secure func(name string) []string) {
	c.t.Helper()
	for i, p := range c.nodes {
		p.awaitMayStop(c.nodes[(i+1)%len(c.nodes)])
		c.restart(i, secure(p.ID)...)
	}
}

// restart restarts a node with more flags. Later ones override earlier ones. A load balancer sees that the
// node stops.
func (c *certified) restart(i int, more ...string) {
	c.t.Helper()
	p := c.nodes[i]
	c.to.use(c.others(i)...)
	p.stop()
	p.Args = append(p.Args, more...)
	p.restart()
	p.awaitMembers(len(c.nodes))
	c.to.use(c.nodes...)
}

func (c *certified) others(i int) []*process { return slices.Concat(c.nodes[:i], c.nodes[i+1:]) }

// flags returns the flags for the certificate of a node.
func flags(f certs.Files, more ...string) []string {
	return append([]string{"--tls-cert", f.Cert, "--tls-key", f.Key, "--tls-ca", f.CA}, more...)
}

// TestMoveToNodeCertificates moves a cluster without TLS to node certificates, one node after the other,
// as docs/runbook.md says. Clients work meanwhile, and no request fails.
func TestMoveToNodeCertificates(t *testing.T) {
	t.Parallel()
	a := tlstest.NewAuthority(t)
	c := startUncertified(t, eitherClient(t, a), func(string) []string { return nil })
	load := startSteady(t, *changeRate, c.to)
	_, manual, _ := strings.Cut(manualSections(t, "runbook.md")["Procedures"], "\n### Move to TLS\n")
	manual, _, _ = strings.Cut(manual, "\n### ")
	settings := codeIn(t, manualSections(t, "security.md")["Your own certificates"], 3)[1] + codeIn(t, manual, 1)[0]
	c.restartAll(func(name string) (more []string) {
		a.Node(name)
		for line := range strings.Lines(strings.NewReplacer("/etc/dynamo", a.Folder, "n1", name).Replace(settings)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			more = append(more, "--"+key+"="+value)
		}
		return more
	})
	c.nodes[0].http.CloseIdleConnections() // clients that know only one kind of connection move here
	c.restartAll(func(string) []string { return []string{"--tls-optional=false", "--insecure=false"} })
	load.awaitRequests(50)
	load.end()
	c.wantNodeCertificates()
}

// TestMoveToNodeCertificatesFromTLS does the same with a cluster whose certificates do not name the nodes.
// They are replaced without a restart.
func TestMoveToNodeCertificatesFromTLS(t *testing.T) {
	t.Parallel()
	a := tlstest.NewAuthority(t)
	for _, name := range []string{"n1", "n2", "n3"} {
		a.Unnamed(name)
	}
	files := func(name string) certs.Files {
		path := filepath.Join(a.Folder, name)
		return certs.Files{Cert: path + ".pem", Key: path + "-key.pem", CA: filepath.Join(a.Folder, "ca.pem")}
	}
	c := startUncertified(t, eitherClient(t, a), func(name string) []string { return flags(files(name)) })
	load := startSteady(t, *changeRate, c.to)
	for _, p := range c.nodes {
		a.Node(p.ID)
		untilRarely(t, p.ID+" to use its new certificate", func() error { return unless(p.names(t, a) != "", "it uses the old one") })
	}
	c.restartAll(func(string) []string { return []string{"--node-certificates"} })
	load.awaitRequests(50)
	load.end()
	c.wantNodeCertificates()
}

// names returns the URI names in the certificate of the node.
func (p *process) names(t *testing.T, a *tlstest.Authority) string {
	t.Helper()
	conn, err := tlstest.Open(t, a.Client("bob")).Dial(t.Context(), p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	var names []string
	for _, u := range certs.StateOf(conn).PeerCertificates[0].URIs {
		names = append(names, u.String())
	}
	return strings.Join(names, " ")
}

// wantNodeCertificates checks that clients can use the nodes, but cannot speak as nodes.
func (c *certified) wantNodeCertificates() {
	c.t.Helper()
	for _, p := range c.nodes {
		if a, err := p.do(http.MethodPost, "/rpc/get", []byte(`{"key":"k"}`)); err != nil || a.Status != http.StatusForbidden {
			c.t.Errorf("%s answers a client at /rpc/get with %d %s, %v", p.ID, a.Status, a.Body, err)
		}
		// Release 0.9 closes the connection, and later ones answer with an error.
		if a, err := testclient.At(p.Addr).Do(c.t.Context(), http.MethodGet, "/health", nil, nil); err == nil && a.Status != http.StatusBadRequest {
			c.t.Errorf("%s answers a client without TLS with %d %s", p.ID, a.Status, a.Body)
		}
	}
}

// TestRenewCertificates replaces the certificates of nodes and clients under load, over HTTP, over gRPC and
// through the Go client. New connections use them, and no request fails.
func TestRenewCertificates(t *testing.T) {
	t.Parallel()
	a := tlstest.NewAuthority(t)
	c := startUncertified(t, eitherClient(t, a), func(name string) []string { return flags(a.Node(name), "--node-certificates") })
	files := a.Client("alice")
	cfg := remote.DefaultConfig()
	cfg.Timeout = patientRequest
	var err error
	if cfg.Dial, err = (remote.TLSFiles{CA: files.CA, Cert: files.Cert, Key: files.Key}).Dialer(); err != nil {
		t.Fatal(err)
	}
	goClient, err := remote.New(t.Context(), []string{c.nodes[0].Addr}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(goClient.Close)
	load := startSteady(t, *changeRate, c.to, steadyClient{goClient}, &steadyCalls{to: c.to, conns: make(map[string]*grpc.ClientConn), secure: tlstest.Open(t, files)})
	for range 2 {
		for _, p := range c.nodes {
			before := p.serial(a)
			a.Node(p.ID)
			a.Client("alice")
			untilRarely(t, p.ID+" to use its new certificate", func() error {
				c.nodes[0].http.CloseIdleConnections()
				return unless(p.serial(a) != before, "it uses the old one")
			})
		}
		load.awaitRequests(50)
	}
	load.end()
	for _, p := range c.nodes {
		if s, err := p.status(); err != nil || s.TLS.Fault != "" || s.TLS.Until.IsZero() {
			t.Errorf("the status of %s is %+v, %v", p.ID, s.TLS, err)
		}
	}
}

// serial returns the serial number of the certificate that the node uses for a new connection.
func (p *process) serial(a *tlstest.Authority) string {
	p.t.Helper()
	conn, err := tlstest.Open(p.t, a.Client("bob")).Dial(p.t.Context(), p.Addr)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	return certs.StateOf(conn).PeerCertificates[0].SerialNumber.String()
}
