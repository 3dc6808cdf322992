// Overlay writes the files with which the Go tool builds the seeded bugs. Run it in the root of the repository:
//
//	go run ./internal/testkit/bugedit/overlay bin/bugs
//	go test -tags simbugs -overlay bin/bugs/overlay.json ./internal/machine/guarded
package main

import (
	"fmt"
	"os"

	"github.com/dynamo-kv/dynamo/internal/testkit/bugedit"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: overlay FOLDER")
		os.Exit(2)
	}
	if _, err := bugedit.WriteOverlay(".", os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
