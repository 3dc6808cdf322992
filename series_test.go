package dynamo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// These are short forms of the integration scenarios of "Building Dynamo from scratch in Go". The nodes use TCP, the
// real clock and the default engine on disk. contributing/series.md lists the long forms.

func TestThreeNodeCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.put(0, "cart", "tea", nil)
	for i := range c.nodes {
		c.expectCart(i, "tea")
	}
	c.awaitReplicas("cart")
}

func TestNodeFailure(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	seen := c.put(2, "cart", "tea", nil)
	c.fail(2)
	c.expectCart(0, "tea")
	c.put(0, "cart", "milk", seen)
	c.expectCart(1, "milk")
}

func TestReadYourWrites(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	var seen *Context
	for i := range 9 {
		value := fmt.Sprint("version ", i)
		seen = c.put(i%3, "cart", value, seen, Strict())
		c.expectCart((i+1)%3, value, Strict())
	}
}

func TestFailureDetection(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.fail(2)
	c.awaitStatus(2, "dead")
	c.start(2)
	c.awaitStatus(2, "alive")
}

// Anti-entropy is off and no client reads, so only hints can deliver the missed writes.
func TestHintedHandoffDelivery(t *testing.T) {
	t.Parallel()
	const keys = 10
	c := startCluster(t, 4)
	c.fail(3)
	for i := range keys {
		c.put(i%3, fmt.Sprint("key-", i), "missed", nil, WithW(3)) // a fallback must vote for the failed owner
	}
	c.start(3)
	var holders []string
	for i := range keys {
		holders = append(holders, c.awaitReplicas(fmt.Sprint("key-", i))...)
	}
	if !slices.Contains(holders, "n4") {
		t.Error("n4 stores none of the writes that it missed")
	}
}

func TestMajorityPartition(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.network.isolate(c.nodes[2].Addr())
	c.put(0, "cart", "tea", nil)
	c.expectCart(1, "tea")
	_, err := c.nodes[2].Put(t.Context(), "other", []byte("milk"), nil, WithTimeout(200*time.Millisecond))
	if !errors.Is(err, ErrQuorum) && !errors.Is(err, ErrTimeout) {
		t.Errorf("a put in the minority returned %v; want no quorum", err)
	}
	c.network.isolate("")
	c.awaitReplicas("cart")
}

// testCluster is a cluster on the loopback interface. Its methods identify nodes by their index.
type testCluster struct {
	t       *testing.T
	dir     string
	seed    string // the address of the first node
	nodes   []*Node
	network testNetwork
}

func startCluster(t *testing.T, size int) *testCluster {
	t.Helper()
	c := &testCluster{t: t, dir: t.TempDir(), nodes: make([]*Node, size)}
	c.network.conns = make(map[string][]net.Conn)
	t.Cleanup(func() {
		var stopping sync.WaitGroup
		for i, n := range c.nodes {
			if n != nil {
				stopping.Go(func() { c.stop(i) })
			}
		}
		stopping.Wait()
	})
	for i := range size {
		c.start(i)
	}
	for i, n := range c.nodes {
		eventually.Reaches(t, "the cluster to form", n.Status, func(s Status) bool { return s.Serving && s.Layout.Stable })
		c.awaitStatus(i, "alive")
	}
	return c
}

// start starts or restarts a node on a free port.
func (c *testCluster) start(i int) {
	c.t.Helper()
	name := fmt.Sprint("n", i+1)
	config := DefaultConfig()
	config.StoragePath = filepath.Join(c.dir, name)
	config.Expect = len(c.nodes)
	config.Partitions = 16
	config.Shards = 2
	config.GossipInterval = 50 * time.Millisecond
	config.LayoutDelay = 0
	config.AntiEntropyInterval = 0
	config.Room.Enabled = false         // the disk of this machine may be nearly full
	config.RequestTimeout = time.Minute // and the machine may be busy
	config.PeerTimeout = 10 * time.Second
	listener, err := new(net.ListenConfig).Listen(c.t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	addr := listener.Addr().String()
	c.seed = cmp.Or(c.seed, addr)
	config.Seeds = []string{c.seed}
	n, err := NewNode(name, addr, config)
	if err != nil {
		c.t.Fatal(err)
	}
	options := testaccess.Options(n)
	options.Listen = func(string) (net.Listener, error) { return listener, nil }
	options.Dial = func(ctx context.Context, to string) (net.Conn, error) { return c.network.dial(ctx, addr, to) }
	if err := testaccess.Reconfigure(n, options); err != nil {
		c.t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[i] = n
	c.network.isolate("") // the node may have got its old port again
}

func (c *testCluster) stop(i int) {
	if err := c.nodes[i].Stop(); err != nil {
		c.t.Error(err)
	}
	c.nodes[i] = nil
}

// fail stops a node without letting it notify the others.
func (c *testCluster) fail(i int) {
	c.network.isolate(c.nodes[i].Addr())
	c.stop(i)
}

func (c *testCluster) put(i int, key, value string, seen *Context, options ...Option) *Context {
	c.t.Helper()
	seen, err := c.nodes[i].Put(c.t.Context(), key, []byte(value), seen, options...)
	if err != nil {
		c.t.Fatalf("put of %s through n%d: %v", key, i+1, err)
	}
	return seen
}

func (c *testCluster) expectCart(i int, want string, options ...Option) {
	c.t.Helper()
	got, err := c.nodes[i].Get(c.t.Context(), "cart", options...)
	if err != nil || len(got.Values) != 1 || string(got.Values[0].Data) != want {
		c.t.Fatalf("get of the cart through n%d: %+v, %v; want %q", i+1, got, err, want)
	}
}

// awaitStatus waits until each running node reports this status for node i.
func (c *testCluster) awaitStatus(i int, status string) {
	c.t.Helper()
	name := fmt.Sprint("n", i+1)
	for _, n := range c.nodes {
		if n != nil {
			eventually.Reaches(c.t, name+" to be "+status, n.Status, func(s Status) bool {
				return slices.ContainsFunc(s.Members, func(m Member) bool { return m.ID == name && m.Status == status })
			})
		}
	}
}

// awaitReplicas waits until three nodes store a key, and returns their names. It does not count hints, and causes no read repair.
func (c *testCluster) awaitReplicas(key string) (names []string) {
	c.t.Helper()
	holders := func() []string {
		names = nil
		for _, n := range c.nodes {
			inspect := &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}
			if testaccess.Service(n).Parts().Runtime.Do(c.t.Context(), inspect, time.Minute).Code == contract.CodeOK {
				names = append(names, n.ID())
			}
		}
		return names
	}
	eventually.Reaches(c.t, "three replicas of "+key, holders, func(names []string) bool { return len(names) == 3 })
	return names
}

// testNetwork makes the TCP connections between nodes, and can partition one node from the others.
type testNetwork struct {
	mu       sync.Mutex
	isolated string                // a node's address, or empty
	conns    map[string][]net.Conn // by the addresses of both nodes
}

func (n *testNetwork) dial(ctx context.Context, from, to string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isolated == from || n.isolated == to {
		return nil, errors.New("the network is partitioned")
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	if err == nil {
		n.conns[from] = append(n.conns[from], conn)
		n.conns[to] = append(n.conns[to], conn)
	}
	return conn, err
}

// isolate breaks the connections of the node at addr, and refuses new ones. An empty address heals the network.
func (n *testNetwork) isolate(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isolated = addr
	for _, conn := range n.conns[addr] {
		_ = conn.Close() // the node may have closed it already
	}
}
