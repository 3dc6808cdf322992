//go:build long || race || simbugs

package library

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// A metric counts requests with a wrong secret.
func TestMetricOfWrongSecrets(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		hash, err := users.Hash("the right secret")
		if err != nil {
			t.Fatal(err)
		}
		if err := users.Edit(cfg.Users, func(f *users.File) error {
			f.Set(&users.User{Name: "ann", Hash: hash})
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		n := testnode.Start(t, "n1", cfg)
		for _, secret := range []string{"the right secret", "the wrong secret"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+"/v1/status", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			r.SetBasicAuth("ann", secret)
			resp, err := checkedHTTP(t).Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
		}
		if got := value(t, n, "dynamo_wrong_secrets_total", ""); got != 1 {
			t.Errorf("%v requests with a wrong secret are counted; want 1", got)
		}
	})
}

// Status and metrics say that a node cannot read its users.
func TestUnusableFileOfUsers(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		if err := os.WriteFile(cfg.Users, []byte("ann - read\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		n := testnode.Start(t, "n1", cfg)
		if err := os.Remove(cfg.Users); err != nil {
			t.Fatal(err)
		}
		eventually.Reaches(t, "the status has the fault", n.Status, func(s dynamo.Status) bool { return strings.Contains(s.UsersFault, cfg.Users) })
		if got := value(t, n, "dynamo_users_file_unusable", ""); got != 1 {
			t.Errorf("the metric is %v; want 1", got)
		}
	})
}
