//go:build long

package main

import (
	"errors"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/examples/internal/demotest"
)

func Example_embedded() {
	if err := run(""); err != nil {
		fmt.Println(err)
	}
	// Output:
	// as a value: map[milk:1 tea:2]
	//   the phone adds bread, and the laptop removes milk
	//   2 siblings merge to map[bread:1 milk:1 tea:2]
	//   the next save leaves 1 value
	// as a set: [milk tea]
	//   the phone adds bread, and the laptop removes milk
	//   the set has [bread tea]
}

func Example_client() {
	node, err := startNode()
	if err == nil {
		err = errors.Join(run(node.Addr()), node.Stop())
	}
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// as a value: map[milk:1 tea:2]
	//   the phone adds bread, and the laptop removes milk
	//   2 siblings merge to map[bread:1 milk:1 tea:2]
	//   the next save leaves 1 value
	// as a set: [milk tea]
	//   the phone adds bread, and the laptop removes milk
	//   the set has [bread tea]
}

func TestOnlyOwnKeysChange(t *testing.T) { demotest.CheckOwnKeys(t, run) }
