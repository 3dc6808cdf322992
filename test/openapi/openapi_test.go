//go:build openapi

package openapi

import (
	"context"
	"flag"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/server/openapi"
	"github.com/dynamo-kv/dynamo/internal/testkit/ownkeys"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

var seed = flag.String("openapi.seed", "1", "the seed of schemathesis")

// toolTimeout limits one run of a tool. The longest one takes less than two minutes.
const toolTimeout = 8 * time.Minute

// Nodes answer generated requests, valid or not, as the description says. Changes of the cluster are real, so they
// have a cluster of their own.
func TestSchemathesis(t *testing.T) {
	t.Parallel()
	for name, filter := range map[string]string{"keys": "--exclude-tag", "changes": "--include-tag"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t)
			fill(t, c[0])
			t.Log(tool(t, t.TempDir(), []string{"SCHEMATHESIS_HOOKS=" + abs(t, "hooks.py")}, "schemathesis", "--config-file", abs(t, "schemathesis.toml"), "--no-color",
				"run", "http://"+c[0].Addr+openapi.Path, "--seed", *seed, filter, "cluster"))
			for _, n := range c {
				if _, err := n.Status(t.Context()); err != nil {
					t.Errorf("%s does not answer any more: %v\n%s", n.ID, err, n.Process().Stderr())
				}
			}
		})
	}
}

// The description is valid by the schema of OpenAPI 3.1.
func TestValid(t *testing.T) {
	t.Parallel()
	const validate = "import sys, schemathesis; schemathesis.openapi.from_path(sys.argv[1]).validate()"
	tool(t, t.TempDir(), nil, "python3", "-c", validate, abs(t, "../../internal/server/openapi/openapi.json"))
}

// fill stores keys of all kinds, which schemathesis.toml names for reads.
func fill(t *testing.T, n *procs.Node) {
	t.Helper()
	for _, r := range []struct{ method, path, body string }{
		{"PUT", "kv/stored-value?ttl=1h", "text"},
		{"PUT", "kv/stored-siblings?ttl=1h", "text"},
		{"PUT", "kv/stored-siblings", "\xff"},
		{"POST", "counters/stored-counter", ""},
		{"POST", "sets/stored-set", `{"add":["a"],"add_base64":["/w=="]}`},
		{"POST", "maps/stored-map", `{"put":{"a":"b"},"put_base64":{"/w==":"/w=="}}`},
		{"PUT", "guarded/stored-value?ttl=1h&timeout=1m", "text"},
	} {
		a, err := testclient.At(n.Addr).Do(t.Context(), r.method, "/v1/"+r.path, []byte(r.body), nil)
		if err != nil || a.Status >= http.StatusMultipleChoices {
			t.Fatalf("%s %s: %v, status %d: %s", r.method, r.path, err, a.Status, a.Body)
		}
	}
}

// The example runs with a client that is generated without warnings.
func TestGeneratedClient(t *testing.T) {
	t.Parallel()
	addr := startCluster(t)[0].Addr
	url, dir := "http://"+addr, t.TempDir()
	example := abs(t, "../../examples/openapi/main.py")
	tool(t, dir, nil, "openapi-python-client", "generate", "--url", url+openapi.Path, "--meta", "none", "--fail-on-warning",
		"--config", abs(t, "../../examples/openapi/generator.yaml"))
	want, err := os.ReadFile("../../examples/testdata/openapi.txt")
	if err != nil {
		t.Fatal(err)
	}
	ownkeys.Check(t, addr, func() {
		if diff := cmp.Diff(string(want), tool(t, dir, []string{"DYNAMO_URL=" + url}, "python3", example)); diff != "" {
			t.Errorf("the example prints (-want +got):\n%s", diff)
		}
	})
}

// startCluster starts three nodes on loopback.
func startCluster(t *testing.T) procs.Cluster {
	t.Helper()
	c := procs.NewCluster(abs(t, "../../bin/dynamo"), t.TempDir(), 3, "--engine", "memory", "--partitions", "16")
	if err := c.Start(t.Context(), procs.AnyPort); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// tool runs Python or an installed tool in a folder, whose modules it can import, and returns the output.
func tool(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), toolTimeout)
	defer cancel()
	const and = string(os.PathListSeparator)
	tools := abs(t, ".tools")
	if name != "python3" {
		name = filepath.Join(tools, "bin", name)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "PYTHONPATH="+tools+and+dir, "PATH="+filepath.Join(tools, "bin")+and+os.Getenv("PATH"), "no_proxy=*", "NO_PROXY=*")
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func abs(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}
