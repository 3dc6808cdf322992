package wholenode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// A running node logs once that its certificate has ended, and once that it is renewed.
func TestExpiryOfCertificateIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		a := tlstest.NewAuthority(t)
		s, err := New(Options{CertFiles: a.Node("n1"), Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() { s.watchValidity(ctx) })
		time.Sleep(time.Hour + 3*validityInterval)
		if s.TLS().Invalid == "" {
			t.Error("the status does not say that the certificate has ended")
		}
		renewed := tlstest.NewAuthority(t)
		renewed.Folder = a.Folder
		renewed.Node("n1")
		time.Sleep(3 * validityInterval)
		cancel()
		watching.Wait()
		for _, want := range []string{"this node's certificate is not valid", "is valid again"} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("the log does not say %q once:\n%s", want, log.String())
			}
		}
	})
}

func TestExpiryIsLoggedDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		var log strings.Builder
		s, err := New(Options{CertFiles: tlstest.NewAuthority(t).OldClient("n1"), Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		var clients certs.Clients
		leaf := &x509.Certificate{DNSNames: []string{"billing"}, NotAfter: time.Now().Add(16 * day)}
		clients.Add(&tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf}}}, &net.TCPAddr{Port: 7})
		ctx, cancel := context.WithTimeout(t.Context(), 3*day+time.Hour)
		defer cancel()
		s.watchExpiry(ctx, &clients)
		for text, want := range map[string]int{"this node's certificate or its authority expires soon": 1, "name=billing": 2, "from=:7": 2} {
			if strings.Count(log.String(), text) != want {
				t.Errorf("the log does not say %q %d times:\n%s", text, want, log.String())
			}
		}
	})
}
