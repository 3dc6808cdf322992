package balancers

import (
	"context"
	"maps"
	"net"
	"net/http"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// If the local nodes have no quorum, HAProxy uses another datacentre. Without one, it uses the local nodes that serve.
func TestFailover(t *testing.T) {
	t.Parallel()
	local, remote := startFaulty(t), startFaulty(t)
	local.unhealthy.Store(true) // so the name n1 can only be that of the remote node
	b := startHAProxy(t, append(local.addrs, remote.addrs[0]))
	expect := func(what string, want map[string]bool) {
		t.Helper()
		eventually.Reaches(t, what+" to get all requests", func() map[string]bool { return b.servers(t.Context()) },
			func(names map[string]bool) bool { return maps.Equal(names, want) })
	}
	expect("the local nodes", map[string]bool{"n2": true, "n3": true})
	local.noQuorum.Store(true)
	expect("the remote node", map[string]bool{"n1": true})
	remote.noQuorum.Store(true)
	expect("the backup servers", map[string]bool{"n2": true, "n3": true})
}

// A pooled connection must not stay at a node that refuses its requests.
func TestFailoverClosesConnections(t *testing.T) {
	t.Parallel()
	local, remote := startFaulty(t), startFaulty(t)
	b := startHAProxy(t, append(local.addrs, remote.addrs[0]))
	pooled := b.watch(t, "tcp")
	local.noQuorum.Store(true)
	awaitClosed(t, pooled)
}

// New Redis clients must go to nodes with a majority, if there are any. The other nodes keep their clients of ordinary keys.
func TestNodesWithMajorityArePreferred(t *testing.T) {
	t.Parallel()
	f := startFaulty(t)
	b := startHAProxy(t, f.addrs)
	overTCP := func(keepsConnection bool) *balancer {
		return &balancer{client: &http.Client{Timeout: patience, Transport: &http.Transport{
			DisableKeepAlives: !keepsConnection,
			DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return b.dial(ctx, "tcp") },
		}}}
	}
	expect := func(what string, want map[string]bool) {
		t.Helper()
		eventually.Reaches(t, what+" to get all new connections", func() map[string]bool { return overTCP(false).servers(t.Context()) },
			func(names map[string]bool) bool { return maps.Equal(names, want) })
	}
	f.minority.Store(2)
	expect("the node with a majority", map[string]bool{"n3": true})
	pooled := overTCP(true)
	defer pooled.client.CloseIdleConnections()
	before := pooled.servers(t.Context())
	f.minority.Store(3)
	expect("the backup servers", map[string]bool{"n1": true, "n2": true, "n3": true})
	if after := pooled.servers(t.Context()); !maps.Equal(before, after) {
		t.Errorf("a connection has moved from %v to %v", before, after)
	}
}
