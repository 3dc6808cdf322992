package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

const (
	// minWatchedLifetime leaves out short-lived certificates. They always expire soon, and programs renew them.
	minWatchedLifetime = 2 * nodestatus.CertificateNotice

	// closedMemory is how long a certificate counts as used after its last connection, so that a daily job stays visible.
	closedMemory = 25 * time.Hour
	// renewedMemory replaces closedMemory if a later certificate has the same name. It is not 0, because several machines
	// may share a name, and only some may have the new files.
	renewedMemory = 15 * time.Minute

	// maxClosed limits the certificates without a connection. The limit of connections bounds the others.
	maxClosed = 256
	// maxNameRunes is the longest common name that RFC 5280 allows.
	maxNameRunes = 64
)

// Clients knows the certificates that clients use. A connection can stay open for longer than its certificate is valid, so
// handshakes alone would not do. The zero value is ready, and safe for concurrent use.
type Clients struct {
	mu     sync.Mutex
	open   map[nodestatus.ClientCertificate]use
	closed map[nodestatus.ClientCertificate]use // has no key of open
}

// use says how a certificate is used.
type use struct {
	from        string // address of the latest connection
	connections int
	closedAt    time.Time // zero while there are connections
}

// Add notes the certificate of a new connection, whose state is nil without TLS. It ignores those of nodes, which report
// their own. The caller calls release at least once when the connection is closed.
func (c *Clients) Add(state *tls.ConnectionState, from net.Addr) (release func()) {
	if state == nil || len(state.VerifiedChains) == 0 {
		return func() {}
	}
	leaf := state.VerifiedChains[0][0]
	if nodes, _ := nodesIn(leaf); nodes != nil || isShortLived(leaf) { // an error means that it names no node
		return func() {}
	}
	cert := nodestatus.ClientCertificate{Name: fmt.Sprintf("%.*s", maxNameRunes, nameIn(leaf)), Until: expiryOfChains(state.VerifiedChains).UTC()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = make(map[nodestatus.ClientCertificate]use)
		c.closed = make(map[nodestatus.ClientCertificate]use)
	}
	delete(c.closed, cert)
	c.open[cert] = use{from: from.String(), connections: c.open[cert].connections + 1}
	return sync.OnceFunc(func() { c.release(cert) })
}

// release notes the end of a connection. If too many certificates have none, it forgets the one that expires last.
func (c *Clients) release(cert nodestatus.ClientCertificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.open[cert]
	u.connections--
	if u.connections > 0 {
		c.open[cert] = u
		return
	}
	delete(c.open, cert)
	u.closedAt = time.Now()
	c.closed[cert] = u
	if len(c.closed) <= maxClosed {
		return
	}
	last := cert
	for other := range c.closed {
		if other.Until.After(last.Until) {
			last = other
		}
	}
	delete(c.closed, last)
}

// FirstToExpire returns the certificates in use that expire first, and forgets those that are no longer used.
func (c *Clients) FirstToExpire() []nodestatus.ClientCertificate {
	c.mu.Lock()
	c.forgetUnused()
	all := c.all()
	c.mu.Unlock()
	return nodestatus.FirstToExpire(all)
}

// all returns all certificates. The caller holds c.mu.
func (c *Clients) all() []nodestatus.ClientCertificate {
	return slices.AppendSeq(slices.Collect(maps.Keys(c.open)), maps.Keys(c.closed))
}

// forgetUnused removes the certificates whose last connection was closed long ago. The caller holds c.mu.
func (c *Clients) forgetUnused() {
	latest := make(map[string]time.Time)
	for _, cert := range c.all() {
		if cert.Until.After(latest[cert.Name]) {
			latest[cert.Name] = cert.Until
		}
	}
	for cert, u := range c.closed {
		memory := closedMemory
		if latest[cert.Name].After(cert.Until) {
			memory = renewedMemory
		}
		if time.Since(u.closedAt) >= memory {
			delete(c.closed, cert)
		}
	}
}

// From returns the address of the latest connection with a certificate, or "" if the certificate is not in use.
func (c *Clients) From(cert nodestatus.ClientCertificate) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if u, ok := c.open[cert]; ok {
		return u.from
	}
	return c.closed[cert].from
}

// nameIn returns a name by which an operator can find a certificate.
func nameIn(leaf *x509.Certificate) string {
	switch {
	case leaf.Subject.CommonName != "":
		return leaf.Subject.CommonName
	case len(leaf.DNSNames) > 0:
		return leaf.DNSNames[0]
	case len(leaf.URIs) > 0:
		return leaf.URIs[0].String()
	}
	return fmt.Sprintf("serial %X", leaf.SerialNumber)
}

func isShortLived(leaf *x509.Certificate) bool {
	return leaf.NotAfter.Sub(leaf.NotBefore) < minWatchedLifetime
}
