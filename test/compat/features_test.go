//go:build long

package compat

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
	"github.com/dynamo-kv/dynamo/test/internal/released"
	"github.com/dynamo-kv/dynamo/test/internal/schema"
)

// present builds the current program once and returns its path.
var present = sync.OnceValues(func() (string, error) { return compiled.Build(background, programs) })

func program(t *testing.T) string {
	t.Helper()
	path, err := present()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// TestFeatures checks that the program still has everything that was recorded for the latest release: commands,
// requests with their answers, metrics, and protobuf messages.
func TestFeatures(t *testing.T) {
	long.Only(t)
	t.Parallel()
	then, err := released.ReadFeatures("testdata")
	if err != nil {
		t.Fatal(err)
	}
	now := released.Features(schema.Lists())
	lost := now.Lost(then)
	for tries := 0; len(lost) > 0 && tries < 2; tries++ { // the answers of a very slow cluster may lack something
		var observed released.Features
		if observed, err = released.Observe(t.Context(), program(t), t.TempDir()); observed == nil {
			t.Fatal(err)
		}
		now.Merge(observed)
		lost = now.Lost(then)
	}
	if err != nil {
		t.Error(err)
	}
	for _, what := range lost {
		t.Errorf("missing, although release %s had it and users may rely on it: %s", released.Short(released.LatestCommit()), what)
	}
	for line := range released.IntendedChanges() {
		for file := range now {
			if now.Has(file, line) {
				t.Errorf("IntendedChanges has a line that did not change: %s", line)
			}
		}
	}
}

// TestSettings checks that a configuration of the latest release still has the same meaning, as a file, as flags and as
// environment variables. Defaults that have changed since a release must still be valid values.
func TestSettings(t *testing.T) {
	long.Only(t)
	t.Parallel()
	// The file has users and tls-optional. A member with both needs insecure, because its peers could bypass the users.
	if err := released.CheckSettings(t.Context(), program(t), filepath.Join("testdata", "settings.yaml"), "--insecure"); err != nil {
		t.Error(err)
	}
	if err := released.CheckOldDefaults(t.Context(), program(t)); err != nil {
		t.Error(err)
	}
}

// TestLost checks that Lost finds removed and changed lines, names what has replaced them, and accepts new lines and
// intended changes.
func TestLost(t *testing.T) {
	intended := "dynamo serve --transport string = grpc"
	then := released.Features{"x": {"a = 1", "b", intended}}
	for now, want := range map[string]string{
		"a = 1,a2,b": "",
		"a = 2,b":    "a = 1 (testdata/x.txt); now it is: a = 2",
		"b":          "a = 1 (testdata/x.txt)",
		"a = 1":      "b (testdata/x.txt)",
	} {
		if got := strings.Join(released.Features{"x": strings.Split(now, ",")}.Lost(then), "\n"); got != want {
			t.Errorf("%q has lost %q, want %q", now, got, want)
		}
	}
}
