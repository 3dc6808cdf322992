package certs

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"math/big"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// anyNode is a host name in all self-issued certificates. Only nodes can issue them, so this name proves as much as
	// the address would, and a node can be reached by a name that it does not know, such as that of all seeds.
	anyNode = "node.dynamo.invalid"

	// selfIssuedMargin is how long a self-issued certificate is valid before and after its creation. Its key is only in
	// the memory of a node that can issue others, so a short life would protect nothing, and fail with a wrong clock.
	selfIssuedMargin = 180 * 24 * time.Hour
	// renewAfter is the age at which a node replaces its self-issued certificate.
	renewAfter = 30 * 24 * time.Hour
)

// AuthorityOf returns the authority with a key. Its certificate never expires, and is always the same for this key.
func AuthorityOf(key *ecdsa.PrivateKey) (*Authority, error) {
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(public)
	const keyIDBytes = 20
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), SubjectKeyId: sum[:keyIDBytes],
		NotBefore: time.Date(1990, time.January, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:  time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // RFC 5280: no expiry
		KeyUsage:  x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:      true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	// Clients trust two authorities during a rotation, and some find the right one by its name alone.
	template.Subject = pkix.Name{CommonName: "dynamo secret " + shortID(template)}
	der, err := x509.CreateCertificate(nil, template, template, &key.PublicKey, key) // nil selects deterministic signatures
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cert, key}, err
}

func shortID(c *x509.Certificate) string {
	const shown = 4
	return hex.EncodeToString(c.SubjectKeyId[:min(shown, len(c.SubjectKeyId))])
}

// ID returns a short hash of the authority's public key, by which people can tell authorities apart.
func (a *Authority) ID() string { return shortID(a.cert) }

// PEM returns the certificate of the authority.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})
}

// Trusting returns the Store of a client without a certificate, for nodes that issue their own with these authorities.
func Trusting(authorities []*Authority) *Store {
	s := new(Store)
	s.current.Store(&loaded{client: trusting(authorities)})
	return s
}

func trusting(authorities []*Authority) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool(), ServerName: anyNode}
	for _, a := range authorities {
		c.RootCAs.AddCert(a.cert)
	}
	return c
}

// Issuer issues the certificate of a node that has the keys of its authorities. Only one goroutine at a time may use
// it, but any may use its Store.
type Issuer struct {
	store       *Store
	node        id.Node
	hosts       []string
	authorities []*Authority
	issued      time.Time // by the wall clock
}

// NewIssuer issues a certificate for a node, and for those of the hosts that a certificate can have. authorities is as in Use.
func NewIssuer(node id.Node, hosts []string, authorities []*Authority) (*Issuer, error) {
	hosts = slices.DeleteFunc(append(slices.Clone(hosts), anyNode), func(host string) bool { return !IsHost(host) })
	slices.Sort(hosts)
	i := &Issuer{store: &Store{changes: true}, node: node, hosts: slices.Compact(hosts)}
	return i, i.Use(authorities)
}

// Store returns the Store that always has the latest certificate.
func (i *Issuer) Store() *Store { return i.store }

// Use makes the first authority issue a new certificate. New connections trust all these authorities, and no others.
func (i *Issuer) Use(authorities []*Authority) error {
	now := time.Now().Round(0)
	made, err := authorities[0].Node(i.node, i.hosts, now.Add(-selfIssuedMargin), 2*selfIssuedMargin)
	if err != nil {
		return err
	}
	cert, err := tls.X509KeyPair(made.Cert, made.Key)
	if err != nil {
		return err
	}
	client := trusting(authorities)
	client.Certificates = []tls.Certificate{cert}
	// Clients have passwords, and Rule demands a certificate of nodes.
	server := serverOfOwn(client, tls.VerifyClientCertIfGiven)
	i.store.current.Store(&loaded{client: client, server: server, from: cert.Leaf.NotBefore, until: made.Until})
	i.authorities, i.issued = authorities, now
	return nil
}

// Renew issues a new certificate if the present one is old, or if the clock has been set back by as much.
func (i *Issuer) Renew() error {
	if time.Since(i.issued).Abs() < renewAfter {
		return nil
	}
	return i.Use(i.authorities)
}

// Trusts reports whether a certificate is that of one of the present authorities.
func (i *Issuer) Trusts(authority *x509.Certificate) bool {
	return slices.ContainsFunc(i.authorities, func(a *Authority) bool { return a.cert.Equal(authority) })
}
