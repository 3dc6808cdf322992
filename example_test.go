package dynamo_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// A cluster of two nodes in one program. Two writers have not seen each other's value, so there are
// two siblings. Another write resolves them.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 2, 2, 2
	config.StorageEngine = "memory" // "pebble" stores data on the disk
	config.LayoutDelay = 0

	var nodes []*dynamo.Node
	for _, id := range []string{"n1", "n2"} {
		node, err := dynamo.NewNode(id, "127.0.0.1:0", config)
		if err != nil {
			log.Fatal(err)
		}
		if err := node.Start(); err != nil {
			log.Fatal(err)
		}
		defer func() { _ = node.Stop() }()
		nodes = append(nodes, node)
	}
	if err := nodes[1].Join([]string{nodes[0].Addr()}); err != nil {
		log.Fatal(err)
	}
	if err := nodes[0].Ready(ctx); err != nil {
		log.Fatal(err)
	}

	_, err := nodes[0].Get(ctx, "cart")
	fmt.Println("not found:", errors.Is(err, dynamo.ErrKeyNotFound))

	// A context says what a write replaces.
	seen, err := nodes[0].Put(ctx, "cart", []byte("milk"), nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := nodes[1].Put(ctx, "cart", []byte("milk, bread"), seen); err != nil {
		log.Fatal(err)
	}

	// This write has not seen the second value, so it becomes a sibling of it.
	if _, err := nodes[0].Put(ctx, "cart", []byte("milk, eggs"), seen); err != nil {
		log.Fatal(err)
	}
	result, err := nodes[1].Get(ctx, "cart")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("siblings:", len(result.Values))

	// The context of the read covers both.
	if _, err := nodes[1].Put(ctx, "cart", []byte("milk, bread, eggs"), result.Context); err != nil {
		log.Fatal(err)
	}
	result, err = nodes[0].Get(ctx, "cart")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("resolved: %s\n", result.Values[0].Data)

	// Output:
	// not found: true
	// siblings: 2
	// resolved: milk, bread, eggs
}

// A node leaves the cluster: the others get its data, and then it can be stopped for good.
func ExampleNode_Leave() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 2, 1, 2
	config.StorageEngine = "memory"
	config.Partitions = 64
	config.LayoutDelay = 0
	config.GossipInterval = 20 * time.Millisecond

	var nodes []*dynamo.Node
	for _, id := range []string{"n1", "n2", "n3"} {
		node, err := dynamo.NewNode(id, "127.0.0.1:0", config)
		if err != nil {
			log.Fatal(err)
		}
		if err := node.Start(); err != nil {
			log.Fatal(err)
		}
		defer func() { _ = node.Stop() }()
		if len(nodes) > 0 {
			if err := node.Join([]string{nodes[0].Addr()}); err != nil {
				log.Fatal(err)
			}
		}
		nodes = append(nodes, node)
	}
	// The first node may not have heard of the last one yet.
	if err := nodes[2].AwaitLayout(ctx, nil); err != nil {
		log.Fatal(err)
	}

	if _, err := nodes[0].Leave(ctx, "n3"); err != nil {
		log.Fatal(err)
	}
	if err := nodes[0].AwaitLayout(ctx, nil); err != nil {
		log.Fatal(err)
	}
	for _, member := range nodes[0].Status().Members {
		fmt.Println(member.ID, member.State)
	}
	if err := nodes[2].Stop(); err != nil {
		log.Fatal(err)
	}

	// Output:
	// n1 active
	// n2 active
	// n3 left
}

// A program notices that another node is dead.
func ExampleNode_Subscribe() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 2, 1, 1
	config.StorageEngine = "memory"
	config.LayoutDelay = 0
	config.GossipInterval = 20 * time.Millisecond

	var nodes []*dynamo.Node
	for _, id := range []string{"n1", "n2"} {
		node, err := dynamo.NewNode(id, "127.0.0.1:0", config)
		if err != nil {
			log.Fatal(err)
		}
		if err := node.Start(); err != nil {
			log.Fatal(err)
		}
		defer func() { _ = node.Stop() }()
		nodes = append(nodes, node)
	}
	if err := nodes[1].Join([]string{nodes[0].Addr()}); err != nil {
		log.Fatal(err)
	}
	if err := nodes[0].Ready(ctx); err != nil {
		log.Fatal(err)
	}

	changes, err := nodes[0].Subscribe(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := nodes[1].Stop(); err != nil {
		log.Fatal(err)
	}
	for change := range changes {
		if change.To == "dead" {
			fmt.Println(change.Member, "is", change.To)
			break
		}
	}

	// Output:
	// n2 is dead
}

// A program prints all keys that begin with a prefix.
func ExampleNode_Keys() {
	ctx := context.Background()
	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 1, 1, 1
	config.StorageEngine = "memory"
	node, err := dynamo.NewNode("n1", "127.0.0.1:0", config)
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Start(); err != nil {
		log.Fatal(err)
	}
	defer func() { _ = node.Stop() }()
	for _, key := range []string{"cart/7", "session/7"} {
		if _, err := node.Put(ctx, key, nil, nil); err != nil {
			log.Print(err)
			return
		}
	}

	for key, err := range node.Keys(ctx, "cart/") {
		if err != nil {
			log.Print(err)
			return
		}
		fmt.Println(key)
	}

	// Output:
	// cart/7
}
