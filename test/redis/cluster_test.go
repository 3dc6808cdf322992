package redis

import (
	"os/exec"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// program is the one that `make build` has built.
const program = "../../bin/dynamo"

// startCluster starts a cluster of three nodes, which ends with the test, and returns the address of one of them.
func startCluster(t *testing.T) (addr string) {
	t.Helper()
	cluster, err := procs.Start("dynamo dev", exec.CommandContext(t.Context(), program, "dev", "--port", "0"), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cluster.Close()
		if t.Failed() && cluster.Stderr() != "" {
			t.Logf("the cluster logged:\n%s", cluster.Stderr())
		}
	})
	if addr, err = cluster.Await(t.Context(), "n1  http://"); err != nil {
		t.Fatalf("the cluster did not print the address of its first node: %v", err)
	}
	return addr
}
