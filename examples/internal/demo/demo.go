package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/store"
)

// DB is an embedded node or a client.
type DB interface {
	store.Store
	Expiry(key string, options ...store.Option) *store.Expiry
}

// Run calls an example with a client of the node at addr, or with an embedded node if addr is empty.
func Run(addr string, example func(context.Context, DB) error) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	if addr != "" {
		c, err := client.New(ctx, []string{addr}, nil)
		if err != nil {
			return err
		}
		defer c.Close()
		return example(ctx, c)
	}
	nodes, stop, err := Cluster(ctx, 1)
	if err != nil {
		return err
	}
	return errors.Join(example(ctx, nodes[0]), stop())
}

// Cluster starts nodes that keep their data in memory, and waits until each has a copy of all keys.
//
//nolint:contextcheck // Start and Stop have their own time limits
func Cluster(ctx context.Context, size int) (nodes []*dynamo.Node, stop func() error, err error) {
	stop = func() (err error) {
		for _, node := range nodes {
			err = errors.Join(err, node.Stop())
		}
		return err
	}
	cfg := dynamo.DefaultConfig()
	cfg.N, cfg.R, cfg.W = size, size/2+1, size/2+1
	cfg.StorageEngine, cfg.Partitions, cfg.RequestTimeout = "memory", 16, time.Minute
	cfg.GossipInterval, cfg.LayoutDelay, cfg.StopDelay = 100*time.Millisecond, 0, 0
	for i := 0; i < size && err == nil; i++ {
		var node *dynamo.Node
		if node, err = dynamo.NewNode(fmt.Sprint("n", i+1), "127.0.0.1:0", cfg); err == nil {
			err = node.Start()
			nodes, cfg.Seeds = append(nodes, node), append(cfg.Seeds, node.Addr())
		}
	}
	for i := len(nodes) - 1; i >= 0 && err == nil; i-- {
		err = errors.Join(nodes[i].Ready(ctx), nodes[i].AwaitLayout(ctx, nil))
	}
	if err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return nodes, stop, nil
}
