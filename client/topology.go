package client

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"net"
	"slices"
	"sync/atomic"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// topology says which nodes own which keys in one datacentre. Apart from silent, it is immutable once it is
// installed.
type topology struct {
	cluster uint64
	layout  uint64   // comparable within a datacentre
	bits    int      // the cluster has 1<<bits partitions
	width   int      // number of owners of a partition
	owners  []uint16 // owners of partition p are owners[p*width:(p+1)*width], as indexes into nodes
	nodes   []member // of all datacentres
	given   []member // addresses given to New that no node advertises

	datacentre string                  // of the owners; empty if all datacentres share their copies
	preferred  string                  // the datacentre that the client prefers
	silent     atomic.Bool             // no node of the datacentre answers; see Client.detectSilence
	endWatch   context.CancelCauseFunc // ends the watch that has received the topology
}

// member is a node of a topology.
type member struct {
	*node      // nil if its address is not known
	addr       string
	health     health
	datacentre string // whose copies it serves; empty if that is not known
}

// parseTopology converts and checks a reply. install sets the nodes of the members later.
func parseTopology(m *dynamov1.TopologyReply) (*topology, error) {
	q := m.Partitions
	switch {
	case q == 0 || q > maxPartitions || q&(q-1) != 0:
		return nil, fmt.Errorf("the topology has %d partitions; it must have a power of two, at most %d", q, maxPartitions)
	case len(m.Nodes) == 0 || len(m.Nodes) > maxNodes:
		return nil, fmt.Errorf("the topology has %d nodes; it must have 1 to %d", len(m.Nodes), maxNodes)
	case m.Width == 0 || uint64(m.Width)*uint64(q) != uint64(len(m.Owners)):
		return nil, fmt.Errorf("the topology has %d owners for %d partitions; it must have %d for each", len(m.Owners), q, m.Width)
	}
	t := &topology{
		cluster: m.Cluster, layout: m.Layout, datacentre: m.Datacentre, bits: bits.TrailingZeros32(q), width: int(m.Width),
		owners: make([]uint16, len(m.Owners)), nodes: make([]member, len(m.Nodes)),
	}
	for i, o := range m.Owners {
		if int(o) >= len(m.Nodes) {
			return nil, fmt.Errorf("the topology has an owner with the index %d, but only %d nodes", o, len(m.Nodes))
		}
		t.owners[i] = uint16(o)
	}
	for i, n := range m.Nodes {
		if _, _, err := net.SplitHostPort(n.GetAddress()); err == nil {
			t.nodes[i].addr = n.GetAddress()
		}
		t.nodes[i].health, t.nodes[i].datacentre = healthOf(n.GetHealth()), n.GetDatacentre()
	}
	return t, nil
}

// ownersOf returns the owners of a key in order, as indexes into nodes.
func (t *topology) ownersOf(key []byte) []uint16 {
	p := int(uint64(ring.Hash(key)) >> (64 - uint(t.bits))) // a shift by 64 gives 0
	return t.owners[p*t.width : (p+1)*t.width]
}

// isHere reports whether a member serves the copies of the datacentre in use, as far as that is known.
func (t *topology) isHere(m *member) bool {
	where := m.datacentre
	if where == "" && m.node != nil {
		where = m.servedDatacentre()
	}
	return where == "" || where == t.datacentre
}

// hasAlternative reports whether a node belongs to a datacentre that the client does not prefer.
func (t *topology) hasAlternative() bool {
	return t != nil && slices.ContainsFunc(t.nodes, func(m member) bool { return m.addr != "" && m.datacentre != t.preferred })
}

// mostLive reports whether more than half of the nodes in the datacentre are alive.
func (t *topology) mostLive() bool {
	live, all := 0, 0
	for i := range t.nodes {
		if m := &t.nodes[i]; m.datacentre == t.datacentre {
			all++
			if m.health == healthy {
				live++
			}
		}
	}
	return 2*live > all
}

// needsOtherDatacentre reports whether half of the nodes in the datacentre in use are down, and there are others. A missed quorum
// is then no sign of overload, so its retry costs no budget.
func (t *topology) needsOtherDatacentre() bool { return t.hasElsewhere() && !t.mostLive() }

// greet asks a node for its cluster and its datacentre.
func greet(ctx context.Context, kv dynamov1.KVClient) (*dynamov1.TopologyReply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := kv.Watch(ctx, &dynamov1.TopologyRequest{})
	if err != nil {
		return nil, err
	}
	return stream.Recv()
}

// accept returns an error if the node that has sent hello belongs to another cluster. Its address may have been
// reassigned, and a write to another cluster would be lost.
func (l *link) accept(hello *dynamov1.TopologyReply) error {
	l.node.serves.Store(&hello.Datacentre)
	return l.client.topology.Load().checkCluster(hello.Cluster)
}

// checkCluster returns an error if cluster is not the one of the topology.
func (t *topology) checkCluster(cluster uint64) error {
	if t.cluster != cluster {
		return otherClusterError{found: cluster, own: t.cluster}
	}
	return nil
}

// otherClusterError says that a node belongs to another cluster than the client.
type otherClusterError struct{ found, own uint64 }

func (e otherClusterError) Error() string {
	return fmt.Sprintf("the node belongs to cluster %016x; this client uses cluster %016x", e.found, e.own)
}

// replaced returns why a node was refused, if it belongs to another cluster and no link for the request can be used. The client
// does not follow that cluster, which may as well be a stranger's. But to wait for a cluster that was rebuilt would never end.
func (t *topology) replaced(r *request) (why error) {
	for _, m := range slices.Concat(t.nodes, t.given) {
		if m.node == nil {
			continue
		}
		links := m.links
		if r.isWaiter() {
			links = []*link{m.waitLink}
		}
		for _, l := range links {
			if l.live() {
				return nil
			}
			why = cmp.Or(why, l.otherCluster())
		}
	}
	return why
}

// install replaces the topology unless the current one is newer. It returns an error if t
// belongs to another cluster, because one of our addresses was reassigned.
func (c *Client) install(t *topology) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before := c.topology.Load(); before != nil {
		sameLayouts := t.datacentre == before.datacentre || t.datacentre == "" // a node may learn late that its cluster is divided
		if err := before.checkCluster(t.cluster); err != nil || sameLayouts && before.layout > t.layout {
			return err
		}
	}
	if c.closed {
		return nil
	}
	used := map[string]*node{}
	for i := range t.nodes {
		m := &t.nodes[i]
		if m.addr == "" {
			continue
		}
		n := c.nodes[m.addr]
		if n == nil {
			n = c.newNode(m.addr)
		}
		m.node = n
		used[m.addr] = n
	}
	for _, n := range c.given {
		if used[n.addr] == nil {
			t.given = append(t.given, member{node: n, addr: n.addr})
		}
	}
	for addr, n := range c.nodes {
		if used[addr] == nil {
			n.retire() // its waiting requests go to other nodes
		}
	}
	c.nodes = used
	c.topology.Store(t)
	return nil
}

// retire ends the links of a node that has left the topology.
func (n *node) retire() {
	n.retired = true
	if n.cancel != nil {
		n.cancel()
	}
}

// newNode returns a node whose links have not started.
func (c *Client) newNode(addr string) *node {
	n := &node{addr: addr, created: c.created, window: latency.New(latency.Default())}
	for range c.cfg.Connections {
		n.links = append(n.links, newLink(c, n))
	}
	n.waitLink = newLink(c, n)
	return n
}
