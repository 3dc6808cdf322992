package client_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// places is a fake cluster with three nodes in each of two datacentres, eu and us. All nodes of a datacentre own all
// its keys.
type places struct {
	network *memconn.Network
	nodes   map[string]*placedNode // by host

	mu      sync.Mutex
	changed chan struct{} // closed and replaced when one of the fields below changes
	divided bool          // each datacentre has its own copies
	down    string        // the datacentre whose processes are dead, or nothing
	dead    []string      // hosts that the topology shows as dead
	conns   map[net.Conn]string
}

// placedNode is a node of a datacentre.
type placedNode struct {
	*fakeNode
	places     *places
	datacentre string
}

// startPlaces starts a cluster. answer returns the replies of all nodes.
func startPlaces(t *testing.T, divided bool, answer func(datacentre string, r *dynamov1.Request) *dynamov1.Reply) *places {
	t.Helper()
	p := &places{network: memconn.New(), nodes: map[string]*placedNode{}, changed: make(chan struct{}), divided: divided, conns: map[net.Conn]string{}}
	for _, dc := range []string{"eu", "us"} {
		for i := range 3 {
			host := fmt.Sprint(dc, i+1)
			n := &placedNode{places: p, datacentre: dc, fakeNode: &fakeNode{addr: host + ":7171", more: make(chan struct{})}}
			n.topology = p.topology(dc)
			n.answer = func(r *dynamov1.Request) *dynamov1.Reply { return answer(dc, r) }
			p.nodes[host] = n
			serveOn(t, p.network, n, n.fakeNode)
		}
	}
	return p
}

// topology returns the topology that the nodes of a datacentre send. The layouts of eu have higher numbers.
func (p *places) topology(datacentre string) *dynamov1.TopologyReply {
	out := &dynamov1.TopologyReply{Layout: 3, Partitions: 2, Replicas: 3, Width: 3, Owners: []uint32{1, 2, 0, 0, 1, 2}}
	for _, host := range []string{"eu1", "eu2", "eu3", "us1", "us2", "us3"} {
		n := &dynamov1.TopologyNode{Id: host, Address: host + ":7171"}
		if p.divided {
			n.Datacentre = host[:2]
		}
		if slices.Contains(p.dead, host) {
			n.Health = dynamov1.NodeHealth_NODE_HEALTH_DEAD
		}
		out.Nodes = append(out.Nodes, n)
	}
	if !p.divided {
		return out
	}
	out.Datacentre = datacentre
	if datacentre == "us" {
		for i := range out.Owners {
			out.Owners[i] += 3
		}
	} else {
		out.Layout = 9
	}
	return out
}

func (n *placedNode) Watch(_ *dynamov1.TopologyRequest, stream grpc.ServerStreamingServer[dynamov1.TopologyReply]) error {
	for {
		n.places.mu.Lock()
		topology, changed := n.places.topology(n.datacentre), n.places.changed
		n.places.mu.Unlock()
		if err := stream.Send(topology); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-stream.Context().Done():
			return nil
		}
	}
}

// change changes the cluster and lets the nodes send their topology again.
func (p *places) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	close(p.changed)
	p.changed = make(chan struct{})
}

// farAway is how long it takes to connect to us: two round trips.
const farAway = 160 * time.Millisecond

// dial connects like a client in eu. The connections to dead processes are refused.
func (p *places) dial(ctx context.Context, addr string) (net.Conn, error) {
	p.mu.Lock()
	down := p.down != "" && strings.HasPrefix(addr, p.down)
	p.mu.Unlock()
	if down {
		return nil, syscall.ECONNREFUSED
	}
	if strings.HasPrefix(addr, "us") {
		select {
		case <-time.After(farAway):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	conn, err := p.network.Dialer("here")(ctx, addr)
	if err == nil {
		p.mu.Lock()
		p.conns[conn] = addr
		p.mu.Unlock()
	}
	return conn, err
}

// kill ends the processes of a datacentre.
func (p *places) kill(datacentre string) {
	p.change(func() {
		p.down = datacentre
		for conn, addr := range p.conns {
			if strings.HasPrefix(addr, datacentre) {
				_ = conn.Close()
				delete(p.conns, conn)
			}
		}
	})
}

// cut cuts the network between the client and a datacentre.
func (p *places) cut(datacentre string) {
	p.network.Split([]string{"here"}, []string{datacentre + "1", datacentre + "2", datacentre + "3"})
}

// heal ends all faults.
func (p *places) heal() {
	p.change(func() { p.down = "" })
	p.network.Heal()
}

// connect returns a client that prefers a datacentre.
func (p *places) connect(t *testing.T, datacentre string, addrs ...string) *client.Client {
	t.Helper()
	cfg := client.DefaultConfig()
	cfg.Datacentre, cfg.Dial = datacentre, p.dial
	c, err := client.New(t.Context(), addrs, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// puts returns the number of puts that the nodes of a datacentre have got.
func (p *places) puts(datacentre string) (all int) {
	for _, n := range p.nodes {
		if n.datacentre == datacentre {
			all += len(n.puts())
		}
	}
	return all
}

// inUse returns the datacentres that get puts during a second. There must be a load.
func (p *places) inUse() string {
	eu, us := p.puts("eu"), p.puts("us")
	time.Sleep(time.Second)
	switch eu, us = p.puts("eu")-eu, p.puts("us")-us; {
	case us == 0 && eu > 0:
		return "eu"
	case eu == 0 && us > 0:
		return "us"
	}
	return fmt.Sprintf("eu %d times and us %d times", eu, us)
}

// servedBy returns the host that gets the next overwrite.
func (p *places) servedBy(t *testing.T, c *client.Client) string {
	t.Helper()
	before := map[string]int{}
	for host, n := range p.nodes {
		before[host] = len(n.puts())
	}
	if _, err := c.Put(t.Context(), key, nil, nil, client.Overwrite()); err != nil {
		t.Fatal(err)
	}
	var hosts []string
	for host, n := range p.nodes {
		if len(n.puts()) > before[host] {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return strings.Join(hosts, " ")
}

func succeedsAnywhere(_ string, r *dynamov1.Request) *dynamov1.Reply { return succeeds(r) }

// TestPreferredDatacentre checks that requests go to the first owner in the configured datacentre, or in that of the
// first node that answers.
func TestPreferredDatacentre(t *testing.T) {
	for _, test := range []struct{ prefers, seed, want string }{
		{"", "eu2", "eu1"},
		{"", "us2", "us1"},
		{"eu", "us3", "eu1"},
		{"us", "eu3", "us1"},
		{"nowhere", "us3", ""}, // any
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startPlaces(t, true, succeedsAnywhere)
			c := p.connect(t, test.prefers, test.seed+":7171")
			defer c.Close()
			for range 3 {
				if got := p.servedBy(t, c); test.want != "" && got != test.want {
					t.Errorf("a client that prefers %q and knows %s asks %s; want %s", test.prefers, test.seed, got, test.want)
				}
				time.Sleep(20 * time.Second)
			}
		})
	}
}

// The last node of a datacentre answers, but has no quorum. More requests than the retry budget allows must go on elsewhere.
func TestLastNodeOfADatacentre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPlaces(t, true, func(datacentre string, r *dynamov1.Request) *dynamov1.Reply {
			if datacentre == "us" {
				return succeeds(r)
			}
			return fails(dynamov1.Reason_REASON_QUORUM, dynamov1.WriteOutcome_WRITE_OUTCOME_UNKNOWN)(r)
		})
		p.change(func() { p.dead = []string{"eu2", "eu3"} })
		c := p.connect(t, "eu", "eu1:7171")
		defer c.Close()
		for i := range 200 {
			if _, err := c.Put(t.Context(), key, nil, nil); err != nil {
				t.Fatalf("put %d: %v", i, err)
			}
		}
	})
}

// TestDivision divides a cluster. Clients must then use their own datacentre.
func TestDivision(t *testing.T) {
	for _, test := range []struct{ prefers, seed string }{{"", "us2"}, {"us", "eu2"}} {
		synctest.Test(t, func(t *testing.T) {
			p := startPlaces(t, false, succeedsAnywhere)
			c := p.connect(t, test.prefers, test.seed+":7171")
			defer c.Close()
			if got := p.servedBy(t, c); got != "eu1" {
				t.Errorf("before the division %s is asked; want the first owner, eu1", got)
			}
			p.change(func() { p.divided = true })
			time.Sleep(20 * time.Second)
			if got := p.servedBy(t, c); got != "us1" {
				t.Errorf("a client that prefers %q and knows %s asks %s; want us1", test.prefers, test.seed, got)
			}
		})
	}
}

// TestDatacentreFails lets a whole datacentre fail under load. All requests, also those under way, must go on in the
// other one within a second. The client must return when the first one has been back for some time, and not before.
func TestDatacentreFails(t *testing.T) {
	long.Only(t)
	for name, fail := range map[string]func(*places, string){"killed": (*places).kill, "cut off": (*places).cut} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testDatacentreFails(t, fail) })
		})
	}
}

func testDatacentreFails(t *testing.T, fail func(*places, string)) {
	p := startPlaces(t, true, func(datacentre string, r *dynamov1.Request) *dynamov1.Reply {
		if datacentre == "eu" && string(r.GetPut().GetKey()) == "held" {
			return nil // the put is under way when the datacentre fails
		}
		return succeeds(r)
	})
	c := p.connect(t, "eu", "eu1:7171")
	defer c.Close()
	stop := make(chan struct{})
	var callers sync.WaitGroup
	slowest := make([]time.Duration, 8)
	for i := range slowest {
		callers.Go(func() {
			for {
				began := time.Now()
				if _, err := c.Put(t.Context(), fmt.Sprint(i), nil, nil); err != nil {
					t.Errorf("a put: %v", err)
				}
				slowest[i] = max(slowest[i], time.Since(began))
				select {
				case <-stop:
					return
				case <-time.After(10 * time.Millisecond):
				}
			}
		})
	}
	time.Sleep(time.Second)
	if n := p.puts("us"); n > 0 {
		t.Errorf("us got %d puts while eu was well", n)
	}
	held := make(chan error)
	go func() {
		_, err := c.Put(t.Context(), "held", nil, nil)
		held <- err
	}()
	time.Sleep(100 * time.Millisecond)
	failed := time.Now()
	fail(p, "eu")
	if err := <-held; err != nil || time.Since(failed) > time.Second {
		t.Errorf("the put under way ends %v after the failure: %v", time.Since(failed), err)
	}
	if ids := p.heldIDs(); len(ids) < 2 || slices.ContainsFunc(ids, func(id []byte) bool { return !bytes.Equal(id, ids[0]) }) {
		t.Errorf("the put under way has the write IDs %x; want one ID in both datacentres", ids)
	}
	time.Sleep(5 * time.Second)
	if got := p.inUse(); got != "us" {
		t.Errorf("%s is asked while eu is gone", got)
	}
	for _, up := range []time.Duration{3 * time.Second, 30 * time.Second} { // short at first, which must not count
		p.heal()
		time.Sleep(up)
		want := map[bool]string{true: "eu", false: "us"}[up > 10*time.Second]
		if got := p.inUse(); got != want {
			t.Errorf("%s is asked when eu has been back for %v; want %s", got, up, want)
		}
		if want == "us" {
			fail(p, "eu")
			time.Sleep(10 * time.Second)
		}
	}
	close(stop)
	callers.Wait()
	if most := slices.Max(slowest); most > 1100*time.Millisecond { // two attempts run out before the third one succeeds
		t.Errorf("the slowest put took %v", most)
	}
}

// TestSilentDatacentre cuts off a datacentre while the client is idle. A single request must go on in the other one.
func TestSilentDatacentre(t *testing.T) {
	for _, idle := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			p := startPlaces(t, true, succeedsAnywhere)
			c := p.connect(t, "", "eu1:7171")
			defer c.Close()
			if got := p.servedBy(t, c); got != "eu1" {
				t.Errorf("%s is asked", got)
			}
			p.cut("eu")
			time.Sleep(idle)
			began := time.Now()
			got := p.servedBy(t, c)
			if took := time.Since(began); !strings.HasPrefix(got, "us") || took > time.Second {
				t.Errorf("after %v the request goes to %s and takes %v", idle, got, took)
			}
		})
	}
}

// TestSlowNodeIsNoSilence lets the first owner hang. The client must stay in its datacentre.
func TestSlowNodeIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPlaces(t, true, succeedsAnywhere)
		c := p.connect(t, "", "eu2:7171")
		defer c.Close()
		p.network.Split([]string{"here"}, []string{"eu1"})
		for range 20 {
			if got := p.servedBy(t, c); !strings.HasPrefix(got, "eu") {
				t.Errorf("%s is asked", got)
			}
			time.Sleep(time.Second)
		}
	})
}

// heldIDs returns the write IDs of all attempts for the key "held".
func (p *places) heldIDs() (ids [][]byte) {
	for _, n := range p.nodes {
		for _, r := range n.puts() {
			if string(r.GetPut().GetKey()) == "held" {
				ids = append(ids, r.GetPut().WriteId)
			}
		}
	}
	return ids
}
