package demotest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/examples/internal/demo"
	"github.com/dynamo-kv/dynamo/internal/testkit/ownkeys"
)

// Cluster starts three nodes that run until the end of the test.
func Cluster(t *testing.T) []*dynamo.Node {
	t.Helper()
	nodes, stop, err := demo.Cluster(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return nodes
}

// Client returns a client that knows a node, and is open until the end of the test.
func Client(t *testing.T, node *dynamo.Node) *client.Client {
	t.Helper()
	c, err := client.New(t.Context(), []string{node.Addr()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// CheckOwnKeys checks that an example changes only keys that it has created. run gets the address of a node.
func CheckOwnKeys(t *testing.T, run func(addr string) error) {
	t.Helper()
	addr := Cluster(t)[0].Addr()
	ownkeys.Check(t, addr, func() {
		if err := run(addr); err != nil {
			t.Fatal(err)
		}
	})
}

// Script calls a function of a shell script, and returns its output and its exit code. Codes above 1 are errors.
type Script func(ctx context.Context, function string, args ...string) (out string, code int, err error)

// Shell returns the functions of a script that sends requests to a node. env has further variables, as NAME=VALUE.
func Shell(t *testing.T, path string, node *dynamo.Node, env ...string) Script {
	t.Helper()
	for _, program := range []string{"sh", "curl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%s needs %s: %v", path, program, err)
		}
	}
	return func(ctx context.Context, function string, args ...string) (string, int, error) {
		var stderr strings.Builder
		sh := exec.CommandContext(ctx, "sh", append([]string{"-c", `. "./$0" && "$@"`, path, function}, args...)...)
		sh.Env = append([]string{"PATH=" + os.Getenv("PATH"), "DYNAMO_URL=http://" + node.Addr()}, env...)
		sh.Stderr = &stderr
		out, err := sh.Output()
		code := sh.ProcessState.ExitCode()
		if code < 0 || code > 1 {
			return "", code, fmt.Errorf("%s: %w: %s", function, err, &stderr)
		}
		return strings.TrimSpace(string(out)), code, nil
	}
}
