// Package debian runs the programs of Debian packages that test/deploy/balancers/unpack has unpacked.
package debian

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Command returns the command for a program in a folder of unpacked packages. The program finds their libraries, and inherits no
// environment variables.
func Command(ctx context.Context, folder, program string, args ...string) *exec.Cmd {
	libraries, _ := filepath.Glob(filepath.Join(folder, "usr/lib/*-linux-*")) // the pattern is valid

	// Some packages have their private libraries in a folder with the name of the program.
	libraries = append(libraries, filepath.Join(folder, "usr/lib", filepath.Base(program)))
	cmd := exec.CommandContext(ctx, filepath.Join(folder, program), args...)
	cmd.Env = []string{"LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}
	return cmd
}

// Configure copies a configuration file, replaces each old text by its new one, and returns the path of the copy.
func Configure(t *testing.T, file string, oldNew ...string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(oldNew); i += 2 {
		if !strings.Contains(string(text), oldNew[i]) {
			t.Fatalf("%s does not have %q", file, oldNew[i])
		}
	}
	path := filepath.Join(t.TempDir(), filepath.Base(file))
	if err := os.WriteFile(path, []byte(strings.NewReplacer(oldNew...).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
