//go:build clients

package clients

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// settings tell a driver how to connect.
type settings struct {
	Addrs  []string `json:"addrs"`
	CA     string   `json:"ca,omitempty"`
	User   string   `json:"user,omitempty"`
	Secret string   `json:"secret,omitempty"`
}

// cluster has the nodes of a case, and the web server from which drivers get their commands.
type cluster struct {
	settings
	network
	nodes   procs.Cluster
	proxies []net.Listener
	web     *httptest.Server
	routes  *http.ServeMux
}

func startCluster(t *testing.T, withUsers bool) *cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := &cluster{routes: http.NewServeMux(), network: network{healed: make(chan struct{})}}
	c.routes.Handle("/", http.FileServer(http.Dir(installed)))
	c.web = httptest.NewServer(c.routes)
	t.Cleanup(c.web.Close)
	t.Cleanup(c.running.Wait)
	// The long peer timeout keeps a busy machine from looking like another fault.
	shared := []string{"--engine", "memory", "--partitions", "8", "--cors-origins", c.web.URL, "--peer-timeout", "2s", "--request-timeout", "10s"}
	authority := tlstest.NewAuthority(t)
	users := filepath.Join(t.TempDir(), "users.txt")
	if withUsers {
		login := run(t, *dynamo, "user", "add", "ann", "read=ann/", "write=ann/", "--users", users)
		c.User, c.Secret, _ = strings.Cut(strings.TrimSpace(login), ":")
	}
	for range 3 {
		l := listen(t)
		c.proxies = append(c.proxies, l)
		c.Addrs = append(c.Addrs, l.Addr().String())
	}
	shared = append(shared, "--expect", "3", "--join", strings.Join(c.Addrs, ","))
	for i, l := range c.proxies {
		n := &procs.Node{ID: fmt.Sprint("node-", i+1), Program: *dynamo}
		n.Args = append([]string{"serve", "--id", n.ID, "--advertise-addr", c.Addrs[i]}, shared...)
		if withUsers {
			files := authority.Node(n.ID)
			c.CA = files.CA
			n.Args = append(n.Args, "--users", users, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA)
		}
		// A node prints only its advertised address. It therefore takes the port of its proxy, at another address of loopback.
		n.Addr = strings.Replace(c.Addrs[i], "127.0.0.1", "127.0.0.2", 1)
		must(t, n.Start(ctx, n.Addr))
		t.Cleanup(n.Close)
		c.nodes = append(c.nodes, n)
		c.running.Go(func() { c.serve(t.Context(), l, n) })
	}
	for _, n := range c.nodes {
		must(t, n.Serves(ctx))
	}
	// The first guarded request of a cluster takes a while.
	d := startGo(t, c)
	must(t, d.expect(t.Context(), "soon connect"))
	must(t, d.expect(t.Context(), "soon gappend ann/ready x"))
	return c
}

// inject causes a fault of the table.
func (c *cluster) inject(fault string) error {
	switch fault {
	case "kill":
		return c.kill(0)
	case "minority":
		return c.kill(1)
	case "freeze":
		return c.nodes[0].Suspend()
	case "cut":
		c.cut.Store(&c.nodes[0].ID)
		return nil
	case "heal":
		close(c.healed)
		return c.nodes[0].Resume()
	}
	return fmt.Errorf("the fault %q is unknown", fault)
}

func (c *cluster) kill(i int) error {
	_ = c.proxies[i].Close() // so that connections are refused
	return c.nodes[i].Kill()
}

// checkCut fails unless the first node answers clients, but reaches no peer in either direction.
func (c *cluster) checkCut(t *testing.T) {
	t.Helper()
	for _, step := range []struct {
		method, addr, query string
	}{
		{http.MethodPut, c.Addrs[0], "timeout=1s"},
		{http.MethodGet, c.Addrs[1], "r=1"},
	} {
		request, err := http.NewRequestWithContext(t.Context(), step.method, "http://"+step.addr+"/v1/kv/across?"+step.query, nil)
		must(t, err)
		response, err := c.web.Client().Do(request)
		must(t, err)
		must(t, response.Body.Close())
		if response.StatusCode < http.StatusNotFound {
			t.Fatalf("the cut leaks: %s %s has the status %s", step.method, request.URL, response.Status)
		}
	}
}
