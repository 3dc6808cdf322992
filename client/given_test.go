package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// TestGivenAddressesServe uses nodes whose advertised addresses the client cannot reach at
// first, as in a container network with mapped ports. All requests must then go to the
// addresses given to New, and only the first one may wait. When the advertised addresses
// can be reached, requests go to the owners.
func TestGivenAddressesServe(t *testing.T) {
	for name, unreachable := range map[string]func(context.Context) error{
		"no such host": func(context.Context) error { return errors.New("no such host") },
		"no answer":    func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testGivenAddresses(t, unreachable) })
		})
	}
}

func testGivenAddresses(t *testing.T, unreachable func(context.Context) error) {
	network := memconn.New()
	topology := &dynamov1.TopologyReply{Layout: 1, Partitions: 1, Replicas: 3, Width: 3, Owners: []uint32{0, 1, 2}}
	nodes := map[string]*watchedNode{}
	for _, n := range []string{"n1", "n2", "n3", "n4", "n5", "n6"} {
		topology.Nodes = append(topology.Nodes, &dynamov1.TopologyNode{Id: n, Address: n + ".inner:7171"})
		for _, addr := range []string{n + ".inner:7171", n + ".outer:7171"} {
			nodes[addr] = &watchedNode{fakeNode: &fakeNode{addr: addr, topology: topology, answer: succeeds, more: make(chan struct{})}}
			nodes[addr].serve(t, network)
		}
	}
	var joined atomic.Bool
	cfg, dial := client.DefaultConfig(), network.Dialer("here")
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if strings.Contains(addr, "inner") && !joined.Load() {
			return nil, unreachable(ctx)
		}
		return dial(ctx, addr)
	}
	c, err := client.New(t.Context(), []string{"n2.outer:7171", "n3.outer:7171"}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	put := func() time.Duration {
		began := time.Now()
		if _, err := c.Put(t.Context(), key, nil, nil, client.Overwrite()); err != nil {
			t.Fatal(err)
		}
		return time.Since(began)
	}
	if took := put(); took > 300*time.Millisecond {
		t.Errorf("the first put took %v", took)
	}
	for range 5 { // each attempt to reach another owner delays one put
		put()
	}
	for range 100 {
		if took := put(); took > 5*time.Millisecond {
			t.Fatalf("a put took %v", took)
		}
	}
	one, other := len(nodes["n2.outer:7171"].puts()), len(nodes["n3.outer:7171"].puts())
	if one+other != 106 || min(one, other) != 0 {
		t.Errorf("the overwrites of a key went to two nodes, %d and %d of them", one, other)
	}
	joined.Store(true)
	time.Sleep(10 * time.Second)
	put()
	if len(nodes["n1.inner:7171"].puts()) != 1 {
		t.Error("the first owner can be reached, and was not asked")
	}
}

// TestGivenAddressesOfDatacentres uses nodes of two datacentres that advertise unreachable addresses. Requests must go
// to the given address in the preferred datacentre, and to the other one when that is cut off.
func TestGivenAddressesOfDatacentres(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memconn.New()
		nodes := map[string]*watchedNode{}
		for i, dc := range []string{"eu", "us"} {
			topology := &dynamov1.TopologyReply{Layout: 1, Partitions: 1, Replicas: 1, Width: 1, Owners: []uint32{uint32(i)}, Datacentre: dc}
			for _, name := range []string{"eu", "us"} {
				topology.Nodes = append(topology.Nodes, &dynamov1.TopologyNode{Id: name, Address: name + ".inner:7171", Datacentre: name})
			}
			nodes[dc] = &watchedNode{fakeNode: &fakeNode{addr: dc + ".outer:7171", topology: topology, answer: succeeds, more: make(chan struct{})}}
			nodes[dc].serve(t, network)
		}
		cfg := client.DefaultConfig()
		cfg.Datacentre, cfg.Dial = "eu", network.Dialer("here")
		c, err := client.New(t.Context(), []string{"eu.outer:7171", "us.outer:7171"}, cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		put := func(n int) (eu, us int) {
			eu, us = len(nodes["eu"].puts()), len(nodes["us"].puts())
			for i := range n {
				if _, err := c.Put(t.Context(), fmt.Sprint(i), nil, nil); err != nil {
					t.Error(err)
				}
			}
			return len(nodes["eu"].puts()) - eu, len(nodes["us"].puts()) - us
		}
		put(20) // the first ones find out where the addresses belong
		if eu, us := put(20); eu != 20 || us != 0 {
			t.Errorf("eu got %d puts, and us %d", eu, us)
		}
		network.Split([]string{"here"}, []string{"eu.outer"})
		put(1)
		if eu, us := put(20); eu != 0 || us != 20 {
			t.Errorf("without eu, it got %d puts, and us %d", eu, us)
		}
	})
}

// TestOtherClustersGetNoRequests checks that the client sends nothing to a node of another
// cluster that has taken over an address.
func TestOtherClustersGetNoRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memconn.New()
		start := func(addr string, cluster uint64) *watchedNode {
			topology := &dynamov1.TopologyReply{
				Cluster: cluster, Layout: 1, Partitions: 1, Replicas: 2, Width: 2, Owners: []uint32{0, 1},
				Nodes: []*dynamov1.TopologyNode{{Id: "n1", Address: "n1:7171"}, {Id: "n2", Address: "n2:7171"}},
			}
			n := &watchedNode{fakeNode: &fakeNode{addr: addr, topology: topology, answer: succeeds, more: make(chan struct{})}}
			n.serve(t, network)
			return n
		}
		stranger, ourNode := start("n1:7171", 8), start("n2:7171", 7)
		cfg := client.DefaultConfig()
		cfg.Dial = network.Dialer("here")
		c, err := client.New(t.Context(), []string{"n2:7171"}, cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for range 10 {
			if _, err := c.Put(t.Context(), key, nil, nil, client.Overwrite()); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
		}
		if asked := len(stranger.requests()); asked > 0 || len(ourNode.puts()) != 10 {
			t.Errorf("the other cluster got %d requests, and ours %d of 10", asked, len(ourNode.puts()))
		}
	})
}
