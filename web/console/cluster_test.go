package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// cluster has embedded nodes with the memory engine. They stop with the test.
type cluster struct {
	t     *testing.T
	nodes []*dynamo.Node
	// adjust changes the configuration of the node with an index. It may be nil.
	adjust func(i int, c *dynamo.Config)
}

// startCluster starts the nodes n1, n2 and so on, and waits until all have their partitions.
func startCluster(t *testing.T, size int, adjust func(int, *dynamo.Config)) *cluster {
	t.Helper()
	testnode.UseSockets(t, "the browser is a process")
	c := &cluster{t: t, adjust: adjust}
	for range size {
		c.add()
	}
	c.settle()
	return c
}

// fewPartitions makes lists quick, which ask for each partition of each database.
func fewPartitions(_ int, c *dynamo.Config) { c.Partitions = 8 }

// add starts a further node.
func (c *cluster) add() {
	c.t.Helper()
	c.nodes = append(c.nodes, c.start(len(c.nodes)))
}

// start starts the node with an index, with an empty disk.
func (c *cluster) start(i int) *dynamo.Node {
	c.t.Helper()
	config := dynamo.DefaultConfig()
	config.StorageEngine, config.MaxMemoryBytes, config.Partitions = "memory", 1<<30, 64
	config.LayoutDelay = 200 * time.Millisecond
	config.Admission.LatencyThreshold = time.Minute // a busy machine must not cause notes
	if i > 0 {
		config.Seeds = []string{c.nodes[0].Addr()}
	}
	if c.adjust != nil {
		c.adjust(i, config)
	}
	return testnode.Start(c.t, fmt.Sprintf("n%d", i+1), config)
}

// settle waits until no layout change is under way.
func (c *cluster) settle() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Minute)
	defer cancel()
	for i := range c.nodes {
		must(c.t, c.nodes[len(c.nodes)-1-i].Ready(ctx))
	}
}

// url returns the address of the console of n1.
func (c *cluster) url() string { return "http://" + c.nodes[0].Addr() + "/" }

// proxy returns the address of a proxy that has the console of n1 below a prefix. handle answers the requests for one path,
// and may pass them on to the node.
func (c *cluster) proxy(path string, handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) string {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.nodes[0].Addr()})
	routes := http.NewServeMux()
	routes.Handle("/", node)
	routes.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) { handle(w, r, node) })
	server := httptest.NewServer(http.StripPrefix("/dynamo", routes))
	c.t.Cleanup(server.Close)
	return server.URL + "/dynamo/"
}

// put writes a value without a context, through the node with an index.
func (c *cluster) put(node int, key, value string, options ...dynamo.Option) {
	c.t.Helper()
	_, err := c.nodes[node].Put(c.t.Context(), key, []byte(value), nil, append(options, dynamo.WithTimeout(time.Minute))...)
	must(c.t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
