// Package tlstest creates certificates for tests. They are for 127.0.0.1 and valid for an hour.
package tlstest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Authority is an authority with a folder for the files of all its certificates.
type Authority struct {
	tb     testing.TB
	Folder string
	from   *certs.Authority
}

// NewAuthority returns a new authority.
func NewAuthority(tb testing.TB) *Authority {
	tb.Helper()
	a := &Authority{tb: tb, Folder: tb.TempDir()}
	made, err := certs.NewAuthority(time.Now(), time.Hour)
	a.save(made, err, "ca")
	if a.from, err = certs.OpenAuthority(filepath.Join(a.Folder, "ca.pem"), filepath.Join(a.Folder, "ca-key.pem")); err != nil {
		tb.Fatal(err)
	}
	return a
}

// Node makes the certificate of a node, and replaces the one before. It returns the names of its files.
func (a *Authority) Node(name string, moreHosts ...string) certs.Files {
	a.tb.Helper()
	made, err := a.from.Node(id.Node(name), append([]string{"127.0.0.1"}, moreHosts...), time.Now(), time.Hour)
	return a.save(made, err, name)
}

// Client makes the certificate of a client.
func (a *Authority) Client(name string) certs.Files {
	a.tb.Helper()
	made, err := a.from.Client(name, time.Now(), time.Hour)
	return a.save(made, err, name)
}

// OldClient makes the certificate of a client that was issued a year ago, and expires with the authority.
func (a *Authority) OldClient(name string) certs.Files {
	a.tb.Helper()
	const year = 365 * 24 * time.Hour
	made, err := a.from.Client(name, time.Now().Add(-year), year+time.Hour)
	return a.save(made, err, name)
}

// Unnamed makes a certificate for a host, which does not name a node.
func (a *Authority) Unnamed(name string) certs.Files {
	a.tb.Helper()
	authority, err := tls.LoadX509KeyPair(filepath.Join(a.Folder, "ca.pem"), filepath.Join(a.Folder, "ca-key.pem"))
	if err != nil {
		a.tb.Fatal(err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.tb.Fatal(err)
	}
	template := templateFor(name)
	template.IsCA = false
	cert, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, &key.PublicKey, authority.PrivateKey)
	if err != nil {
		a.tb.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	return a.save(&certs.Issued{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}),
	}, err, name)
}

func (a *Authority) save(made *certs.Issued, err error, name string) certs.Files {
	a.tb.Helper()
	if err != nil {
		a.tb.Fatal(err)
	}
	cert, key, err := made.Save(a.Folder, name, true)
	if err != nil {
		a.tb.Fatal(err)
	}
	return certs.Files{Cert: cert, Key: key, CA: filepath.Join(a.Folder, "ca.pem")}
}

// Open returns the certificates in these files, for a client or a node.
func Open(tb testing.TB, f certs.Files) *certs.Store {
	tb.Helper()
	s, err := certs.Open(certs.Options{Files: f})
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

// Certificate returns a self-signed certificate for servers and clients, with its private key.
func Certificate(name string) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := templateFor(name)
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// templateFor returns a certificate for 127.0.0.1, which is valid for servers and clients.
func templateFor(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
}

// Config returns a TLS configuration for nodes and their clients. They trust only each
// other.
func Config(tb testing.TB) *tls.Config {
	tb.Helper()
	cert, err := Certificate("nodes of a test")
	if err != nil {
		tb.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert.Leaf)
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{cert},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}
