// Shop uses a session, a value that expires, a counter, a set, a map and a list of keys. Its argument is the address of a
// node.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/dynamo-kv/dynamo/client"
)

func main() {
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()

	config := client.DefaultConfig()
	config.Timeout = time.Minute
	c, err := client.New(ctx, []string{addr}, config)
	if err != nil {
		return err
	}
	defer c.Close()

	session := c.NewSession()
	if _, err := session.Put(ctx, "shop/login", []byte("ann"), nil, client.WithTTL(time.Hour)); err != nil {
		return err
	}
	login, err := session.Get(ctx, "shop/login")
	if err != nil {
		return err
	}
	if _, err := c.Counter("shop/visits").Add(ctx, 1); err != nil {
		return err
	}
	visits, err := c.Counter("shop/visits").Add(ctx, 1)
	if err != nil {
		return err
	}
	if err := c.Set("shop/basket").Add(ctx, "tea"); err != nil {
		return err
	}
	basket, err := c.Set("shop/basket").Members(ctx)
	if err != nil {
		return err
	}
	if err := c.Map("shop/user").Put(ctx, "name", []byte("Ann")); err != nil {
		return err
	}
	name, err := c.Map("shop/user").Get(ctx, "name")
	if err != nil {
		return err
	}
	keys := 0
	for _, err := range c.Keys(ctx, "shop/") {
		if err != nil {
			return err
		}
		keys++
	}
	ends := !login.Values[0].Expires.IsZero()
	fmt.Printf("%s, which ends: %v; %d visits; %v; %s; %d keys\n", login.Values[0].Data, ends, visits, basket, name, keys)
	return nil
}
