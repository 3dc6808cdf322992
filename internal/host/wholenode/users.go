package wholenode

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// ErrHasPeers means that a node may accept no peers, but its data is that of a member of a larger cluster.
var ErrHasPeers = errors.New("this node's cluster has other members")

// openUsers sets the users of the node: those of the users file, or else the default user of the secret.
func (s *Service) openUsers() (err error) {
	switch o := &s.options; {
	case o.Users != "":
		if s.users, err = users.Open(o.Users, s.logger); err != nil {
			return fmt.Errorf("read the users file: %w", err)
		}
	case s.secrets != nil:
		s.users = users.ForDefault(s.secrets.inUse.Passwords(), o.PeerRule.Plain, s.logger)
	}
	return nil
}

// logAccess warns if the node accepts everybody, or no peers.
func (s *Service) logAccess() {
	switch {
	case s.options.Open:
		s.logger.Warn("anyone who can reach this node can read and change all data, until it runs with a secret and without insecure", "listen", s.options.Addr)
	case s.options.PeerRule.NoPeers:
		s.logger.Warn("this node accepts no peers, because they could bypass its users; to form a cluster, set secret-file")
	}
}

// lacksItsPeers reports whether the node accepts no peers, although its stored cluster has other members.
func (s *Service) lacksItsPeers(store kvstore.Store) bool {
	if !s.options.PeerRule.NoPeers {
		return false
	}
	state, err := stored.Load(store) // the runtime reads it again, and reports an error
	return err == nil && slices.ContainsFunc(state.Members, func(m core.Member) bool { return m.ID != s.id && m.State != core.Left })
}

// forUsers returns the TLS configuration of the server. If there are users, a client needs no certificate, because it can
// have a secret.
func (s *Service) forUsers(c *tls.Config) *tls.Config {
	if s.options.Users == "" {
		return c
	}
	c = c.Clone()
	if c.ClientAuth == tls.RequireAndVerifyClientCert {
		c.ClientAuth = tls.VerifyClientCertIfGiven
	}
	if choose := c.GetConfigForClient; choose != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := choose(hello)
			if err != nil || chosen == nil {
				return nil, err
			}
			return s.forUsers(chosen), nil
		}
	}
	return c
}
