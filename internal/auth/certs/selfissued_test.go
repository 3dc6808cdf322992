package certs_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
)

// A node that runs for years always has a valid certificate, and never warns about it.
func TestSelfIssuedCertificateIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authorities, err := secret.List{secret.New()}.Authorities()
		if err != nil {
			t.Fatal(err)
		}
		issuer, err := certs.NewIssuer("n1", []string{"db.example", "", "0.0.0.0", "not a host"}, authorities)
		if err != nil {
			t.Fatal(err)
		}
		store := issuer.Store()
		for week := range 100 {
			time.Sleep(7 * 24 * time.Hour)
			if err := issuer.Renew(); err != nil {
				t.Fatal(err)
			}
			if status := store.Status(); status.Invalid != "" || store.ExpiresSoon(time.Now()) {
				t.Fatalf("week %d: the status is %+v", week, status)
			}
		}
		if err := store.CheckHost("db.example:7171"); err != nil {
			t.Error(err)
		}
	})
}
