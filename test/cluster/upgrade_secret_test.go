//go:build upgrade

package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// movingClient is an HTTP client whose authorities and password change while it works. At first it has neither.
type movingClient struct {
	current atomic.Pointer[bearer]
}

func (c *movingClient) RoundTrip(r *http.Request) (*http.Response, error) {
	if b := c.current.Load(); b != nil {
		return b.RoundTrip(r)
	}
	return client.Transport.RoundTrip(r)
}

// use gives the client the files ca.pem and password in a folder.
func (c *movingClient) use(t *testing.T, dir string) {
	t.Helper()
	password, err := os.ReadFile(filepath.Join(dir, "password"))
	if err != nil {
		t.Fatal(err)
	}
	authorities := tlstest.Open(t, certs.Files{CA: filepath.Join(dir, "ca.pem")})
	c.current.Store(&bearer{secret: "default:" + strings.TrimSpace(string(password)), RoundTripper: &http.Transport{
		MaxIdleConnsPerHost: 64,
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return authorities.Dial(ctx, addr) },
	}})
}

// TestUpgradeToSecret moves an open cluster of the latest release to a secret as docs/runbook.md says, and rotates the secret with
// the commands of docs/security.md. Clients work meanwhile, and no request fails.
func TestUpgradeToSecret(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, presentProgram)
	dir, moving := t.TempDir(), new(movingClient)
	c := startRelease(t, both[0], &http.Client{Transport: moving, Timeout: client.Timeout}, func(string) []string { return nil })
	operator := &process{t: t}
	load := startSteady(t, *changeRate, c.to)

	operator.run(dir, `set -e
dynamo secret new > dynamo.secret
dynamo secret ca --secret-file dynamo.secret > ca.pem
dynamo secret password --secret-file dynamo.secret > password`)
	for _, p := range c.nodes {
		p.Program = both[1].path
	}
	copyOf := func(name string) string { return filepath.Join(dir, name+".secret") }
	c.restartAll(func(name string) []string {
		operator.run(dir, "cp dynamo.secret "+copyOf(name))
		return []string{"--secret-file", copyOf(name), "--insecure"}
	})
	load.awaitRequests(50)

	moving.use(t, dir)
	for _, p := range c.nodes {
		untilRarely(t, "the anonymous requests at "+p.ID+" to end", func() error {
			s, err := p.status()
			last := s.Secret.LastAnonymous
			return unless(err == nil && !last.IsZero() && time.Since(last) > 2*time.Second, "the status is %+v, %v", s.Secret, err)
		})
	}
	c.restartAll(func(string) []string { return []string{"--insecure=false"} })
	load.awaitRequests(50)

	oldPassword := moving.current.Load().secret
	for step, commands := range codeIn(t, manualSections(t, "security.md")["The secret"], 4) {
		operator.run(dir, "set -e\n"+commands)
		moving.use(t, dir)
		for _, p := range c.nodes {
			operator.run(dir, "cp dynamo.secret "+copyOf(p.ID))
			p.awaitSecrets(copyOf(p.ID))
			load.awaitRequests(20)
		}
		t.Logf("step %d of the rotation is complete", step+1)
	}
	load.end()

	for _, p := range c.nodes {
		for _, header := range []map[string]string{nil, {"Authorization": "Bearer " + oldPassword}} {
			if a, err := testclient.At(p.Addr).Do(t.Context(), http.MethodGet, "/v1/keys", nil, header); err != nil || a.Status != http.StatusUnauthorized {
				t.Errorf("%s answers a client with the header %v with %d, %v", p.ID, header, a.Status, err)
			}
		}
	}
}

// awaitSecrets waits until the node uses the secrets in a file.
func (p *process) awaitSecrets(path string) {
	p.t.Helper()
	secrets, err := secret.Read(path)
	if err != nil {
		p.t.Fatal(err)
	}
	authorities, err := secrets.Authorities()
	if err != nil {
		p.t.Fatal(err)
	}
	until(p.t, fmt.Sprintf("%s to use its %d secrets", p.ID, len(secrets)), func() error {
		s, err := p.status()
		same := slices.EqualFunc(s.Secret.IDs, authorities, func(id string, a *certs.Authority) bool { return id == a.ID() })
		return unless(same, "the status is %+v, %v", s.Secret, err)
	})
}
