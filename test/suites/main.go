// Suites selects the tests of some make targets, and repeats tests under CPU load. Run it in the root of the module.
//
//	suites long             print the arguments of go test for the tests that the build tag long changes or adds
//	suites concurrent TAGS  print the packages with tests whose own files can have a data race
//	suites stress [flags]   repeat the new and changed tests, or all quick tests, under CPU load
//
// The selections read the source, and err on the side of running a test. There is no list to keep up to date.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	const root = "."
	switch {
	case len(args) == 1 && args[0] == "long":
		selected, err := selectLong(ctx, root)
		if err != nil {
			return err
		}
		fmt.Println(strings.Join(testArguments(selected), "\n"))
		return nil
	case len(args) == 2 && args[0] == "concurrent":
		paths, err := selectConcurrent(ctx, root, args[1])
		if err != nil {
			return err
		}
		fmt.Println(strings.Join(paths, "\n"))
		return nil
	case len(args) >= 1 && args[0] == "stress":
		return stress(ctx, root, args[1:], os.Stdout)
	}
	return errors.New("the arguments must be long, concurrent TAGS, or stress with its flags")
}
