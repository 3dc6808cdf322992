package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// maxFileBytes limits the size of a file. All public authorities together need about 250 KiB.
const maxFileBytes = 4 << 20

// Files names the PEM files of a node or client. All are optional, but Cert and Key belong together.
type Files struct {
	Cert string // certificate, with those of authorities between it and one in CA
	Key  string // private key of the certificate
	CA   string // trusted authorities; if empty, those of the system
}

// texts has the contents of the files.
type texts struct{ cert, key, ca string }

// read reads the files.
func (f *Files) read() (t texts, err error) {
	for _, one := range []struct {
		path string
		to   *string
	}{{f.Cert, &t.cert}, {f.Key, &t.key}, {f.CA, &t.ca}} {
		if one.path == "" {
			continue
		}
		if *one.to, err = readPEM(one.path); err != nil {
			return texts{}, err
		}
	}
	return t, nil
}

// readPEM returns the text of a PEM file in the form that Go's packages read: in UTF-8, without a byte
// order mark and without spaces around the lines.
func readPEM(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // after reading only
	raw, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(raw) > maxFileBytes {
		return "", fmt.Errorf("%s has more than %d bytes, so it is not a file with certificates or a key", path, maxFileBytes)
	}
	if raw, err = textfile.ToUTF8(raw); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	lines := strings.Split(strings.ReplaceAll(string(raw), "\r", "\n"), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	text := strings.Join(lines, "\n")
	switch begins := strings.Count(text, "-----BEGIN "); {
	case begins == 0:
		return "", fmt.Errorf("%s contains no PEM text, which begins with -----BEGIN; openssl converts other formats", path)
	case begins != strings.Count(text, "-----END "):
		return "", fmt.Errorf("%s is not complete: a -----BEGIN has no -----END", path)
	case endsWithinMark(text):
		return "", fmt.Errorf("%s is not complete: it ends within a line with -----BEGIN or -----END", path)
	case strings.Contains(text, "ENCRYPTED"):
		return "", fmt.Errorf("%s has a password-protected key; store the key without a password, in a file that only this user can read", path)
	}
	return text, nil
}

// endsWithinMark reports whether a text ends within the first or last line of a PEM block. Go's packages would skip
// this block without an error.
func endsWithinMark(text string) bool {
	last := text[strings.LastIndexByte(text, '\n')+1:]
	return last != "" && strings.HasPrefix("-----BEGIN ", last) || strings.HasPrefix(last, "-----END ") && !strings.HasSuffix(last, "-----")
}

// loaded is what the files say.
type loaded struct {
	texts  texts
	client *tls.Config // for connections to others
	server *tls.Config
	from   time.Time // when others begin to accept the certificate; zero if that is not known
	until  time.Time // when others stop to accept the certificate; zero without one
	fault  string    // why newer files are not used; empty if there are none
}

// parse returns what the files say. o has the options of the Store.
func (o *Options) parse(t texts) (*loaded, error) {
	l := &loaded{texts: t, client: &tls.Config{MinVersion: tls.VersionTLS13}}
	if t.cert != "" {
		cert, err := tls.X509KeyPair([]byte(t.cert), []byte(t.key))
		if err != nil {
			return nil, fmt.Errorf("the certificate %s with the key %s: %w", o.Files.Cert, o.Files.Key, err)
		}
		if err := o.checkNode(cert.Leaf); err != nil {
			return nil, fmt.Errorf("%s: %w", o.Files.Cert, err)
		}
		l.client.Certificates, l.from = []tls.Certificate{cert}, cert.Leaf.NotBefore
	}
	if t.ca != "" {
		l.client.RootCAs = x509.NewCertPool()
		if !l.client.RootCAs.AppendCertsFromPEM([]byte(t.ca)) {
			return nil, fmt.Errorf("%s has no certificate in PEM", o.Files.CA)
		}
	}
	l.until = endOf(l.client)
	clientAuth := tls.NoClientCert
	if t.ca != "" {
		clientAuth = tls.RequireAndVerifyClientCert
	}
	l.server = serverOfOwn(l.client, clientAuth)
	return l, nil
}

// serverOfOwn is serverConfig for a configuration that this package has made. The server checks clients against the
// same authorities.
func serverOfOwn(client *tls.Config, clientAuth tls.ClientAuthType) *tls.Config {
	server := serverConfig(client)
	// Some proxies and clients of Redis have no TLS 1.3. Rule keeps nodes from using 1.2.
	server.MinVersion, server.CipherSuites = tls.VersionTLS12, modernCiphers()
	// Who resumes a session does not show its certificate again, although its authority may be gone.
	server.SessionTicketsDisabled = true
	server.ClientCAs, server.ClientAuth = client.RootCAs, clientAuth
	return server
}

// modernCiphers returns the ciphers of TLS 1.2 that have forward secrecy and authenticated encryption, like all of 1.3.
func modernCiphers() []uint16 {
	return []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
}

// checkNode returns an error if the certificate must name a node and does not.
func (o *Options) checkNode(cert *x509.Certificate) error {
	if o.Node == "" {
		return nil
	}
	nodes, err := nodesIn(cert)
	if err == nil && !nodes.Include(o.Node) {
		err = fmt.Errorf("the certificate is for the node %s, and this is %s", nodes[0], o.Node)
	}
	return err
}

// serverConfig returns the configuration for a server with the same certificate.
func serverConfig(c *tls.Config) *tls.Config {
	c = c.Clone()
	// HTTP/2 is only for gRPC. Clients that also support HTTP/1.1, such as curl, must use that.
	c.NextProtos = []string{"http/1.1", "h2"}
	return c
}

// chainsOf returns the ways from the certificate of a configuration to its authorities that are valid at a time.
func chainsOf(c *tls.Config, at time.Time) [][]*x509.Certificate {
	leaf := leafOf(c)
	if leaf == nil {
		return nil
	}
	above := x509.NewCertPool()
	for _, der := range c.Certificates[0].Certificate[1:] {
		if authority, err := x509.ParseCertificate(der); err == nil {
			above.AddCert(authority)
		}
	}
	chains, _ := leaf.Verify(x509.VerifyOptions{ // none with an error
		Roots: c.RootCAs, Intermediates: above, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return chains
}

// checkChain returns an error if the file of the certificate may be cut off between two certificates: it has fewer than
// the one in use, and they no longer lead to an authority.
func (l *loaded) checkChain(inUse *loaded, now time.Time) error {
	if len(l.client.Certificates) == 0 || len(l.client.Certificates[0].Certificate) >= len(inUse.client.Certificates[0].Certificate) ||
		chainsOf(l.client, now) != nil || chainsOf(inUse.client, now) == nil {
		return nil
	}
	return errors.New("the certificate file is incomplete: it lacks the certificates between it and a trusted authority")
}

// endOf returns the time from which others refuse the certificate: its own end, or that of an authority
// above it. It returns zero if there is no certificate.
func endOf(c *tls.Config) time.Time {
	leaf := leafOf(c)
	if leaf == nil {
		return time.Time{}
	}
	chains := chainsOf(c, time.Now())
	if chains == nil { // an authority may have ended already
		chains = chainsOf(c, leaf.NotBefore)
	}
	if chains == nil {
		return leaf.NotAfter // only others know its authority
	}
	return expiryOfChains(chains)
}

// expiryOfChains returns the time from which each of these chains has an expired certificate.
func expiryOfChains(chains [][]*x509.Certificate) (expiry time.Time) {
	for _, one := range chains {
		first := slices.MinFunc(one, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
		if first.After(expiry) {
			expiry = first
		}
	}
	return expiry
}

// checkNow returns an error if the certificate is not valid at this time.
func (l *loaded) checkNow(now time.Time) error {
	switch {
	case l.from.IsZero():
	case now.Before(l.from):
		return fmt.Errorf("the certificate is not valid until %s", l.from.Format(time.RFC3339))
	case now.After(l.until):
		return errors.New("the certificate or its authority expired at " + l.until.Format(time.RFC3339))
	}
	return nil
}
