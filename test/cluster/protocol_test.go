//go:build long

package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo"
)

// example is a command in a document, with its output.
type example struct {
	line         int
	command, out string
}

// examples returns the commands in the console blocks of a document.
func examples(t *testing.T, path string) (all []example) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	inside := false
	for i, line := range strings.Split(string(content), "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			inside = line == "```console"
		case !inside:
		case strings.HasPrefix(line, "$ "):
			all = append(all, example{line: i + 1, command: line[2:]})
		case len(all) == 0:
			t.Fatalf("%s:%d: output without a command", path, i+1)
		default:
			all[len(all)-1].out += line + "\n"
		}
	}
	return all
}

// maskVolatile masks the parts of an output that differ between runs.
func maskVolatile(out string) string {
	for _, volatile := range []struct{ is, becomes string }{
		{`"(start|instance|digest|cluster)":"[0-9a-f]{16}"`, `"$1":"…"`},
		{`cluster \\"[0-9a-f]{16}\\"`, `cluster …`},
		{`"tree_root":"[0-9a-f]{32}"`, `"tree_root":"…"`},
		{`(n[0-9])~[0-9a-f]{16}\.[0-9]+`, `$1~…`},
		{`"timestamp":"[^"]*[1-9][^"]*\.[0-9]+Z"`, `"timestamp":"…"`},
		{`"write_id":"[0-9a-f]{32}"`, `"write_id":"…"`},
		{`"(heartbeat|changed|incarnation|number)":[0-9]+`, `"$1":0`},
		{`"tokens":\[[0-9,]*\]`, `"tokens":[…]`},
		{`127\.[0-9.]+:[0-9]+`, `127.0.0.1:…`},
	} {
		out = regexp.MustCompile(volatile.is).ReplaceAllString(out, volatile.becomes)
	}
	return out
}

// TestDocumentedProtocol runs the examples in contributing/protocol.md in order against a live cluster,
// and compares the output with the document.
func TestDocumentedProtocol(t *testing.T) {
	t.Parallel()
	path := filepath.Join("..", "..", "contributing", "protocol.md")
	nodes := embedded(t, 3, func(cfg *dynamo.Config) { cfg.AntiEntropyInterval = 0 })
	untilRarely(t, "all members to be active in a stable layout", func() error {
		out, err := shell(t, `curl -s -d '{"from_node":"me"}' $NODE/rpc/gossip`, nil, "NODE=http://"+nodes[0].Addr()).Output()
		if err != nil {
			return err
		}
		return unless(strings.Count(string(out), `"state":"active"`) == 3 && strings.Count(string(out), `"phase":"stable"`) == 3, "gossip returns %s", out)
	})
	all := examples(t, path)
	if len(all) < 9 {
		t.Fatalf("%s has %d examples", path, len(all))
	}
	for _, e := range all {
		if strings.HasPrefix(e.command, "NODE=") {
			continue // the test sets other addresses
		}
		var out []byte
		until(t, e.command, func() (err error) {
			out, err = shell(t, e.command, nil, "NODE=http://"+nodes[0].Addr()).CombinedOutput()
			if err != nil {
				t.Fatalf("%s:%d: %s: %v\n%s", path, e.line, e.command, err, out)
			}
			return unless(!strings.Contains(string(out), "within 10s"), "%s", out) // on a slow machine
		})
		if diff := cmp.Diff(maskVolatile(e.out), maskVolatile(string(out))); diff != "" {
			t.Errorf("%s:%d: %s prints (-documented +now)\n%s\n%s", path, e.line, e.command, diff, out)
		}
	}
}
