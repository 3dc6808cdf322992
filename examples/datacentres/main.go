package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/examples/internal/twodatacentres"
)

const key = "likes"

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return twodatacentres.Run(ctx, func(c *twodatacentres.Cluster) error { return count(ctx, c) })
}

// count adds to one counter in both datacentres, before and during a cut.
func count(ctx context.Context, c *twodatacentres.Cluster) error {
	eu, us := c.EU, c.US
	if err := add(ctx, eu, 10); err != nil {
		return err
	}
	if err := await(ctx, 10, us); err != nil {
		return err
	}

	c.Cut()
	fmt.Println("the link is cut")
	if err := add(ctx, eu, 3); err != nil {
		return err
	}
	if err := add(ctx, us, 5); err != nil {
		return err
	}

	c.Restore()
	fmt.Println("the link is back")
	return await(ctx, 18, eu, us)
}

// add adds n to the counter. It does not wait for the other datacentre.
func add(ctx context.Context, node *dynamo.Node, n int64) error {
	total, err := node.Counter(key).Add(ctx, n)
	if err != nil {
		return err // if its outcome is dynamo.Unknown, n may have been added: a retry can count twice
	}
	fmt.Printf("%s adds %d and has %d\n", node.ID(), n, total)
	return nil
}

// await waits until the counter has a value at each node. Writes cross the link in the background.
func await(ctx context.Context, want int64, nodes ...*dynamo.Node) error {
	for _, node := range nodes {
		err := poll(ctx, func() error {
			got, err := node.Counter(key).Value(ctx)
			if err == nil && got != want {
				return fmt.Errorf("%s has %d, not %d", node.ID(), got, want)
			}
			return err
		})
		if err != nil {
			return err
		}
		fmt.Printf("%s has %d\n", node.ID(), want)
	}
	return nil
}

// poll calls try until it succeeds. If ctx ends first, it returns the last error.
func poll(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		}
	}
}
