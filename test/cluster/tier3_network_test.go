//go:build tier3

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"
)

// network is a router with several hosts, all in network namespaces. The router can silently drop
// packets from one host to another, in one direction or both. Clients are at the router, so they
// can always reach every host.
type network struct {
	t      *testing.T
	router *namespace
	hosts  []*namespace
	cuts   map[[2]int]bool // links that drop packets, by sender and receiver
}

// routerAddr is the address of the router, from which clients connect.
const routerAddr = "10.99.0.254"

func hostAddr(i int) string   { return fmt.Sprintf("10.99.0.%d", i+1) }
func hostDevice(i int) string { return fmt.Sprintf("host%d", i+1) }

// newNetwork creates a network with that many hosts.
func newNetwork(t *testing.T, machines int) *network {
	t.Helper()
	n := &network{t: t, cuts: make(map[[2]int]bool)}
	n.router = n.namespace()
	n.must(n.router.forward())
	n.ip(n.router, "link", "set", "lo", "up")
	n.ip(n.router, "addr", "add", routerAddr+"/32", "dev", "lo")
	for i := range machines {
		h := n.namespace()
		n.hosts = append(n.hosts, h)
		n.ip(n.router, "link", "add", hostDevice(i), "type", "veth", "peer", "name", "eth0", "netns", h.path())
		n.ip(n.router, "link", "set", hostDevice(i), "up")
		n.ip(n.router, "route", "add", hostAddr(i), "dev", hostDevice(i), "src", routerAddr)
		n.ip(h, "link", "set", "lo", "up")
		n.ip(h, "addr", "add", hostAddr(i)+"/32", "dev", "eth0")
		n.ip(h, "link", "set", "eth0", "up")
		n.ip(h, "route", "add", routerAddr, "dev", "eth0")
		n.ip(h, "route", "add", "default", "via", routerAddr)
	}
	return n
}

// probeNamespaces returns why newNetwork would fail on this machine, or nil.
func probeNamespaces() error {
	n, err := newNamespace()
	if err != nil {
		return err
	}
	defer n.close()
	return errors.Join(n.forward(), n.run("ip", "link", "add", hostDevice(0), "type", "veth", "peer", "name", "eth0"))
}

func (n *network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// namespace creates a namespace that ends with the test.
func (n *network) namespace() *namespace {
	n.t.Helper()
	made, err := newNamespace()
	n.must(err)
	n.t.Cleanup(made.close)
	return made
}

func (n *network) ip(in *namespace, args ...string) {
	n.t.Helper()
	n.must(in.run("ip", args...))
}

// cut drops packets from one host to another.
func (n *network) cut(from, to int) { n.rule("add", from, to) }

// rule adds or deletes the routing rule that drops the packets of a link.
func (n *network) rule(what string, from, to int) {
	n.t.Helper()
	if link := [2]int{from, to}; n.cuts[link] == (what == "del") {
		n.ip(n.router, "rule", what, "iif", hostDevice(from), "to", hostAddr(to), "blackhole")
		n.cuts[link] = what == "add"
	}
}

// split drops all packets between the given hosts and the others.
func (n *network) split(side ...int) {
	n.t.Helper()
	in := make(map[int]bool)
	for _, i := range side {
		in[i] = true
	}
	for a := range n.hosts {
		for b := range n.hosts {
			if in[a] != in[b] {
				n.cut(a, b)
			}
		}
	}
}

// heal removes all rules that drop packets.
func (n *network) heal() {
	n.t.Helper()
	for a := range n.hosts {
		for b := range n.hosts {
			if n.cuts[[2]int{a, b}] {
				n.rule("del", a, b)
			}
		}
	}
}

// dial connects from the router to a host.
func (n *network) dial(ctx context.Context, addr string) (c net.Conn, err error) {
	n.router.do(func() {
		var d net.Dialer
		c, err = d.DialContext(ctx, "tcp", addr)
	})
	return c, err
}

// client returns an HTTP client at the router.
func (n *network) client() *http.Client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return n.dial(ctx, addr) }
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64}
	n.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: 2 * patientRequest}
}
