package wholenode

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// A running node logs once that its certificate has ended, and once that it is renewed.
func TestEndOfCertificateIsLogged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log strings.Builder
		a := tlstest.NewAuthority(t)
		s, err := New(Options{CertFiles: a.Node("n1"), Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() { s.watchValidity(ctx) })
		<-time.After(time.Hour + 3*validityInterval)
		if s.TLS().Invalid == "" {
			t.Error("the status does not say that the certificate has ended")
		}
		renewed := tlstest.NewAuthority(t)
		renewed.Folder = a.Folder
		renewed.Node("n1")
		<-time.After(3 * validityInterval)
		cancel()
		watching.Wait()
		for _, want := range []string{"of this node is not valid", "is valid again"} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("the log does not say %q once:\n%s", want, log.String())
			}
		}
	})
}
