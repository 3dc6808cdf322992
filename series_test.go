package dynamo_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// These are short forms of the integration scenarios of "Building Dynamo from scratch in Go". The nodes have the default
// engine on disk. contributing/series.md lists the long forms.

func TestThreeNodeCluster(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := formCluster(t, 3)
		c.put(0, "cart", "tea", nil)
		for i := range c.nodes {
			c.expectCart(i, "tea")
		}
		c.awaitReplicas("cart")
	})
}

func TestNodeFailure(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := formCluster(t, 3)
		seen := c.put(2, "cart", "tea", nil)
		c.fail(2)
		c.expectCart(0, "tea")
		c.put(0, "cart", "milk", seen)
		c.expectCart(1, "milk")
	})
}

func TestReadYourWrites(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := formCluster(t, 3)
		var seen *dynamo.Context
		for i := range 9 {
			value := fmt.Sprint("version ", i)
			seen = c.put(i%3, "cart", value, seen, dynamo.Strict())
			c.expectCart((i+1)%3, value, dynamo.Strict())
		}
	})
}

func TestFailureDetection(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := formCluster(t, 3)
		c.fail(2)
		c.awaitStatus(2, "dead")
		c.start(2)
		c.awaitStatus(2, "alive")
	})
}

// Anti-entropy is off and no client reads, so only hints can deliver the missed writes.
func TestHintedHandoffDelivery(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const keys = 10
		c := formCluster(t, 4)
		c.fail(3)
		for i := range keys {
			c.put(i%3, fmt.Sprint("key-", i), "missed", nil, dynamo.WithW(3)) // a fallback must vote for the failed owner
		}
		c.start(3)
		var holders []string
		for i := range keys {
			holders = append(holders, c.awaitReplicas(fmt.Sprint("key-", i))...)
		}
		if !slices.Contains(holders, "n4") {
			t.Error("n4 stores none of the writes that it missed")
		}
	})
}

func TestMajorityPartition(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := formCluster(t, 3)
		testnode.Network(t).Split([]string{machineOf(0), machineOf(1)}, []string{machineOf(2)})
		c.put(0, "cart", "tea", nil)
		c.expectCart(1, "tea")
		_, err := c.nodes[2].Put(t.Context(), "other", []byte("milk"), nil, dynamo.WithTimeout(200*time.Millisecond))
		if !errors.Is(err, dynamo.ErrQuorum) && !errors.Is(err, dynamo.ErrTimeout) {
			t.Errorf("a put in the minority returned %v; want no quorum", err)
		}
		testnode.Network(t).Heal()
		c.awaitReplicas("cart")
	})
}

// testCluster is a cluster with one machine for each node. Its methods identify nodes by their index.
type testCluster struct {
	t     *testing.T
	dir   string
	nodes []*dynamo.Node
}

func formCluster(t *testing.T, size int) *testCluster {
	t.Helper()
	c := &testCluster{t: t, dir: t.TempDir(), nodes: make([]*dynamo.Node, size)}
	for i := range size {
		c.start(i)
	}
	for i, n := range c.nodes {
		eventually.Reaches(t, "the cluster to form", n.Status, func(s dynamo.Status) bool { return s.Serving && s.Layout.Stable })
		c.awaitStatus(i, "alive")
	}
	return c
}

func machineOf(i int) string { return fmt.Sprint("127.0.0.", i+1) }

func addrOf(i int) string { return machineOf(i) + ":7171" }

// start starts or restarts a node.
func (c *testCluster) start(i int) {
	c.t.Helper()
	name := fmt.Sprint("n", i+1)
	config := dynamo.DefaultConfig()
	config.StoragePath = filepath.Join(c.dir, name)
	config.Expect = len(c.nodes)
	config.Seeds = []string{addrOf(0)}
	config.Partitions = 16
	config.Shards = 2
	config.AntiEntropyInterval = 0
	config.Room.Enabled = false // the disk of this machine may be nearly full
	testnode.Network(c.t).PowerOn(machineOf(i))
	c.nodes[i] = testnode.StartAt(c.t, name, addrOf(i), config)
}

// fail stops a node without letting it notify the others.
func (c *testCluster) fail(i int) {
	c.t.Helper()
	testnode.Network(c.t).PowerOff(machineOf(i))
	if err := c.nodes[i].Stop(); err != nil {
		c.t.Error(err)
	}
	c.nodes[i] = nil
}

func (c *testCluster) put(i int, key, value string, seen *dynamo.Context, options ...dynamo.Option) *dynamo.Context {
	c.t.Helper()
	seen, err := c.nodes[i].Put(c.t.Context(), key, []byte(value), seen, options...)
	if err != nil {
		c.t.Fatalf("put of %s through n%d: %v", key, i+1, err)
	}
	return seen
}

func (c *testCluster) expectCart(i int, want string, options ...dynamo.Option) {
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
			eventually.Reaches(c.t, name+" to be "+status, n.Status, func(s dynamo.Status) bool {
				return slices.ContainsFunc(s.Members, func(m dynamo.Member) bool { return m.ID == name && m.Status == status })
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
