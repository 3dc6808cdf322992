//go:build tier3

package safefile

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestTier3FoldersAreSynced watches the system calls of a process, because only a power cut would show a missing sync.
func TestTier3FoldersAreSynced(t *testing.T) {
	if os.Getenv("TRACED") != "" {
		if err := errors.Join(MakeFolder("a/b", 0o700), os.WriteFile("a/b/new", nil, 0o600), Rename("a/b/new", "a/b/file"),
			os.Symlink("a/b/file", "link"), SyncName("link")); err != nil {
			t.Fatal(err)
		}
		return
	}
	if err := exec.CommandContext(t.Context(), "strace", "true").Run(); err != nil {
		t.Fatalf("tier 3 needs the program strace (on Debian: apt-get install strace): %v", err)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "strace", "-f", "-y", "-e", "trace=fsync,/^rename", program, "-test.run=^TestTier3FoldersAreSynced$")
	cmd.Dir, cmd.Env = t.TempDir(), []string{"TRACED=1", "GORACE=atexit_sleep_ms=0"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	var calls []string
	for _, m := range regexp.MustCompile(`fsync\(\d+<[^>]*/([^>/]+)>|(rename)\w*\(.*"a/b/new"`).FindAllStringSubmatch(string(out), -1) {
		calls = append(calls, m[1]+m[2])
	}
	if want := []string{"a", filepath.Base(cmd.Dir), "rename", "b", "b"}; !slices.Equal(calls, want) {
		t.Errorf("the calls are %v; want %v:\n%s", calls, want, out)
	}
}
