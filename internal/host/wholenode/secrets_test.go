package wholenode

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// A starting node warns about each key file that everybody can read.
func TestPublicKeyFiles(t *testing.T) {
	files := tlstest.NewAuthority(t).Node("n1")
	for mode, want := range map[os.FileMode]int{0o600: 0, 0o644: 2} {
		var log strings.Builder
		s, err := New(Options{
			CertFiles: files, Storage: storage.Options{KeyFile: files.Key}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
			Users: files.CA, // Start ends when it reads this
		})
		if err := errors.Join(err, os.Chmod(files.Key, mode)); err != nil {
			t.Fatal(err)
		}
		if err := s.Start(); err == nil || strings.Count(log.String(), "file="+files.Key) != want {
			t.Errorf("%v: %v; want %d warnings:\n%s", mode, err, want, log.String())
		}
	}
}
