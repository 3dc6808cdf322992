package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// clockError is how long before its creation a certificate is valid, because clocks differ.
const clockError = time.Hour

// Issued is a certificate with its private key. Both are in PEM.
type Issued struct {
	Cert, Key []byte
	Until     time.Time
}

// NewAuthority returns the certificate of a new authority.
func NewAuthority(now time.Time, lifetime time.Duration) (*Issued, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "dynamo authority"}, NotBefore: now.Add(-clockError), NotAfter: now.Add(lifetime),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	return issue(template, template, nil)
}

// Authority issues certificates.
type Authority struct {
	cert *x509.Certificate
	key  crypto.PrivateKey
}

// OpenAuthority reads the certificate and the private key of an authority.
func OpenAuthority(cert, key string) (*Authority, error) {
	t, err := (&Files{Cert: cert, Key: key}).read()
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair([]byte(t.cert), []byte(t.key))
	if err != nil {
		return nil, fmt.Errorf("%s with the key %s: %w", cert, key, err)
	}
	if !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not a CA certificate", cert)
	}
	return &Authority{pair.Leaf, pair.PrivateKey}, nil
}

// Node returns a certificate for a node that can be reached at these hosts.
func (a *Authority) Node(n id.Node, hosts []string, now time.Time, lifetime time.Duration) (*Issued, error) {
	return a.Nodes(Nodes{n}, hosts, now, lifetime)
}

// Nodes is like Node, for one or more nodes that share the certificate.
func (a *Authority) Nodes(nodes Nodes, hosts []string, now time.Time, lifetime time.Duration) (*Issued, error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "node " + string(nodes[0])},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, n := range nodes {
		template.URIs = append(template.URIs, uriOf(n))
	}
	for _, host := range hosts {
		if !IsHost(host) {
			return nil, fmt.Errorf("%q is not a host; it must be a name or an IP address at which others reach the node, without a port", host)
		}
		if ip := net.ParseIP(strings.Trim(host, "[]")); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, dnsName(host))
		}
	}
	return a.issue(template, now, lifetime)
}

// IsHost reports whether the certificate of a node can be for this name or IP address.
func IsHost(host string) bool {
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return ip != nil && !ip.IsUnspecified() || isDNSName(host)
}

// dnsName returns a host name as clients compare it with a certificate: in lower case, and without a final dot.
func dnsName(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// Client returns a certificate for a client.
func (a *Authority) Client(name string, now time.Time, lifetime time.Duration) (*Issued, error) {
	return a.issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, now, lifetime)
}

// issue issues a certificate that ends with that of the authority, if not before.
func (a *Authority) issue(template *x509.Certificate, now time.Time, lifetime time.Duration) (*Issued, error) {
	if now.After(a.cert.NotAfter) {
		return nil, errors.New("the authority expired at " + a.cert.NotAfter.Format(time.RFC3339) + "; create another one")
	}
	template.NotBefore, template.NotAfter = now.Add(-clockError), now.Add(lifetime)
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	return issue(template, a.cert, a.key)
}

// issue makes a key, and signs its certificate with that of the parent. Without a parent's key, the
// certificate signs itself.
func issue(template, parent *x509.Certificate, signer crypto.PrivateKey) (*Issued, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if signer == nil {
		signer = key
	}
	const serialBits = 127 // up to 20 bytes are allowed
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), serialBits)); err != nil {
		return nil, err
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return &Issued{
		Cert:  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:   pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}),
		Until: template.NotAfter,
	}, nil
}

// isDNSName reports whether s can be a name in DNS, perhaps with * in place of its first part.
func isDNSName(s string) bool {
	const maxName, maxLabel = 253, 63
	if len(s) > maxName {
		return false
	}
	labels := strings.Split(strings.TrimSuffix(strings.TrimPrefix(s, "*."), "."), ".")
	for _, label := range labels {
		if label == "" || len(label) > maxLabel || strings.Trim(strings.ToLower(label), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	// Otherwise it would be an address with a mistake, such as 10.0.0.256.
	return strings.Trim(labels[len(labels)-1], "0123456789") != ""
}
