//go:build clients

package clients

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// settings tell a driver how to connect.
type settings struct {
	Addrs  []string `json:"addrs"`
	CA     string   `json:"ca,omitempty"`
	User   string   `json:"user,omitempty"`
	Secret string   `json:"secret,omitempty"`
	// Stranger is the address of a web server that is no node.
	Stranger string `json:"stranger"`
}

// cluster has the nodes of a case, and the web server from which drivers get their commands.
type cluster struct {
	settings
	network *proxy.Network
	losers  sync.Map // for each losingKey, the node whose answers are lost
	nodes   procs.Cluster
	proxies []net.Listener
	web     *httptest.Server
	routes  *http.ServeMux
}

func startCluster(t *testing.T, withUsers bool, flags ...string) *cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := &cluster{routes: http.NewServeMux()}
	c.routes.Handle("/", http.FileServer(http.Dir(installed)))
	c.web = httptest.NewServer(c.routes)
	t.Cleanup(c.web.Close)
	c.routes.HandleFunc("/v1/kv/page", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<h1>Please log in</h1>") })
	c.routes.Handle("/v1/kv/redirect", http.RedirectHandler("/v1/kv/page", http.StatusSeeOther))
	c.Stranger = c.web.Listener.Addr().String()
	c.network = proxy.New(t, c.losesAnswer)
	// The long peer timeout keeps a busy machine from looking like another fault.
	shared := []string{"--engine", "memory", "--partitions", "8", "--cors-origins", c.web.URL, "--peer-timeout", "2s", "--request-timeout", "10s"}
	shared = append(shared, flags...)
	authority := tlstest.NewAuthority(t)
	users := filepath.Join(t.TempDir(), "users.txt")
	if withUsers {
		login := run(t, *dynamo, "user", "add", "ann", "read=ann/", "write=ann/", "--users", users)
		c.User, c.Secret, _ = strings.Cut(strings.TrimSpace(login), ":")
	}
	for range 3 {
		l := proxy.Listen(t)
		c.proxies = append(c.proxies, l)
		c.Addrs = append(c.Addrs, l.Addr().String())
	}
	shared = append(shared, "--expect", "3", "--join", strings.Join(c.Addrs, ","))
	for i, l := range c.proxies {
		n := &procs.Node{ID: fmt.Sprint("node-", i+1), Program: *dynamo}
		n.Args = append([]string{"serve", "--id", n.ID}, shared...)
		if withUsers {
			files := authority.Node(n.ID)
			c.CA = files.CA
			n.Args = append(n.Args, "--users", users, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA, "--node-certificates")
		}
		c.network.Start(ctx, t, l, n)
		c.nodes = append(c.nodes, n)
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

// losingKey matches a path or a request ID. The bare key would also match the Go client's probes of other nodes.
var losingKey = regexp.MustCompile(`(/|id-)lose-[a-z-]+\.`)

// losesAnswer reports whether a request has a losingKey that this node was the first to get.
func (c *cluster) losesAnswer(node string, request []byte) (loses bool) {
	if isPreflight := bytes.HasPrefix(request, []byte("OPTIONS ")); isPreflight {
		return false
	}
	for _, key := range losingKey.FindAll(request, -1) { // the Go client sends several requests at once
		loser, _ := c.losers.LoadOrStore(string(key), node)
		loses = loses || loser == node
	}
	return loses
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
		c.network.Cut(c.nodes[0].ID)
		return nil
	case "heal":
		c.network.Heal()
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
