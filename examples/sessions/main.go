package main

import (
	"context"
	"errors"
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
	sessions := Sessions{DB: db, Idle: 30 * time.Minute}
	id, err := sessions.Create(ctx, "ada")
	// show prints the session, unless the step before it has failed.
	show := func(when string, failed error) error {
		if failed != nil {
			return failed
		}
		switch fields, err := sessions.Load(ctx, id); {
		case errors.Is(err, ErrNoSession):
			fmt.Printf("%s: %v\n", when, err)
		case err != nil:
			return err
		default:
			fmt.Printf("%s: %s\n", when, fields)
		}
		return nil
	}
	return errors.Join(
		show("after the login", err),
		show("after a change", sessions.Set(ctx, id, "theme", "dark")),
		show("after the logout", sessions.Destroy(ctx, id)),
		show("after a late change", sessions.Set(ctx, id, "theme", "light")),
	)
}
