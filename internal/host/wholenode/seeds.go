package wholenode

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
)

const (
	// seedInterval is the pause before each look at the seeds, and limits the time for one of them.
	seedInterval = 2 * time.Second
	// maxHelloBytes limits the answer of a seed.
	maxHelloBytes = 4 << 10
)

// SeedFault returns how the TLS of a seed differs from that of this node, or nothing.
func (s *Service) SeedFault() string { return *cmp.Or(s.seedFault.Load(), new("")) }

// watchSeeds finds out whether TLS is why the seeds do not answer, until this node reaches a member or ctx ends. Gossip
// cannot tell, because a connection that is refused only brings no answer.
func (s *Service) watchSeeds(ctx context.Context, p *Parts, seeds []string) {
	defer s.seedFault.Store(nil)
	for {
		select {
		case <-time.After(seedInterval):
		case <-ctx.Done():
			return
		}
		if p.Runtime.Status().Reachable > 0 {
			return
		}
		fault := ""
		for i := 0; i < len(seeds) && fault == ""; i++ {
			if seeds[i] != p.addr {
				fault = s.compareTLS(ctx, p.client, seeds[i])
			}
		}
		if fault != "" && fault != s.SeedFault() {
			s.logger.Warn("this node cannot connect to a seed", "reason", fault)
		}
		s.seedFault.Store(&fault)
	}
}

// compareTLS returns how the TLS of a seed differs from that of this node, and what to do. It returns nothing if the seed
// answers, or cannot be reached at all.
func (s *Service) compareTLS(ctx context.Context, client *nodehttp.Client, seed string) string {
	ctx, cancel := context.WithTimeout(ctx, seedInterval)
	defer cancel()
	switch answer, err := client.Do(ctx, &nodehttp.Request{Addr: seed, Path: httpjson.HelloPath}, maxHelloBytes); {
	case err == nil && answer.Status != http.StatusForbidden, nodehttp.DialError(err) != nil:
	case s.certs == nil && s.speaksTLS(ctx, seed):
		return fmt.Sprintf("the seed %s uses TLS, and this node does not; set secret-file to a copy of the cluster's secret, "+
			"or make its certificate with 'dynamo cert node %s HOST', and set tls-cert, tls-key and tls-ca", seed, s.id)
	case err == nil:
		return fmt.Sprintf("the seed %s does not accept this node as a peer; both need the same secret-file, or node certificates of one authority", seed)
	case s.secrets != nil && certs.IsPlain(err):
		return fmt.Sprintf("this node has a secret, and the seed %s does not; set insecure while the cluster moves to the secret", seed)
	case s.secrets != nil && certs.IsRefusal(err):
		return fmt.Sprintf("this node and the seed %s have different secrets; copy the cluster's secret file to this node: %v", seed, err)
	case certs.IsPlain(err):
		return fmt.Sprintf("this node uses TLS, and the seed %s does not; set tls-optional while the cluster moves to TLS", seed)
	case certs.IsRefusal(err):
		return fmt.Sprintf("this node and the seed %s do not accept each other's certificates; they need the same authority, "+
			"and the hosts of their addresses: %v", seed, err)
	}
	return ""
}

// speaksTLS reports whether a server answers a handshake of TLS.
func (s *Service) speaksTLS(ctx context.Context, addr string) bool {
	conn, err := s.dial(ctx, addr)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx) // no data follows
	return err == nil || certs.IsRefusedByOther(err)
}
