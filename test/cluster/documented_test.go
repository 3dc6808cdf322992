//go:build long

package cluster

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo"
)

// contexts matches contexts and the versions of guarded keys, in commands and in their output.
func contexts() *regexp.Regexp {
	return regexp.MustCompile(`(Dynamo-Context: |"context":"|Etag: "|"version":"|exists with version )([^"';\s]+)`)
}

// maskHTTP masks the parts of HTTP output that differ between runs, and removes headers that the
// documents leave out.
func maskHTTP(out string) string {
	out = strings.ReplaceAll(out, "\r\n", "\n")
	for _, volatile := range []struct{ is, becomes string }{
		{`(Cache-Control|Date|Dynamo-Request-Id): .*\n`, ``},
		{`(Dynamo-Timestamp|Dynamo-Expires|Content-Length): .*`, `$1: …`},
		{`"request_id":"[0-9a-f]{16}"`, `"request_id":"…"`},
		{`("until":"|until )20[-0-9T:]+Z`, `$1…`},
		{contexts().String(), `$1…`},
	} {
		out = regexp.MustCompile(volatile.is).ReplaceAllString(out, volatile.becomes)
	}
	return strings.TrimSpace(maskVolatile(out))
}

// TestDocumentedHTTP runs the examples for the client API in order against a live cluster, and
// compares the output with the documents. It replaces the contexts in later commands by those
// that the cluster has returned. It does so with the curl of the system, if there is one, and with the
// small one of these tests.
func TestDocumentedHTTP(t *testing.T) {
	t.Parallel()
	own, err := ownFolder()
	if err != nil {
		t.Fatal(err)
	}
	for name, first := range map[string][]string{"system": nil, "own": {own}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := embedded(t, 3, func(cfg *dynamo.Config) { cfg.Partitions = dynamo.DefaultConfig().Partitions })
			for _, doc := range []string{"README.md", "docs/http-api.md", "docs/types.md", "docs/guide/keys.md"} {
				testDocumentedHTTP(t, doc, first, nodes)
			}
		})
	}
}

func testDocumentedHTTP(t *testing.T, doc string, first []string, nodes []*dynamo.Node) {
	t.Helper()
	all := examples(t, filepath.Join("..", "..", filepath.FromSlash(doc)))
	if len(all) < 4 {
		t.Fatalf("%d examples", len(all))
	}
	here := []string{"127.0.0.1:7171", nodes[0].Addr(), "127.0.0.1:7172", nodes[1].Addr(), "127.0.0.1:7173", nodes[2].Addr()}
	for _, e := range all {
		command, out := strings.NewReplacer(here...).Replace(e.command), []byte(nil)
		run := func() (err error) {
			if out, err = shell(t, command, first).Output(); err != nil {
				return err
			}
			diff := cmp.Diff(maskHTTP(e.out), maskHTTP(string(out)))
			return unless(diff == "", "it prints (-documented +now)\n%s\n%s", diff, out)
		}
		what := fmt.Sprintf("%s:%d: %s", doc, e.line, command)
		if changes := strings.Contains(command, " -X ") || strings.Contains(command, " -d ") || strings.Contains(command, " --data"); !changes {
			until(t, what, run) // on a busy machine, a page of keys can end early
		} else if err := run(); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		now := contexts().FindAllStringSubmatch(string(out), -1)
		for i, there := range contexts().FindAllStringSubmatch(e.out, -1) {
			here = append(here, there[2], now[i][2])
		}
	}
}
