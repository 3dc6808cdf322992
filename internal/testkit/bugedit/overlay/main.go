// Overlay writes the files with which the Go tool builds the seeded bugs. Run it in the root of the repository:
//
//	go run ./internal/testkit/bugedit/overlay bin/bugs
//	go test -tags simbugs -overlay bin/bugs/overlay.json ./internal/machine/guarded
//
// With the arguments "check LOG", it fails unless the tests have turned on each bug.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/dynamo-kv/dynamo/internal/testkit/bugedit"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 1 {
		_, err := bugedit.WriteOverlay(".", args[0])
		return err
	}
	if len(args) != 2 || args[0] != "check" {
		return errors.New("usage: overlay FOLDER, or overlay check LOG")
	}
	log, err := os.ReadFile(args[1])
	if err != nil {
		return err
	}
	return bugedit.CheckLog(string(log))
}
