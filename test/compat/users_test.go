//go:build long

package compat

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// TestUsers starts a node with the file of users of each release. Each user must have the same rights. The first release
// had no users.
func TestUsers(t *testing.T) {
	long.Only(t)
	t.Parallel()
	for _, release := range releases(t) {
		then, err := os.ReadFile(dataOf(release, "users", released.AccessFile))
		if errors.Is(err, fs.ErrNotExist) && release == released.Short(released.FirstCommit) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		now, err := released.Access(t.Context(), program(t), dataOf(release, "users"), t.TempDir())
		if err != nil {
			t.Fatalf("release %s, users: %v", release, err)
		}
		for line := range strings.Lines(string(then)) {
			if line = strings.TrimSpace(line); !slices.Contains(now, line) {
				t.Errorf("release %s, users: this is no longer so: %s", release, line)
			}
		}
	}
}
