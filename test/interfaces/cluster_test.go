//go:build long

package interfaces

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/test/internal/program"
)

// The clusters, by their names in the list.
const (
	allUp          = "all nodes are up"
	ownerDown      = "an owner is down"
	datacentreDown = "a datacentre is down"
)

// cluster has running nodes, and a driver for each interface.
type cluster struct {
	name     string
	nodes    []*dynamo.Node
	drivers  map[string]driver
	prefixes atomic.Int64
}

// startClusters starts all clusters, while it builds the program.
func startClusters(t *testing.T) map[string]*cluster {
	t.Helper()
	testnode.UseSockets(t, "the command line is a process")
	var (
		clusters = map[string]*cluster{}
		starting sync.WaitGroup
	)
	for name, datacentres := range map[string][]string{allUp: {"", "", ""}, ownerDown: {"", "", "", ""}, datacentreDown: {"eu", "us"}} {
		c := &cluster{name: name}
		clusters[name] = c
		starting.Go(func() {
			if err := c.start(t, datacentres); err != nil {
				t.Errorf("start the cluster %q: %v", name, err)
			}
		})
	}
	path, err := program.Build(t.Context(), t.TempDir())
	if starting.Wait(); err != nil || t.Failed() {
		t.Fatal("the program or a cluster is missing:", err)
	}
	for _, c := range clusters {
		c.connect(t, path)
	}
	return clusters
}

// start starts a node for each element of datacentres. Then it stops the last one, unless all should be up.
func (c *cluster) start(t *testing.T, datacentres []string) error {
	ctx, cancel := context.WithTimeout(t.Context(), eventually.Patience)
	defer cancel()
	cfg := dynamo.DefaultConfig()
	cfg.StorageEngine, cfg.Partitions = "memory", 16
	cfg.RequestTimeout, cfg.PeerTimeout = time.Minute, 20*time.Second // a busy machine is no failure
	cfg.LayoutDelay, cfg.Admission.Enabled = 0, false
	cfg.Retry.InitialDelay = time.Millisecond // a request that needs a stopped node fails after its retries
	if c.name == datacentreDown {
		cfg.N, cfg.R, cfg.W, cfg.Quorum = 1, 1, 1, "each"
	}
	for i, datacentre := range datacentres {
		cfg.Datacentre = datacentre
		node, err := testnode.New(t, fmt.Sprint("n", i+1), testnode.AnyPort, cfg)
		if err != nil {
			return err
		}
		if err := node.Start(); err != nil {
			return err
		}
		c.nodes, cfg.Seeds = append(c.nodes, node), append(cfg.Seeds, node.Addr())
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	if c.name == datacentreDown {
		if _, err := c.nodes[0].SetDatacentreReplicas(ctx, map[string]int{"eu": 1, "us": 1}); err != nil {
			return err
		}
		if err := c.settle(ctx); err != nil {
			return err
		}
	}
	if c.name == allUp {
		return nil
	}
	return c.stopLast(ctx)
}

// settle waits until the layout is stable, and each node knows that all others have the newest operations.
func (c *cluster) settle(ctx context.Context) error {
	for _, node := range slices.Backward(c.nodes) {
		if err := eventually.Within(ctx, eventually.Patience, eventually.Pause, func() error {
			if members := node.Status().Members; len(members) < len(c.nodes) {
				return fmt.Errorf("%s knows only %v", node.ID(), members)
			}
			layoutErr := errors.Join(node.Ready(ctx), node.AwaitLayout(ctx, nil))
			_, addErr := node.Counter("ready", dynamo.WithTTL(time.Hour)).Add(ctx, 1)
			_, putErr := node.Guarded("ready").Put(ctx, nil)
			return errors.Join(layoutErr, addErr, putErr)
		}); err != nil {
			return err
		}
	}
	return nil
}

// stopLast stops the last node, and waits until the others know it. That decides the outcomes of failed writes.
//
//nolint:contextcheck // Stop has its own time limit
func (c *cluster) stopLast(ctx context.Context) error {
	last := c.nodes[len(c.nodes)-1]
	c.nodes = c.nodes[:len(c.nodes)-1]
	return errors.Join(last.Stop(), eventually.Within(ctx, eventually.Patience, eventually.Pause, func() error {
		for _, node := range c.nodes {
			for _, m := range node.Status().Members {
				if (m.ID == last.ID()) != (m.Status == "dead") {
					return fmt.Errorf("%s has the member %+v", node.ID(), m)
				}
			}
		}
		return nil
	}))
}

// connect makes the drivers, which use different nodes.
func (c *cluster) connect(t *testing.T, program string) {
	t.Helper()
	addr := func(i int) string { return c.nodes[i%len(c.nodes)].Addr() }
	cfg := client.DefaultConfig()
	cfg.Timeout, cfg.AttemptTimeout = time.Minute, 4*time.Second
	goClient, err := client.New(t.Context(), []string{addr(0)}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(goClient.Close)
	conn, err := grpc.NewClient(addr(2), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // it has no running calls
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: workers}}
	t.Cleanup(web.CloseIdleConnections)
	c.drivers = map[string]driver{
		"node":   goDriver{c.nodes[0], c.nodes[0].NewSession()},
		"client": goDriver{goClient, goClient.NewSession()},
		"http":   httpDriver{web, addr(1)},
		"grpc":   grpcDriver{conn},
		"cli":    cliDriver{program, addr(0)},
	}
}

// newPrefix returns a prefix that no other run has. If an owner is down, it is one of the key k with this prefix.
func (c *cluster) newPrefix(ctx context.Context) (string, error) {
	for {
		prefix := fmt.Sprint(c.prefixes.Add(1), "/")
		if c.name != ownerDown {
			return prefix, nil
		}
		switch _, err := c.nodes[0].Get(ctx, prefix+"k", dynamo.WithR(3), dynamo.Strict()); {
		case errors.Is(err, dynamo.ErrQuorum):
			return prefix, nil
		case !errors.Is(err, dynamo.ErrKeyNotFound):
			return "", fmt.Errorf("look for a key of the stopped node: %w", err)
		}
	}
}
