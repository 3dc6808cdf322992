package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
)

// startExample starts a cluster of one node. It returns the node's address and a function
// that stops it.
func startExample() (addr string, stop func()) {
	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 1, 1, 1
	config.StorageEngine = "memory"
	config.LayoutDelay = 0
	node, err := dynamo.NewNode("n1", "127.0.0.1:0", config)
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Start(); err != nil {
		log.Fatal(err)
	}
	return node.Addr(), func() { _ = node.Stop() }
}

func Example() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	result, err := c.Get(ctx, "cart")
	fmt.Println("not found:", errors.Is(err, client.ErrKeyNotFound))

	// The context says which versions a write replaces.
	seen, err := c.Put(ctx, "cart", []byte("milk"), result.Context)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := c.Put(ctx, "cart", []byte("milk, bread"), seen); err != nil {
		log.Fatal(err)
	}
	// This context does not cover the latest value, so the new value becomes a sibling.
	if _, err := c.Put(ctx, "cart", []byte("milk, eggs"), seen); err != nil {
		log.Fatal(err)
	}
	if result, err = c.Get(ctx, "cart"); err != nil {
		log.Fatal(err)
	}
	for _, v := range result.Values {
		fmt.Printf("%s\n", v.Data)
	}

	// Output:
	// not found: true
	// milk, bread
	// milk, eggs
}

// The two writers have not seen each other's value, so the update gets both.
func ExampleClient_Update() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, value := range []string{"milk,bread", "eggs,milk"} {
		if _, err := c.Put(ctx, "cart", []byte(value), nil); err != nil {
			log.Fatal(err)
		}
	}

	addTea := func(siblings []client.Version) ([]byte, error) { // none if the key does not exist
		return client.Union(",")(append(siblings, client.Version{Data: []byte("tea")}))
	}
	if _, err := c.Update(ctx, "cart", addTea); err != nil {
		log.Fatal(err)
	}
	result, err := c.Get(ctx, "cart")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d value: %s\n", len(result.Values), result.Values[0].Data)

	// Output:
	// 1 value: bread,eggs,milk,tea
}

func ExampleClient_GetMany() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	items := []client.Item{{Key: "a", Value: []byte("1")}, {Key: "b", Value: []byte("2")}}
	for wrote := range c.PutMany(ctx, slices.Values(items)) {
		if wrote.Err != nil {
			log.Fatal(wrote.Key, ": ", wrote.Err)
		}
	}
	for got := range c.GetMany(ctx, slices.Values([]string{"a", "b", "c"})) {
		if got.Err != nil {
			fmt.Println(got.Key, "failed:", errors.Is(got.Err, client.ErrKeyNotFound))
			continue
		}
		fmt.Printf("%s = %s\n", got.Key, got.Result.Values[0].Data)
	}

	// Output:
	// a = 1
	// b = 2
	// c failed: true
}

// A session expires half an hour after its latest write.
func ExampleWithTTL() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if _, err := c.Put(ctx, "session/7", []byte("token"), nil, client.Overwrite(), client.WithTTL(30*time.Minute)); err != nil {
		log.Fatal(err)
	}
	result, err := c.Get(ctx, "session/7")
	if err != nil {
		log.Fatal(err)
	}
	left := time.Until(result.Values[0].Expires)
	fmt.Printf("%s expires in %v\n", result.Values[0].Data, left.Round(time.Minute))

	// Output:
	// token expires in 30m0s
}

// A list of many keys continues after an error.
func ExampleClient_Keys() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, key := range []string{"session/7", "cart/7"} {
		if _, err := c.Put(ctx, key, nil, nil); err != nil {
			log.Fatal(err)
		}
	}

	var cursor string
	for tries := 1; ; tries++ {
		var failed error
		for key, err := range c.Keys(ctx, "session/", client.WithCursor(&cursor)) {
			if err != nil {
				failed = err
				break
			}
			fmt.Println(key) // can print some keys again after an error
		}
		if failed == nil {
			return
		}
		if tries == 5 {
			log.Fatal(failed)
		}
	}

	// Output:
	// session/7
}

// Many clients can change a counter, a set or a map at the same time.
func ExampleClient_Counter() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	visits, err := c.Counter("visits").Add(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	basket := c.Set("basket/17")
	if err := basket.Add(ctx, "tea", "milk"); err != nil {
		log.Fatal(err)
	}
	if err := basket.Remove(ctx, "milk"); err != nil {
		log.Fatal(err)
	}
	members, err := basket.Members(ctx)
	if err != nil {
		log.Fatal(err)
	}
	user := c.Map("user/17")
	if err := user.Put(ctx, "name", []byte("Ada")); err != nil {
		log.Fatal(err)
	}
	name, err := user.Get(ctx, "name")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(visits, members, string(name))

	// Output:
	// 1 [tea] Ada
}

// A session reads what it has written, whichever node answers.
func ExampleClient_NewSession() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	session := c.NewSession()
	if _, err := session.Put(ctx, "cart", []byte("milk"), nil, client.Overwrite()); err != nil {
		log.Fatal(err)
	}
	result, err := session.Get(ctx, "cart")
	if errors.Is(err, client.ErrStale) { // no node that can be reached has the write
		session.Forget("cart") // an older cart is better than none
		result, err = session.Get(ctx, "cart")
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", result.Values[0].Data)

	// Output:
	// milk
}

// A cookie carries what a browser has seen from one web server to the next.
func ExampleWithSeen() {
	addr, stop := startExample()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{addr}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	written, err := c.Put(ctx, "cart/7", []byte("milk"), nil, client.Overwrite())
	if err != nil {
		log.Fatal(err)
	}
	cookie := written.Token()

	// The other server has a client of its own.
	seen, err := client.ParseContext(cookie)
	if err != nil {
		log.Fatal(err)
	}
	result, err := c.Get(ctx, "cart/7", client.WithSeen(seen))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", result.Values[0].Data)

	// Output:
	// milk
}
