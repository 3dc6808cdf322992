package main

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/dynamo-kv/dynamo/examples/internal/demo"
)

func main() {
	addr := flag.String("addr", "", "host:port of a node of a running cluster; if empty, the program embeds a node")
	flag.Parse()
	if err := demo.Run(*addr, run); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, db demo.DB) error {
	limiter := Limiter{DB: db, Limit: 3, Window: time.Minute}
	suffix, start := rand.Text(), time.Now() // new users in each run
	requests := func(now time.Time, users ...string) error {
		for _, user := range users {
			allowed, err := limiter.Allow(ctx, user+suffix, now)
			switch {
			case err != nil:
				return err
			case allowed:
				fmt.Println(user + ": allowed")
			default:
				fmt.Println(user + ": refused")
			}
		}
		return nil
	}
	if err := requests(start, "ada", "ada", "ada", "ada", "bob"); err != nil {
		return err
	}
	fmt.Println("a minute later")
	return requests(start.Add(time.Minute), "ada")
}
