package wholenode

import "crypto/tls"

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
