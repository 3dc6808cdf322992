package balancers

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// rounds is a number of requests with which each of three nodes has its turn several times.
const rounds = 12

// TestNodeStops checks that no request fails while a node stops, or after it was killed, and that the node gets
// requests again when it is back.
func TestNodeStops(t *testing.T) {
	forEach(t, func(t *testing.T, start starter) {
		nodes := startNodes(t)
		c := &clients{t: t, balancer: start(t, nodes.Addrs())}
		c.awaitAllNodes()
		c.work()

		stopped := make(chan error, 1)
		go func() { stopped <- nodes[1].Stop(t.Context()) }()
		for len(stopped) == 0 {
			c.putAndGet()
		}
		if err := <-stopped; err != nil {
			t.Fatal(err)
		}
		c.work()

		if err := errors.Join(nodes[1].Restart(t.Context()), nodes.Ready(t.Context())); err != nil {
			t.Fatal(err)
		}
		c.awaitAllNodes()
		if err := nodes[0].Kill(); err != nil {
			t.Fatal(err)
		}
		c.work()
	})
}

func startNodes(t *testing.T) procs.Cluster {
	t.Helper()
	nodes := procs.NewCluster(program, t.TempDir(), 3, "--partitions", "16", "--layout-delay", "0s",
		"--request-timeout", "1m", "--stop-delay", "1s", "--redis-database-0", "ordinary") // Redis clients look for the keys of HTTP
	t.Cleanup(nodes.Close)
	if err := nodes.Start(t.Context(), procs.AnyPort); err != nil {
		t.Fatal(err)
	}
	if err := nodes.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return nodes
}

// clients sends requests through a load balancer. Each must succeed.
type clients struct {
	*balancer
	t          *testing.T
	puts, sums int // requests so far
}

// work sends requests over both ports.
func (c *clients) work() {
	c.t.Helper()
	for range rounds {
		c.putAndGet()
		c.sums++
		if got, want := c.redis("INCR", "sum"), fmt.Sprint(":", c.sums); got != want {
			c.t.Fatalf("INCR returns %q; want %q", got, want)
		}
	}
	if got := c.redis("EXISTS", c.key()); got != ":1" {
		c.t.Fatalf("EXISTS of %q returns %q, so the load balancer has changed the key", c.key(), got)
	}
}

// key returns the latest key. A proxy that normalises paths would change it.
func (c *clients) key() string { return fmt.Sprint("a//b/../ü ?", c.puts) }

// putAndGet writes a new key over HTTP and reads it. Some values have the largest size that nodes take by default.
func (c *clients) putAndGet() {
	c.t.Helper()
	c.puts++
	path, value := "/v1/kv/"+url.PathEscape(c.key()), fmt.Sprint("value ", c.puts)
	if c.puts == rounds {
		value = strings.Repeat("v", 1<<20)
	}
	if status, answer, err := c.do(c.t.Context(), http.MethodPut, path, value); status != http.StatusNoContent {
		c.t.Fatalf("PUT %s: %d %s, %v", path, status, answer, err)
	}
	if status, answer, err := c.do(c.t.Context(), http.MethodGet, path, ""); answer != value {
		c.t.Fatalf("GET %s: %d %.200s, %v", path, status, answer, err)
	}
}

// redis sends a command of Redis over a new connection, and returns the first line of its answer.
func (c *clients) redis(command, key string) string {
	c.t.Helper()
	conn, err := c.dial(c.t.Context(), "tcp")
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = fmt.Fprintf(conn, "*2\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(command), command, len(key), key)
	if err = errors.Join(err, conn.SetDeadline(time.Now().Add(patience))); err != nil {
		c.t.Fatal(err)
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		c.t.Fatalf("%s: %v", command, err)
	}
	return strings.TrimSpace(line)
}

// awaitAllNodes waits until each of the three nodes gets requests.
func (c *clients) awaitAllNodes() {
	c.t.Helper()
	eventually.Succeeds(c.t, "all nodes to get requests", func() error {
		if names := c.servers(c.t.Context()); len(names) != 3 {
			return fmt.Errorf("only %v get requests", names)
		}
		return nil
	})
}

// servers sends some requests, and returns the names of the nodes that have answered them.
func (b *balancer) servers(ctx context.Context) map[string]bool {
	names := map[string]bool{}
	for range rounds {
		var live struct{ Node string }
		if _, answer, err := b.do(ctx, http.MethodGet, "/live", ""); err == nil && json.Unmarshal([]byte(answer), &live) == nil {
			names[live.Node] = true
		}
	}
	return names
}
