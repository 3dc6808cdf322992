package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// checkInterval is the shortest time between two looks at the files. Reading them takes some
// microseconds.
const checkInterval = time.Second

// Options has the options of a Store.
type Options struct {
	Files  Files
	Node   id.Node      // the certificate must name this node; empty: it need not name any
	Logger *slog.Logger // nil discards the log
}

// Store has the certificate of this process and the authorities that it trusts. It reads their files
// again when they are needed: for a new connection, and for Status. If files that have changed cannot
// be used, for example because only half of them is written, the Store keeps what it has. It is safe for
// concurrent use.
type Store struct {
	options  Options
	changes  bool // current may be replaced
	current  atomic.Pointer[loaded]
	nodeHost atomic.Pointer[string] // nil until UseForNode

	checking sync.Mutex // held by the goroutine that reads the files; others do not wait for it
	checked  time.Time  // when they were last read; guarded by checking
}

// Open reads the files. The caller has checked which of them are set.
func Open(o Options) (*Store, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Store{options: o, changes: true, checked: time.Now()}
	t, err := o.Files.read()
	if err != nil {
		return nil, err
	}
	l, err := o.parse(t)
	if err != nil {
		return nil, err
	}
	s.current.Store(l)
	return s, nil
}

// Fixed returns a Store with a configuration that does not change. Its certificate must name the node,
// unless that is empty.
func Fixed(c *tls.Config, node id.Node) (*Store, error) {
	s := &Store{options: Options{Node: node}}
	l := &loaded{client: c, server: serverConfig(c), until: endOf(c)}
	if leaf := leafOf(c); leaf != nil {
		if err := s.options.checkNode(leaf); err != nil {
			return nil, err
		}
		if len(c.Certificates) == 1 && c.GetCertificate == nil && c.GetConfigForClient == nil && c.Time == nil {
			l.from = leaf.NotBefore // otherwise another certificate or clock may count
		}
	}
	s.current.Store(l)
	return s, nil
}

// leafOf returns the certificate in a configuration. It returns nil if there is none, or if only a
// function of the configuration knows it.
func leafOf(c *tls.Config) *x509.Certificate {
	if len(c.Certificates) == 0 || len(c.Certificates[0].Certificate) == 0 {
		return nil
	}
	leaf, err := x509.ParseCertificate(c.Certificates[0].Certificate[0])
	if err != nil {
		return nil
	}
	return leaf
}

// load returns what the files say now.
func (s *Store) load() *loaded {
	if s.options.Files != (Files{}) && s.checking.TryLock() {
		if now := time.Now(); now.Sub(s.checked) >= checkInterval {
			s.checked = now
			s.refresh(now)
		}
		s.checking.Unlock()
	}
	return s.current.Load()
}

// refresh reads the files, and uses them if they have changed.
func (s *Store) refresh(now time.Time) {
	old := s.current.Load()
	next, err := old, error(nil)
	t, err := s.options.Files.read()
	if err == nil && t != old.texts {
		if next, err = s.options.parse(t); err == nil {
			err = cmp.Or(next.checkNow(now), next.checkChain(old, now), s.checkForPeers(next, old, now))
		}
	}
	switch {
	case err != nil && err.Error() == old.fault:
	case err != nil:
		s.options.Logger.Warn("changed certificate files cannot be used; the node keeps its current certificate", "error", err)
		kept := *old
		kept.fault = err.Error()
		s.current.Store(&kept)
	case next != old:
		s.options.Logger.Info("changed certificate files are in use", "until", next.until)
		s.current.Store(next)
	case old.fault != "": // the files are again what they were
		kept := *old
		kept.fault = ""
		s.current.Store(&kept)
	}
}

// Status is what operators need to know about a certificate.
type Status struct {
	Until   time.Time // when others stop to accept it; zero if that is not known
	Fault   string    // why changed files are not used; empty if there is no reason
	Invalid string    // why others refuse it at this time; empty if it is valid
}

// Status returns the status of the certificate.
func (s *Store) Status() Status {
	l := s.load()
	status := Status{Until: l.until, Fault: l.fault}
	if err := l.checkNow(time.Now()); err != nil {
		status.Invalid = err.Error()
	}
	return status
}

// ExpiresSoon reports whether the certificate is still valid, and it is time to warn about its expiry or that of its
// authority. A short-lived certificate gets no warning.
func (s *Store) ExpiresSoon(now time.Time) bool {
	l := s.load()
	leaf, left := leafOf(l.client), l.until.Sub(now)
	watched := leaf != nil && !isShortLived(leaf)
	return watched && left >= 0 && left < nodestatus.CertificateNotice
}

// Config returns the present configuration for connections to others. The caller must not change it.
func (s *Store) Config() *tls.Config { return s.load().client }

// Server returns the configuration of a server. It uses the latest certificate for new connections.
func (s *Store) Server() *tls.Config {
	if !s.changes {
		return s.current.Load().server
	}
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.load().server, nil },
	}
}

// Client encrypts a connection to the host and port addr. If that fails, it closes the connection.
func (s *Store) Client(ctx context.Context, c net.Conn, addr string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	config := s.load().client.Clone()
	if config.ServerName != anyNode {
		config.ServerName = host
	}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return secure, nil
}

// Dial connects to the host and port addr over TCP and TLS.
func (s *Store) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return s.Client(ctx, c, addr)
}

// IsPlain reports whether a handshake has failed because the other side has no TLS. A node then answers
// that the HTTP request is malformed.
func IsPlain(err error) bool {
	record, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok && strings.HasPrefix(string(record.RecordHeader[:]), "HTTP/")
}

// IsRefusal reports whether a connection has failed because one side refuses the certificate or the TLS of
// the other one, and not because of the network.
func IsRefusal(err error) bool { return strings.Contains(err.Error(), "tls: ") } // most of these errors have no type

// IsRefusedByOther reports whether the other side has refused the certificate or the TLS of this one.
func IsRefusedByOther(err error) bool { return strings.Contains(err.Error(), "remote error: tls: ") }

// CheckHost returns an error if the certificate is not valid for the host of addr.
func (s *Store) CheckHost(addr string) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if leaf := leafOf(s.load().client); leaf != nil {
		return leaf.VerifyHostname(host)
	}
	return nil
}
