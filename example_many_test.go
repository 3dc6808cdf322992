package dynamo_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"

	"github.com/dynamo-kv/dynamo"
)

// startAlone starts a cluster of one node, with its data in memory.
func startAlone() (node *dynamo.Node, stop func()) {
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
	return node, func() { _ = node.Stop() }
}

// Two writes that have not seen each other leave siblings. An update merges them and adds an item.
func ExampleNode_Update() {
	ctx := context.Background()
	node, stop := startAlone()
	defer stop()
	for _, item := range []string{"milk", "bread"} {
		if _, err := node.Put(ctx, "cart", []byte(item), nil); err != nil {
			log.Print(err)
			return
		}
	}

	_, err := node.Update(ctx, "cart", func(siblings []dynamo.Version) ([]byte, error) {
		return dynamo.Union(",")(append(siblings, dynamo.Version{Data: []byte("tea")}))
	})
	if err != nil {
		log.Print(err)
		return
	}
	result, err := node.Get(ctx, "cart")
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Printf("%d value: %s\n", len(result.Values), result.Values[0].Data)

	// Output: 1 value: bread,milk,tea
}

// A session reads its own write, even with quorums that do not overlap.
func ExampleNode_NewSession() {
	ctx := context.Background()
	node, stop := startAlone()
	defer stop()

	session := node.NewSession()
	if _, err := session.Put(ctx, "cart", []byte("milk"), nil, dynamo.Overwrite(), dynamo.WithW(1)); err != nil {
		log.Print(err)
		return
	}
	result, err := session.Get(ctx, "cart", dynamo.WithR(1))
	if err != nil { // ErrStale if no node that can be reached has the write
		log.Print(err)
		return
	}
	fmt.Printf("%s\n", result.Values[0].Data)

	// Output: milk
}

// A program writes three keys, deletes one of them, and reads all. Each key has its own outcome.
func ExampleNode_GetMany() {
	ctx := context.Background()
	node, stop := startAlone()
	defer stop()

	items := []dynamo.Item{{Key: "a", Value: []byte("1")}, {Key: "b", Value: []byte("2")}, {Key: "c", Value: []byte("3")}}
	for wrote := range node.PutMany(ctx, slices.Values(items), dynamo.Overwrite()) {
		if wrote.Err != nil {
			log.Print(wrote.Key, ": ", wrote.Err)
		}
	}
	for wrote := range node.DeleteMany(ctx, slices.Values([]dynamo.Item{{Key: "b"}}), dynamo.Overwrite()) {
		if wrote.Err != nil {
			log.Print(wrote.Key, ": ", wrote.Err)
		}
	}
	for got := range node.GetMany(ctx, slices.Values([]string{"a", "b", "c"})) {
		switch {
		case errors.Is(got.Err, dynamo.ErrKeyNotFound):
			fmt.Println(got.Key, "does not exist")
		case got.Err != nil:
			log.Print(got.Key, ": ", got.Err)
		default:
			fmt.Printf("%s is %s\n", got.Key, got.Result.Values[0].Data)
		}
	}

	// Output:
	// a is 1
	// b does not exist
	// c is 3
}
