//go:build upgrade

package cluster

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// TestUpgradeToNodeCertificates moves clusters of the first release, with and without TLS, to this one and
// to node certificates, one node after the other. Clients work meanwhile, and no request fails.
func TestUpgradeToNodeCertificates(t *testing.T) {
	t.Parallel()
	first := build(t, firstProgram, presentProgram)[0]
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("TLS=", secure), func(t *testing.T) {
			t.Parallel()
			a, dir := tlstest.NewAuthority(t), t.TempDir()
			c, http := &certified{t: t, to: new(balanced)}, eitherClient(t, a)
			for i := range 3 {
				id := fmt.Sprint("n", i+1)
				p := newProcess(t, id, filepath.Join(dir, id), "--gossip-interval", "200ms", "--layout-delay", "200ms", "--partitions", "64",
					"--request-timeout", patientRequest.String(), "--peer-timeout", patientPeer.String())
				p.Program, p.http = first.path, http
				if secure {
					p.Args = append(p.Args, flags(a.Unnamed(id))...)
				}
				if i > 0 {
					p.Args = append(p.Args, "--join", c.nodes[0].Addr)
				}
				p.start("127.0.0.1:0")
				c.nodes = append(c.nodes, p)
			}
			for _, p := range c.nodes {
				p.awaitMembers(3)
			}
			c.to.use(c.nodes...)
			clients := &careful{to: c.to}
			load := startSteady(t, *changeRate, clients)
			for i, p := range c.nodes {
				clients.leave(c.others(i))
				p.Program = ""
				if more := flags(a.Node(p.ID)); secure {
					c.restart(i, more...)
				} else {
					c.restart(i, append(more, "--node-certificates", "--tls-optional")...)
				}
				for _, other := range c.nodes {
					until(t, other.ID+" to be ready for the next restart", func() error {
						s, err := other.status()
						healthy := len(s.Hints.Pending) == 0
						for _, m := range s.Members {
							healthy = healthy && m.Status == "alive" && m.Breaker != "open"
						}
						return cmp.Or(err, unless(healthy, "its status is %+v", s))
					})
				}
			}
			c.restartAll(func(string) []string { return []string{"--node-certificates", "--tls-optional=false"} })
			load.awaitRequests(50)
			load.end()
			c.wantNodeCertificates()
		})
	}
}

// careful sends requests so that nodes of the first release can stop. These end their connections at once, and may
// not have sent a write to all owners.
type careful struct {
	to       *balanced
	underWay sync.RWMutex // held by each request
	contexts sync.Map     // of each key, from the latest get
}

// leave sends further requests only to the nodes that stay, and waits for those that are under way.
func (o *careful) leave(stay []*process) {
	o.underWay.Lock()
	defer o.underWay.Unlock()
	o.to.use(stay...)
}

// put replaces the value that the caller has seen, also at a node that does not have it.
func (o *careful) put(key, value string) error {
	o.underWay.RLock()
	defer o.underWay.RUnlock()
	seen, ok := o.contexts.Load(key)
	if !ok {
		return o.to.put(key, value)
	}
	p := o.to.pick()
	header := map[string]string{"Dynamo-Context": seen.(string)}
	a, err := p.doWithin(p.t.Context(), http.MethodPut, "/v1/kv/"+url.PathEscape(key)+"?quorum=strict", []byte(value), header)
	if err == nil && a.Status != http.StatusNoContent {
		err = fmt.Errorf("%s answers %d %s", p.ID, a.Status, a.Body)
	}
	return err
}

func (o *careful) get(key string) (string, error) {
	o.underWay.RLock()
	defer o.underWay.RUnlock()
	p := o.to.pick()
	code, body, seen, err := p.get(key, "?quorum=strict")
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("%s answers %d %s", p.ID, code, body)
	}
	o.contexts.Store(key, seen)
	return body, err
}
