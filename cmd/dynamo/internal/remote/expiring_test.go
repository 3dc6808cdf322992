package remote

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

func TestWarnOfExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(f certs.Files, want string) {
			t.Helper()
			var stderr strings.Builder
			cmd := &cobra.Command{}
			cmd.SetErr(&stderr)
			new(Access).Register(cmd)
			if err := cmd.ParseFlags([]string{"--tls-cert", f.Cert, "--tls-key", f.Key, "--tls-ca", f.CA}); err != nil {
				t.Fatal(err)
			}
			WarnOfExpiry(cmd)
			if got := stderr.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("the warning is %q; want %q", got, want)
			}
		}
		a := tlstest.NewAuthority(t)
		old := a.OldClient("old")
		check(certs.Files{}, "")
		check(a.Client("short-lived"), "")
		check(old, "old.pem: the certificate or its authority expires at 2000-01-01T01:00:00Z")
		time.Sleep(2 * time.Hour)
		check(old, "expired at 2000-01-01T01:00:00Z")
	})
}
