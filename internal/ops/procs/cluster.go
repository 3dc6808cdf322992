package procs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

const (
	// readyTimeout limits the time until a cluster is ready. It normally takes seconds.
	readyTimeout = 2 * time.Minute
	// pollInterval is the time between two requests for the status of a node.
	pollInterval = 50 * time.Millisecond
	// statusTimeout limits such a request.
	statusTimeout = 2 * time.Second
	// maxStatus limits the size of its answer. That of 1,000 members takes less than a tenth of it.
	maxStatus = 16 << 20
)

// AnyPort is the address of a node that takes a free port on loopback.
const AnyPort = "127.0.0.1:0"

// Cluster is the nodes of a cluster.
type Cluster []*Node

// NewCluster returns the nodes n1, n2 and so on, without starting them. Each has its data in the
// folder of its ID in dir, and these further arguments of dynamo serve.
func NewCluster(program, dir string, size int, args ...string) (c Cluster) {
	for i := range size {
		id := fmt.Sprint("n", i+1)
		own := []string{"serve", "--id", id, "--data", filepath.Join(dir, id)}
		c = append(c, &Node{ID: id, Program: program, Args: append(own, args...)})
	}
	return c
}

// Start starts the nodes for the first time. The others join the first one. They listen when it
// returns, and Ready waits until they serve. If it fails, no process remains.
func (c Cluster) Start(ctx context.Context, listen string) error {
	for _, n := range c {
		if n != c[0] {
			n.Args = append(n.Args, "--join", c[0].Addr)
		}
		if err := n.Start(ctx, listen); err != nil {
			c.Close()
			return err
		}
	}
	return nil
}

// Close kills the nodes that run.
func (c Cluster) Close() {
	for _, n := range c {
		n.Close()
	}
}

// Addrs returns the addresses of the nodes.
func (c Cluster) Addrs() (addrs []string) {
	for _, n := range c {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// Ready waits until all nodes serve and own partitions.
func (c Cluster) Ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, n := range c {
		if err := n.awaitReady(ctx, len(c)); err != nil {
			return err
		}
	}
	return nil
}

// notReady returns the reason why a cluster of this number of nodes is not ready, or "".
func notReady(s *nodestatus.Status, nodes int) string {
	owners := 0
	for _, m := range s.Members {
		if m.Partitions > 0 {
			owners++
		}
	}
	switch {
	case !s.Serving:
		return "it waits for " + s.WaitsFor
	case owners < nodes:
		return fmt.Sprintf("%d of %d nodes own partitions", owners, nodes)
	case s.Layout.Phase != "stable":
		return "nodes are still copying partitions"
	}
	return ""
}

// awaitReady waits until the node reports that a cluster of this number of nodes is ready.
func (n *Node) awaitReady(ctx context.Context, nodes int) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		s, err := n.Status(ctx)
		reason := notReady(&s, nodes)
		if err == nil && reason == "" {
			return nil
		}
		select {
		case <-ticker.C:
		case <-n.Process().exited:
			return n.Process().Err()
		case <-ctx.Done():
			if err != nil {
				reason = err.Error()
			}
			return fmt.Errorf("node %s is not ready: %s: %w", n.ID, reason, context.Cause(ctx))
		}
	}
}

// Status asks the node for its status.
func (n *Node) Status(ctx context.Context) (s nodestatus.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	a, err := nodehttp.New(nodehttp.Options{}).Do(ctx, &nodehttp.Request{Addr: n.Addr, Path: "/v1/status"}, maxStatus)
	if err != nil {
		return s, err
	}
	if a.Status != http.StatusOK {
		return s, fmt.Errorf("status %d", a.Status)
	}
	return s, json.Unmarshal(a.Body, &s)
}
