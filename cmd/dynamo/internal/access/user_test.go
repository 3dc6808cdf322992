package access

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A file that the shell has made for a secret is not for other users. One to which the secret is appended stays as it is.
func TestSecretInAFile(t *testing.T) {
	for before, want := range map[string]os.FileMode{"": 0o600, "a log\n": 0o644} {
		folder := t.TempDir()
		out, err := os.Create(filepath.Join(folder, "ann.secret"))
		if err != nil {
			t.Fatal(err)
		}
		root := newUser()
		root.SetOut(out)
		root.SetArgs([]string{"add", "ann", "read", "--users", filepath.Join(folder, "users.txt")})
		_, err = out.WriteString(before)
		if err := errors.Join(err, out.Chmod(0o644), root.Execute(), out.Close()); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(out.Name())
		info, statErr := os.Stat(out.Name())
		if err := errors.Join(err, statErr); err != nil {
			t.Fatal(err)
		}
		if info.Mode() != want || !strings.HasPrefix(string(text), before+"ann:") {
			t.Errorf("the file has the mode %v and %q; want %v", info.Mode(), text, want)
		}
	}
}
