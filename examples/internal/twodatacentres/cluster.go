package twodatacentres

import (
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// Cluster has one node in each of two datacentres.
type Cluster struct {
	link
	EU, US *dynamo.Node
}

// LocalAddr returns the address of a node for clients in its own datacentre. The node's Addr leads through the link.
func (c *Cluster) LocalAddr(n *dynamo.Node) string { return c.routes[n.Addr()] }

// Run forms a cluster, calls use, and stops the cluster.
//
//nolint:contextcheck // the nodes and the link end when use returns
func Run(ctx context.Context, use func(*Cluster) error) (err error) {
	c := &Cluster{routes: map[string]string{}}
	defer c.close()
	if c.EU, err = startNode(&c.link, "eu"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.EU.Stop()) }()
	if c.US, err = startNode(&c.link, "us", c.EU.Addr()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.US.Stop()) }()
	if err := formCluster(ctx, c.EU, c.US); err != nil {
		return err
	}
	return use(c)
}

// startNode starts the only node of a datacentre. The other node reaches it through the link.
func startNode(link *link, datacentre string, seeds ...string) (node *dynamo.Node, err error) {
	cfg := dynamo.DefaultConfig()
	cfg.Datacentre, cfg.Seeds = datacentre, seeds
	cfg.N, cfg.R, cfg.W = 1, 1, 1

	// With these settings the example ends sooner. Keep the defaults in production.
	cfg.StorageEngine, cfg.Partitions = "memory", 16
	cfg.GossipInterval, cfg.LayoutDelay = 50*time.Millisecond, 0
	cfg.CircuitBreaker.ResetTimeout = 100 * time.Millisecond

	for range 3 { // another program can take the free port before the node does
		var addr string
		if addr, cfg.AdvertiseAddr, err = link.newRoute(); err != nil {
			return nil, err
		}
		if node, err = dynamo.NewNode(datacentre, addr, cfg); err != nil {
			return nil, err
		}
		if err = node.Start(); err == nil {
			return node, nil
		}
	}
	return nil, err
}

// formCluster gives each datacentre its own copy of all keys. Operators do this with the
// command dynamo layout set --replicas eu=1,us=1 --wait.
func formCluster(ctx context.Context, eu, us *dynamo.Node) error {
	if err := us.Ready(ctx); err != nil {
		return err
	}
	if err := eu.AwaitLayout(ctx, nil); err != nil {
		return err
	}
	if _, err := eu.SetDatacentreReplicas(ctx, map[string]int{"eu": 1, "us": 1}); err != nil {
		return err
	}
	return errors.Join(eu.AwaitLayout(ctx, nil), us.AwaitLayout(ctx, nil))
}
