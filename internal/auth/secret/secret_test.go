package secret_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/auth/secret"
)

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dynamo.secret")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Nodes of different releases share a cluster, and clients store the password and the certificate.
func TestDerivationNeverChanges(t *testing.T) {
	s := secret.Secret(sha256.Sum256([]byte("an example")))
	if got, want := s.Password(), "adb977a277bd2da12ce6a14e5daf5ead"; got != want {
		t.Errorf("the password is %s; want %s", got, want)
	}
	a, err := s.Authority()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprintf("%s %x", a.ID(), sha256.Sum256(a.PEM())), "098fcf1a fc0d9bf1204852af61a4ac791b562f06497555e7ad2d0ffe5e1287c3b4017f37"; got != want {
		t.Errorf("the ID and the hash of the certificate are %s; want %s", got, want)
	}
}

func TestFormats(t *testing.T) {
	a, b := secret.New(), secret.New()
	for name, test := range map[string]struct {
		text string
		want secret.List
	}{
		"one line":              {a.Line(), secret.List{a}},
		"base64":                {base64.StdEncoding.EncodeToString(a[:]), secret.List{a}},
		"upper case":            {strings.ToUpper(a.Line()), secret.List{a}},
		"from an editor":        {"\ufeff# new\r\n " + strings.TrimSpace(b.Line()) + " \r\n\r\n" + a.Line(), secret.List{b, a}},
		"the same secret twice": {b.Line() + a.Line() + b.Line(), secret.List{b, a}},
	} {
		if got, err := secret.Read(write(t, test.text)); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: %d secrets, %v", name, len(got), err)
		}
	}
}

func TestWeakOrDamagedFilesAreRefused(t *testing.T) {
	good, many := secret.New().Line(), ""
	var counting secret.Secret
	for i := range counting {
		counting[i] = byte(i)
		many += secret.New().Line()
	}
	for name, test := range map[string]struct{ text, want string }{
		"empty":             {"# later\n", "no secret"},
		"a password":        {"correct horse battery staple", "32 random bytes"},
		"16 bytes":          {good[:32], "has 16 bytes"},
		"truncated":         {good + good[:41], "line 2"},
		"without line ends": {strings.TrimSpace(good) + good, "has 64 bytes"},
		"zeros":             {strings.Repeat("0", 64), "not random"},
		"a repeated word":   {hex.EncodeToString([]byte(strings.Repeat("changeme", 4))), "not random"},
		"a sequence":        {counting.Line(), "not random"},
		"a weak second one": {good + strings.Repeat("ab", 32), "line 2"},
		"too many":          {many, "at most 8"},
		"too large":         {good + strings.Repeat("\n", 1<<16), "more than"},
	} {
		_, err := secret.Read(write(t, test.text))
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), good[:12]) {
			t.Errorf("%s: %v; want an error with %q, and without the secret", name, err, test.want)
		}
	}
}

func TestFileThatAllCanChangeIsRefused(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files have no modes")
	}
	path := write(t, secret.New().Line())
	for mode, refused := range map[os.FileMode]bool{0o666: true, 0o602: true, 0o660: false, 0o644: false} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		if _, err := secret.Read(path); (err != nil) != refused {
			t.Errorf("mode %o: %v", mode, err)
		}
	}
}
