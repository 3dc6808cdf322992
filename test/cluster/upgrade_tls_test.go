//go:build upgrade

package cluster

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// TestUpgradeWithNodeCertificates upgrades a cluster with node certificates, and downgrades it again. Each node stops when
// the cluster allows it, as in the guide. Clients work meanwhile, and no request fails.
func TestUpgradeWithNodeCertificates(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, presentProgram)
	old, present := both[0], both[1]
	a := tlstest.NewAuthority(t)
	c := startRelease(t, old, eitherClient(t, a), func(name string) []string { return flags(a.Node(name), "--node-certificates") })

	load := startSteady(t, *changeRate, c.to)
	for _, next := range []program{present, old} {
		for _, p := range c.nodes {
			p.Program = next.path
		}
		c.restartAll(func(string) []string { return nil })
		load.awaitRequests(50)
		c.wantNodeCertificates()
	}
	load.end()
}

// startRelease is startUncertified with the program of a release.
func startRelease(t *testing.T, release program, http *http.Client, secure func(name string) []string) *certified {
	t.Helper()
	c, dir := &certified{t: t, to: new(balanced)}, t.TempDir()
	for i := range replicas {
		id := fmt.Sprint("n", i+1)
		p := newProcess(t, id, filepath.Join(dir, id), append(secure(id),
			"--gossip-interval", "200ms", "--layout-delay", "200ms", "--partitions", "64",
			"--request-timeout", patientRequest.String(), "--peer-timeout", patientPeer.String())...)
		p.Program, p.http = release.path, http
		if i > 0 {
			p.Args = append(p.Args, "--join", c.nodes[0].Addr)
		}
		p.start("127.0.0.1:0") // the certificates are for this address
		c.nodes = append(c.nodes, p)
	}
	awaitSettled(c.nodes)
	c.to.use(c.nodes...)
	return c
}
