package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

func expiringIn(name string, days int) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, SerialNumber: big.NewInt(171), NotAfter: time.Now().AddDate(0, 0, days)}
}

func connectWith(c *certs.Clients, chain ...*x509.Certificate) (release func()) {
	return c.Add(&tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{chain}}, &net.TCPAddr{Port: 7})
}

func wantClients(t *testing.T, c *certs.Clients, want string) {
	t.Helper()
	var names []string
	for _, cert := range c.FirstToExpire() {
		names = append(names, cert.Name)
	}
	if got := strings.Join(names, ","); got != want {
		t.Errorf("the certificates are %q; want %q", got, want)
	}
}

func TestCertificatesCountWhileUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c certs.Clients
		first, second := connectWith(&c, expiringIn("pool", 1)), connectWith(&c, expiringIn("pool", 1))
		first()
		first()
		connectWith(&c, expiringIn("job", 2))()
		connectWith(&c, expiringIn("pool", 365)) // another machine has the renewed files
		time.Sleep(24 * time.Hour)
		wantClients(t, &c, "pool,job,pool")
		time.Sleep(time.Hour)
		second()
		wantClients(t, &c, "pool,pool")
		time.Sleep(15 * time.Minute)
		wantClients(t, &c, "pool")
	})
}

func TestWhichCertificatesCount(t *testing.T) {
	var c certs.Clients
	node, short := expiringIn("node", 1), expiringIn("short", 1)
	node.URIs = []*url.URL{{Scheme: "dynamo", Host: "node", Path: "/n1"}}
	short.NotBefore = time.Now()
	connectWith(&c, node)
	connectWith(&c, short)
	c.Add(nil, nil)()
	c.Add(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{expiringIn("unverified", 1)}}, nil)
	connectWith(&c, expiringIn("", 3))
	connectWith(&c, expiringIn(strings.Repeat("ä", 100), 4))
	connectWith(&c, expiringIn("old authority", 300), expiringIn("ca", 2))
	wantClients(t, &c, "old authority,serial AB,"+strings.Repeat("ä", 64))
}

func TestClosedCertificatesAreBounded(t *testing.T) {
	var c certs.Clients
	last := expiringIn("last", 1000)
	connectWith(&c, last)()
	isKnown := func() bool {
		return c.From(nodestatus.ClientCertificate{Name: "last", Until: last.NotAfter.UTC()}) != ""
	}
	for days := 256; days > 0; days-- {
		if !isKnown() {
			t.Fatal("a certificate is forgotten below the limit")
		}
		connectWith(&c, expiringIn(fmt.Sprint(days), days))()
	}
	if isKnown() {
		t.Error("the certificate that expires last is kept above the limit")
	}
	wantClients(t, &c, "1,2,3,4,5,6,7,8,9,10")
}
