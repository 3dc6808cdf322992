package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// timeout limits the start of the cluster and the command together. They need about two seconds.
const timeout = 2 * time.Minute

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: withcluster PATH-OF-DYNAMO COMMAND [ARGUMENT...]")
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(dynamo string, args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	if os.Getenv("DYNAMO_ADDR") == "" {
		cluster, err := procs.Start("dynamo dev", exec.CommandContext(ctx, dynamo, "dev", "--port", "0"), nil)
		if err != nil {
			return err
		}
		defer cluster.Close()
		addr, err := cluster.Await(ctx, "n1  http://")
		if err != nil {
			return fmt.Errorf("wait for the cluster: %w", err)
		}
		command.Env = append(os.Environ(), "DYNAMO_ADDR="+addr)
	}
	if err := command.Run(); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}
