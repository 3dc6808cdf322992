// Cached prints the path of the program of a release, which it builds once on a machine: `go run ./test/compat/cached <commit>`.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

func main() {
	if len(os.Args) != 2 || len(os.Args[1]) < len(released.Short(released.FirstCommit)) {
		fmt.Fprintln(os.Stderr, "name the commit of a release, with at least eight digits")
		os.Exit(2)
	}
	program, err := released.Cached(context.Background(), os.Args[1])
	if err == nil {
		_, err = fmt.Println(program)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
