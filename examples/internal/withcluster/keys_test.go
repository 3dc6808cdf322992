//go:build long && curl

package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/examples/internal/demotest"
)

// The examples of make example may run on the user's cluster.
func TestOnlyOwnKeysChange(t *testing.T) {
	programs, err := filepath.Glob("../../*/*/main.[pj][ys]")
	if err != nil || len(programs) == 0 {
		t.Fatalf("no examples are found: %v", err)
	}
	for _, program := range programs {
		name, _ := filepath.Rel("../..", filepath.Dir(program)) // it begins with that folder
		t.Run(name, func(t *testing.T) {
			demotest.CheckOwnKeys(t, func(addr string) error {
				out, err := exec.CommandContext(t.Context(), "make", "-C", "../../..", "example", "NAME="+name, "DYNAMO_ADDR="+addr).CombinedOutput()
				if err != nil {
					return fmt.Errorf("%w: %s", err, out)
				}
				return nil
			})
		})
	}
}
