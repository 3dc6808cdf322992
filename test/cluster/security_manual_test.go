//go:build long

package cluster

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// codeIn returns the text of the blocks in a section of a page, by their order.
func codeIn(t *testing.T, section string, blocks int) (code []string) {
	t.Helper()
	for _, m := range regexp.MustCompile("(?ms)^ *```\\w*\n(.*?)^ *```$").FindAllStringSubmatch(section, -1) {
		code = append(code, regexp.MustCompile(`(?m)^   ?`).ReplaceAllString(m[1], ""))
	}
	if len(code) != blocks {
		t.Fatalf("the section has %d blocks; want %d: %q", len(code), blocks, code)
	}
	return code
}

// startSecure runs the first commands of a section in a folder, and starts three nodes with its settings. open returns the
// certificates of a client. here replaces the addresses of the manual by those of the nodes.
func startSecure(t *testing.T, dir string, code []string, open func(folder string) *certs.Store) (nodes []*process, here []string) {
	t.Helper()
	hosts := []string{ownHost(), ownHost(), ownHost()}
	here = []string{"10.0.0.1", hosts[0], "10.0.0.2", hosts[1], "10.0.0.3", hosts[2]}
	(&process{t: t}).run(dir, "set -e\n"+strings.NewReplacer(here...).Replace(code[0]))
	folder := filepath.Join(dir, "certs")
	client := open(folder)
	for i := range 3 {
		id := fmt.Sprint("n", i+1)
		settings := filepath.Join(dir, id+".yaml")
		if err := os.WriteFile(settings, []byte(strings.NewReplacer("/etc/dynamo", folder, "n1", id).Replace(code[1])), 0o600); err != nil {
			t.Fatal(err)
		}
		args := []string{"--config", settings}
		if i > 0 {
			args = append(args, "--join", nodes[0].Addr)
		}
		p := serve(t, id, hosts[i]+":0", filepath.Join(dir, id), args...)
		p.http = &http.Client{Timeout: 2 * patientRequest, Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return client.Dial(ctx, addr) },
		}}
		nodes = append(nodes, p)
		here = append([]string{fmt.Sprintf("10.0.0.%d:7171", i+1), p.Addr}, here...)
	}
	return nodes, here
}

// tlsManual is a cluster with the certificates and settings of docs/security.md.
type tlsManual struct {
	t     *testing.T
	dir   string
	nodes []*process
	here  []string // see startSecure
	ops   *certs.Store
}

// startTLSManual starts it, and returns the commands for clients.
func startTLSManual(t *testing.T) (m *tlsManual, clients string) {
	t.Helper()
	t.Parallel()
	m = &tlsManual{t: t, dir: t.TempDir()}
	code := codeIn(t, manualSections(t, "security.md")["Your own certificates"], 3)
	const withProfile = "export DYNAMO_PROFILE=profile.yaml\n" // DYNAMO_ADDR overrides its port
	code[0] = withProfile + code[0]
	m.nodes, m.here = startSecure(t, m.dir, code, func(folder string) *certs.Store {
		m.ops = tlstest.Open(t, certs.Files{
			Cert: filepath.Join(folder, "ops.pem"), Key: filepath.Join(folder, "ops-key.pem"), CA: filepath.Join(folder, "ca.pem"),
		})
		return m.ops
	})
	awaitSettled(m.nodes)
	return m, withProfile + code[2]
}

// run runs commands of the manual.
func (m *tlsManual) run(folder, commands string) string {
	m.t.Helper()
	return m.nodes[0].run(folder, "set -e\n"+strings.NewReplacer(m.here...).Replace(commands))
}

// renew runs a block of docs/security.md, which replaces the certificate of a node, and waits until the node uses
// the new one.
func (m *tlsManual) renew(folder string, block int) {
	m.t.Helper()
	before := m.serial()
	m.run(folder, codeIn(m.t, manualSections(m.t, "security.md")["TLS"], 2)[block])
	untilRarely(m.t, "a renewed certificate", func() error { return unless(m.serial() != before, "the node uses the old one") })
	if s, err := m.nodes[0].status(); err != nil || s.TLS.Fault != "" {
		m.t.Errorf("the status is %+v, %v", s.TLS, err)
	}
}

// serial returns the serial number of the certificate that the first node uses.
func (m *tlsManual) serial() string {
	m.t.Helper()
	conn, err := m.ops.Dial(m.t.Context(), m.nodes[0].Addr)
	if err != nil {
		m.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	return certs.StateOf(conn).PeerCertificates[0].SerialNumber.String()
}

// TestTLSManual starts a cluster with the certificates, settings and commands of docs/security.md, and renews a
// certificate.
func TestTLSManual(t *testing.T) {
	m, clients := startTLSManual(t)
	if out := m.run(m.dir, clients); out != "hello" {
		t.Errorf("the commands of clients print %q", out)
	}
	m.renew(m.dir, 0)
}

// TestSecurityManual starts a cluster with the certificates, users and encrypted disks of docs/security.md.
func TestSecurityManual(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tls := codeIn(t, manualSections(t, "security.md")["Your own certificates"], 3)
	code := codeIn(t, manualSections(t, "security.md")["Set up users and encryption"], 3)
	code[0] = "export DYNAMO_PROFILE=profile.yaml\n" + tls[0] + code[0]
	code[1] = tls[1] + code[1]
	nodes, here := startSecure(t, dir, code, func(folder string) *certs.Store {
		return tlstest.Open(t, certs.Files{CA: filepath.Join(folder, "ca.pem")})
	})
	if a, err := nodes[1].do(http.MethodGet, "/v1/kv/greeting", nil); err != nil || a.Status != http.StatusUnauthorized {
		t.Errorf("a client without a secret gets %d %s, %v", a.Status, a.Body, err)
	}
	secret, err := os.ReadFile(filepath.Join(dir, "ops.secret"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range nodes {
		p.http.Transport = bearer{p.http.Transport, strings.TrimSpace(string(secret))}
		p.awaitMembers(3)
	}
	const withProfile = "set -e\nunset DYNAMO_ADDR\nexport DYNAMO_PROFILE=profile.yaml\n"
	if out := nodes[0].run(dir, withProfile+strings.NewReplacer(here...).Replace(code[2])); !strings.HasSuffix(out, "\nhello") {
		t.Errorf("the commands of clients print %q", out)
	}
	for _, p := range nodes {
		if err := filepath.WalkDir(filepath.Join(dir, p.ID), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			b, err := os.ReadFile(path)
			if strings.Contains(string(b), "greeting") || strings.Contains(string(b), "hello") {
				t.Errorf("%s shows the key or the value", path)
			}
			return err
		}); err != nil {
			t.Error(err)
		}
	}
}

// bearer sends a secret with each request.
type bearer struct {
	http.RoundTripper
	secret string
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.secret)
	return b.RoundTripper.RoundTrip(r)
}
