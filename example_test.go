package dynamo_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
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

// printer is what a lock protects. It refuses a holder whose token is older than one that it has seen, because a holder
// that was paused cannot know that its lock has expired.
type printer struct{ highest uint64 }

func (p *printer) print(token uint64, text string) {
	if token < p.highest {
		fmt.Println("refused:", text)
		return
	}
	p.highest = token
	fmt.Println("printed:", text)
}

// A lock with a TTL, with the version as a fencing token. A client works in the same way.
func ExampleNode_Guarded() {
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

	lock := node.Guarded("lock/printer", dynamo.WithTTL(time.Minute), dynamo.WithTimeout(30*time.Second))
	ann, err := lock.Put(ctx, []byte("ann"), dynamo.IfMissing())
	if err != nil {
		log.Print(err)
		return
	}
	_, err = lock.Put(ctx, []byte("bob"), dynamo.IfMissing())
	fmt.Println("bob must wait:", errors.Is(err, dynamo.ErrConditionFailed))

	var p printer
	p.print(ann, "ann's letter")

	// With the condition, Ann cannot release a lock that has expired and that somebody else holds.
	if _, err := lock.Delete(ctx, dynamo.IfVersion(ann)); err != nil {
		log.Print(err)
		return
	}
	bob, err := lock.Put(ctx, []byte("bob"), dynamo.IfMissing())
	if err != nil {
		log.Print(err)
		return
	}
	p.print(bob, "bob's letter")
	p.print(ann, "a late page of ann")

	// Output:
	// bob must wait: true
	// printed: ann's letter
	// printed: bob's letter
	// refused: a late page of ann
}

// A lock that renews itself until it is released. A client works in the same way.
func ExampleLock() {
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

	key := node.Guarded("lock/printer", dynamo.WithTTL(time.Minute))
	lock, err := key.Lock(ctx)
	if err != nil {
		log.Print(err)
		return
	}
	_, err = key.TryLock(ctx)
	fmt.Println("others must wait:", errors.Is(err, dynamo.ErrLocked))

	var p printer
	for _, page := range []string{"page 1", "page 2"} {
		if lock.Context().Err() != nil { // it ends before the lock can expire
			break
		}
		p.print(lock.Token(), page)
	}
	fmt.Println("error of the release:", lock.Unlock())

	// Output:
	// others must wait: true
	// printed: page 1
	// printed: page 2
	// error of the release: <nil>
}
