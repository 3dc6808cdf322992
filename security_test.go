package dynamo_test

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
)

// A node that strangers could use does not start, unless Insecure says so.
func TestNodesAreClosed(t *testing.T) {
	const (
		public, loopback = "10.0.0.1:7171", "127.0.0.1:7171"
		open, bypass     = "anyone on the network", "could act as another node"
	)
	type change = func(*dynamo.Config)
	withSecret := func(c *dynamo.Config) { c.SecretFile = "dynamo.secret" }
	certificate := func(c *dynamo.Config) { c.TLSCert, c.TLSKey = "n1.pem", "n1-key.pem" }
	authority := func(c *dynamo.Config) { c.TLSCA = "ca.pem" }
	nodeCertificates := func(c *dynamo.Config) { c.NodeCertificates = true }
	optional := func(c *dynamo.Config) { c.TLSOptional = true }
	users := func(c *dynamo.Config) { c.Users = "users.txt" }
	seeds := func(c *dynamo.Config) { c.Seeds = []string{"127.0.0.1:7172"} }
	clientAuth := func(auth tls.ClientAuthType) change {
		return func(c *dynamo.Config) { c.TLS = &tls.Config{Certificates: []tls.Certificate{{}}, ClientAuth: auth} }
	}
	for name, test := range map[string]struct {
		listen  string
		changes []change
		refusal string
	}{
		"loopback":                        {loopback, nil, ""},
		"localhost":                       {"localhost:7171", nil, ""},
		"an IP address":                   {public, nil, open},
		"a name":                          {"db.example:7171", nil, open},
		"all interfaces":                  {":7171", []change{func(c *dynamo.Config) { c.AdvertiseAddr = loopback }}, open},
		"the Redis port":                  {loopback, []change{func(c *dynamo.Config) { c.RedisAddr = ":6379" }}, open},
		"the Sentinel port":               {loopback, []change{func(c *dynamo.Config) { c.SentinelAddr = ":26379" }}, open},
		"the monitoring port":             {loopback, []change{func(c *dynamo.Config) { c.MonitorAddr = ":9090" }}, ""},
		"a secret":                        {public, []change{withSecret}, ""},
		"TLS without client certificates": {public, []change{certificate}, open},
		"client certificates":             {public, []change{certificate, authority}, ""},
		"optional client certificates":    {public, []change{certificate, authority, optional}, open},
		"a strict tls.Config":             {public, []change{clientAuth(tls.RequireAndVerifyClientCert)}, ""},
		"a lenient tls.Config":            {public, []change{clientAuth(tls.VerifyClientCertIfGiven)}, open},
		"unverified client certificates":  {public, []change{clientAuth(tls.RequireAnyClientCert)}, open},
		"users":                           {public, []change{users}, bypass},
		"users and client certificates":   {public, []change{users, certificate, authority}, bypass},
		"users and node certificates":     {public, []change{users, certificate, authority, nodeCertificates}, ""},
		"users and a secret":              {public, []change{users, withSecret}, ""},
		"users at a single local node":    {loopback, []change{users}, ""},
		"users at a public Redis port":    {loopback, []change{users, func(c *dynamo.Config) { c.RedisAddr = ":6379" }}, bypass},
		"users at a local member":         {loopback, []change{users, seeds}, bypass},
		"users and optional certificates": {loopback, []change{users, seeds, certificate, authority, nodeCertificates, optional}, bypass},
	} {
		c := dynamo.DefaultConfig()
		for _, change := range test.changes {
			change(c)
		}
		switch err := c.ValidateFor("n1", test.listen); {
		case test.refusal == "":
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		case !errors.Is(err, dynamo.ErrInvalidConfig) || !strings.Contains(err.Error(), test.refusal) || !strings.Contains(err.Error(), "dynamo secret new"):
			t.Errorf("%s: %v; want an error with %q and the commands", name, err, test.refusal)
		}
		c.Insecure = true
		if err := c.ValidateFor("n1", test.listen); err != nil {
			t.Errorf("%s, with Insecure: %v", name, err)
		}
	}
}
