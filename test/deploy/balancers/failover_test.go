package balancers

import (
	"maps"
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
