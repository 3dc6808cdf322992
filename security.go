package dynamo

import (
	"crypto/tls"
	"net"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
)

// secretAdvice ends the errors that a secret corrects.
const secretAdvice = `
For a new cluster, create one secret, copy the file to all nodes, and add the flag to their commands:
  dynamo secret new > dynamo.secret
  dynamo serve --secret-file dynamo.secret ...
A cluster that is already running needs both SecretFile and Insecure at first; see "Move to a secret" in docs/runbook.md`

// unverifiedPeers is the error of a node with users whose peers could be anybody.
const unverifiedPeers = "the node has Users, but nodes need no certificate, so anyone who reaches this node could act as another node; " +
	"set SecretFile, or NodeCertificates without TLSOptional, or set Insecure to accept that." + secretAdvice

// checkSecret checks the settings that go with SecretFile, but does not read the file.
func (c *Config) checkSecret(f *faults) {
	f.check(!c.PlainClients || c.SecretFile != "" || c.Users != "" && c.NodeCertificates,
		"PlainClients is set, but clients without TLS need a password; set SecretFile, or Users and NodeCertificates")
	if c.SecretFile == "" {
		return
	}
	hasCertificates := c.TLS != nil || c.TLSCert != "" || c.TLSKey != "" || c.TLSCA != ""
	f.check(!hasCertificates, "both SecretFile and certificates are set; use only one of them, because a node with a secret issues its own certificate")
	f.check(!c.TLSOptional, "both SecretFile and TLSOptional are set; while a cluster moves to a secret, set Insecure instead")
}

// checkClosed checks that strangers can use a node only if Insecure says so.
func (c *Config) checkClosed(f *faults, listenAddr string) {
	public := c.publicAddr(listenAddr)
	switch {
	case c.Insecure || c.SecretFile != "":
	case c.Users != "":
		// A single node on loopback may start, because it refuses all peers.
		f.check(c.verifiesPeers() || public == "" && len(c.Seeds) == 0, unverifiedPeers)
	default:
		f.check(public == "" || c.requiresClientCertificates(),
			"the node listens on %s, so anyone on the network could read and change all data; "+
				"set SecretFile, or require client certificates (TLSCA without TLSOptional), or set Insecure to leave the node open."+secretAdvice, public)
	}
}

// publicAddr returns an address for clients that other machines can reach, or "" if all are on loopback.
func (c *Config) publicAddr(listenAddr string) string {
	for _, addr := range []string{listenAddr, c.RedisAddr, c.SentinelAddr} {
		if _, _, err := net.SplitHostPort(addr); err == nil && !credentials.IsLoopback(addr) { // a malformed one has its own error
			return addr
		}
	}
	return ""
}

// isOpen reports whether strangers on other machines can use the node, as clients or as peers.
func (c *Config) isOpen(listenAddr string) bool {
	switch {
	case c.publicAddr(listenAddr) == "":
		return false
	case c.SecretFile != "" || c.Users != "":
		return !c.verifiesPeers()
	}
	return !c.requiresClientCertificates()
}

// requiresClientCertificates reports whether a node without users refuses all connections that lack a trusted certificate.
func (c *Config) requiresClientCertificates() bool {
	switch {
	case c.TLSOptional:
		return false
	case c.TLS == nil:
		return c.TLSCA != ""
	}
	verifiesItself := c.TLS.VerifyPeerCertificate != nil || c.TLS.VerifyConnection != nil
	return c.TLS.ClientAuth == tls.RequireAndVerifyClientCert || c.TLS.ClientAuth == tls.RequireAnyClientCert && verifiesItself
}

// verifiesPeers reports whether each peer must show the certificate of a node.
func (c *Config) verifiesPeers() bool {
	if c.SecretFile != "" {
		return !c.Insecure
	}
	return c.NodeCertificates && !c.TLSOptional
}

// peerRule returns which connections nodes may use between each other.
func (c *Config) peerRule() certs.Rule {
	if c.SecretFile != "" {
		return certs.Rule{NodeCertificates: true, Plain: c.Insecure}
	}
	// Peers have no users, so any local program could bypass the rights by acting as a peer.
	alone := c.Users != "" && !c.verifiesPeers() && !c.Insecure
	return certs.Rule{NodeCertificates: c.NodeCertificates, Plain: c.TLSOptional, NoPeers: alone}
}
