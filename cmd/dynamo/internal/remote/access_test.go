package remote

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
)

// TestSecurity checks the errors for the files of a client.
func TestSecurity(t *testing.T) {
	type security struct{ cert, key, ca string }
	folder := t.TempDir()
	one, two := filepath.Join(folder, "one"), filepath.Join(folder, "two")
	for _, name := range []string{"one", "two"} {
		made, err := certs.NewAuthority(time.Now(), time.Hour)
		if err == nil {
			_, _, err = made.Save(folder, name, false)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		files security
		fault string // the expected error; empty for none, "off" for no TLS
	}{
		"nothing":                        {security{}, "off"},
		"all":                            {security{one + ".pem", one + "-key.pem", two + ".pem"}, ""},
		"a certificate alone":            {security{one + ".pem", one + "-key.pem", ""}, "set --tls-ca"},
		"an authority alone":             {security{"", "", one + ".pem"}, ""},
		"no key":                         {security{one + ".pem", "", two + ".pem"}, "set both"},
		"no certificate":                 {security{"", one + "-key.pem", two + ".pem"}, "set both"},
		"the key of another certificate": {security{one + ".pem", two + "-key.pem", two + ".pem"}, "does not match"},
		"no file":                        {security{one + ".pem", one + "-key.pem", folder + "/none"}, "no such file"},
		"no certificate in a file":       {security{one + ".pem", one + "-key.pem", one + "-key.pem"}, "has no certificate in PEM"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := (&Access{cert: c.files.cert, key: c.files.key, ca: c.files.ca}).certificates()
			switch {
			case c.fault == "off":
				if got != nil || err != nil {
					t.Errorf("TLS is on: %v, %v", got, err)
				}
			case c.fault == "":
				if err != nil || got == nil || got.Config().MinVersion != tls.VersionTLS13 {
					t.Errorf("%v, %v", got, err)
				}
			case err == nil || !strings.Contains(err.Error(), c.fault):
				t.Errorf("%v; want an error with %q", err, c.fault)
			}
		})
	}
}
