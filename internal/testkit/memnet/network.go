package memnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/transport"
)

// Network connects the transports that it has created. It is safe for concurrent use. A
// fault affects all later messages.
type Network struct {
	mu       sync.Mutex
	nodes    map[string]*Transport // transports that listen, by address
	names    map[string]string     // addresses that point to other addresses; see Point
	cut      map[link]bool
	isolated map[string]bool
	loss     float64
	rng      *rand.Rand // decides which envelopes are lost
}

// link is one direction between two addresses.
type link struct{ from, to string }

// New returns a network without faults. seed decides which envelopes it loses later, but
// the order also depends on the goroutines.
func New(seed uint64) *Network {
	return &Network{
		nodes:    map[string]*Transport{},
		names:    map[string]string{},
		cut:      map[link]bool{},
		isolated: map[string]bool{},
		rng:      core.Stream(seed, "memnet"),
	}
}

// Transport returns a transport that listens on addr until it is closed. addr is any text
// that is not empty. mono is the monotonic time of the node.
func (n *Network) Transport(addr string, h transport.Handler, mono func() time.Duration) (*Transport, error) {
	if addr == "" {
		return nil, errors.New("memnet: the address is empty; use any other text")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[addr] != nil {
		return nil, fmt.Errorf("memnet: address %s is in use; close its transport first", addr)
	}
	t := newTransport(n, addr, h, mono)
	n.nodes[addr] = t
	return t, nil
}

// Point makes the address name point to the node at addr, like a DNS record. Existing
// senders continue to use the old address until its node has gone or Redial is called.
func (n *Network) Point(name, addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = addr
}

// resolve returns the address that addr points to.
func (n *Network) resolve(addr string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if to, ok := n.names[addr]; ok {
		return to
	}
	return addr
}

// Cut drops all messages between a and b, in both directions.
func (n *Network) Cut(a, b string) {
	n.CutOneWay(a, b)
	n.CutOneWay(b, a)
}

// CutOneWay drops all messages in one direction.
func (n *Network) CutOneWay(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[link{from, to}] = true
}

// Isolate drops all messages from and to addr.
func (n *Network) Isolate(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isolated[addr] = true
}

// Lose drops each envelope with the probability p.
func (n *Network) Lose(p float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = p
}

// Heal ends all cuts, isolations and losses.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	clear(n.isolated)
	n.loss = 0
}

// Inject delivers b to the node at addr as if a peer had sent it. It returns the node's
// error, if any.
func (n *Network) Inject(addr string, b []byte) error {
	n.mu.Lock()
	to := n.nodes[addr]
	n.mu.Unlock()
	if to == nil || !to.enter() {
		return fmt.Errorf("memnet: no node listens on %s", addr)
	}
	defer to.inbound.Done()
	return to.receive(b)
}

// fate is the result of a message.
type fate int

const (
	arrives fate = iota
	lost         // dropped by a fault
	refused      // no node listens
)

// route decides what happens to a message. left has the envelopes that are not lost. If the
// fate is arrives, the caller must call inbound.Done of the receiver.
func (n *Network) route(l link, envelopes []core.Envelope) (to *Transport, left []core.Envelope, f fate) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[l] || n.isolated[l.from] || n.isolated[l.to] {
		return nil, nil, lost
	}
	if to = n.nodes[l.to]; to == nil || !to.enter() {
		return nil, envelopes, refused
	}
	left = envelopes
	if n.loss > 0 {
		left = left[:0]
		for i := range envelopes {
			if n.rng.Float64() >= n.loss {
				left = append(left, envelopes[i])
			}
		}
	}
	if len(left) == 0 {
		to.inbound.Done()
		return nil, nil, lost
	}
	return to, left, arrives
}

// leave removes t from the network.
func (n *Network) leave(t *Transport) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[t.addr] == t {
		delete(n.nodes, t.addr)
	}
}
