package wholenode

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
)

// validityInterval is the time between two checks whether the node's certificate is valid.
const validityInterval = 10 * time.Second

// openCerts reads the certificates, if TLS is on.
func (s *Service) openCerts() (err error) {
	o := &s.options
	var self id.Node // whom the certificate must name, if anybody
	if o.PeerRule.NodeCertificates {
		self = s.id
	}
	switch {
	case o.SecretFile != "":
		err = s.openSecretFile()
		o.PeerRule.TLS13 = true // as below
	case o.TLS != nil:
		s.certs, err = certs.Fixed(o.TLS, self)
	case o.CertFiles != certs.Files{}:
		s.certs, err = certs.Open(certs.Options{Files: o.CertFiles, Node: self, Logger: s.logger})
		o.PeerRule.TLS13 = true // the files also allow 1.2, for clients
	}
	return err
}

// withTLS returns the listener, with TLS if that is on. The mux still finds the protocol of a
// connection from its first bytes after decryption.
func (s *Service) withTLS(l net.Listener) net.Listener {
	if s.certs == nil {
		return l
	}
	plain := mux.PlainForNobody
	switch {
	case s.options.PeerRule.Plain || s.options.PlainClients:
		plain = mux.PlainForAll
	case s.secrets != nil: // the password is enough where nobody can read it in transit
		plain = mux.PlainForLoopback
	}
	return mux.WithTLS(l, s.forUsers(s.certs.Server()), plain)
}

// checkCertificate warns if peers will refuse the certificate, and makes the node check its renewals in the same way.
func (s *Service) checkCertificate(addr string) {
	if s.certs == nil {
		return
	}
	if err := s.certs.UseForNode(addr); err != nil {
		s.logger.Warn("other nodes will refuse this node's certificate", "addr", addr, "error", err)
	}
}

// watchValidity logs when the node's certificate is not valid, and when it is valid again, until ctx ends. The node
// keeps running, because open connections still work and it reads renewed files.
func (s *Service) watchValidity(ctx context.Context) {
	ticker := time.NewTicker(validityInterval)
	defer ticker.Stop()
	for logged := ""; ; {
		switch invalid := s.certs.Status().Invalid; invalid {
		case logged:
		case "":
			logged = ""
			s.logger.Warn("this node's certificate is valid again")
		default:
			logged = invalid
			s.logger.Error("this node's certificate is not valid, so clients and other nodes refuse it; renew it, or correct the clock", "error", invalid)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// dial connects to a host and port, without TLS.
func (s *Service) dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.options.Dial != nil {
		return s.options.Dial(ctx, addr)
	}
	return transport.Dial(ctx, addr)
}

// dialPeer connects to the host and port of a peer, with TLS if that is on. While a cluster moves to
// TLS, it uses a connection without TLS to a peer that has none yet.
func (s *Service) dialPeer(ctx context.Context, addr string) (net.Conn, error) {
	return s.dialPeerAt(ctx, addr, addr)
}

// dialPeerAt is dialPeer over a connection to another address. The certificate must still be for addr.
func (s *Service) dialPeerAt(ctx context.Context, addr, at string) (net.Conn, error) {
	conn, err := s.dial(ctx, at)
	if err != nil || s.certs == nil {
		return conn, err
	}
	secure, err := s.certs.Client(ctx, frame.BelowTLS(conn), addr)
	switch {
	case s.options.PeerRule.Plain && certs.IsPlain(err):
		return s.dial(ctx, at)
	case err == nil:
		if _, err = s.options.PeerRule.Nodes(certs.StateOf(secure)); err != nil {
			err = errors.Join(err, secure.Close())
		}
	case !certs.IsRefusal(err):
		return nil, err
	}
	if err != nil {
		if s.refusals.Due() {
			s.logger.Warn("a peer cannot be used because of its certificate or its TLS settings", "addr", addr, "error", err)
		}
		return nil, err
	}
	return secure, nil
}

// TLS returns what the node knows of its certificate, and of connections without TLS.
func (s *Service) TLS() nodestatus.TLS {
	if s.certs == nil {
		return nodestatus.TLS{}
	}
	c := s.certs.Status()
	out := nodestatus.TLS{Until: c.Until, Fault: c.Fault, Invalid: c.Invalid, Optional: s.options.PeerRule.Plain}
	if p := s.parts.Load(); p != nil && out.Optional {
		out.LastPlain = p.Mux.Connections().LastPlain
	}
	return out
}
