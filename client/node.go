package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
)

// publishEvery is the number of answers after which a node's percentile is computed again.
const publishEvery = 16

// node is an address of the cluster, with its connections.
type node struct {
	addr     string
	created  time.Time // when the client was created; latencies are recorded relative to it
	links    []*link
	waitLink *link         // for watches and reads that wait; it connects when the first one comes
	nextLink atomic.Uint32 // index of the link that gets the next request, modulo len(links)
	p99      atomic.Int64  // 99th percentile of its latency in nanoseconds; 0 if not known
	// stalled: a request timed out, and the node has answered none since.
	stalled atomic.Bool
	reached atomic.Bool            // it has been connected at least once
	probed  atomic.Int64           // time of the latest probe, in nanoseconds since created
	avoided atomic.Int64           // until when guarded requests avoid it, in nanoseconds since created
	heard   atomic.Int64           // time of the latest message from it, in nanoseconds since created; 0 if there was none
	serves  atomic.Pointer[string] // see servedDatacentre
	once    sync.Once              // starts the links

	throttle, waitThrottle throttle

	// The client's mu guards the next two fields.
	cancel  context.CancelFunc // ends the links; nil before they start
	retired bool               // it is no longer in the topology

	mu         sync.Mutex // guards the fields below
	window     *latency.Window
	newAnswers int // answers since the percentile was computed
}

// put queues an attempt at one of the node's links.
func (n *node) put(a *attempt) error {
	n.once.Do(n.start)
	if a.request.isWaiter() {
		return n.putWaiter(a)
	}
	err := errDown
	first := n.nextLink.Add(1)
	for i := range uint32(len(n.links)) {
		if err = n.links[(first+i)%uint32(len(n.links))].put(a); err == nil {
			return nil
		}
	}
	return err
}

// start starts the goroutines of the links. It runs when the node is first used.
func (n *node) start() {
	c := n.links[0].client
	ctx, cancel := context.WithCancel(c.ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	n.cancel = cancel
	if c.closed || n.retired {
		cancel()
		for _, l := range n.allLinks() {
			l.fail(linkClosed, nil)
		}
		return
	}
	for _, l := range n.allLinks() {
		c.running.Go(func() { l.run(ctx) })
	}
}

// live reports whether one of the links accepts requests.
func (n *node) live() bool { return slices.ContainsFunc(n.links, (*link).live) }

// servedDatacentre returns the datacentre whose copies the node served when it was connected. It is empty if that is not
// known, or if all datacentres share their copies.
func (n *node) servedDatacentre() string {
	if s := n.serves.Load(); s != nil {
		return *s
	}
	return ""
}

// ping asks the node to show that it is alive, if it is connected.
func (n *node) ping() {
	for _, l := range n.allLinks() {
		l.ping()
	}
}

// recordLatency records that the node has answered after d.
func (n *node) recordLatency(now time.Time, d time.Duration) {
	if n.stalled.Load() {
		n.stalled.Store(false)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.window.Add(now.Sub(n.created), d)
	if n.newAnswers++; n.newAnswers < publishEvery && n.p99.Load() != 0 {
		return
	}
	n.publish(now)
}

// recordTimeout records that the node has not answered within d.
func (n *node) recordTimeout(now time.Time, d time.Duration) {
	n.stalled.Store(true)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.window.Add(now.Sub(n.created), d)
	n.publish(now)
}

// isAvoided reports whether guarded requests prefer all other nodes.
func (n *node) isAvoided() bool {
	return n.stalled.Load() || int64(time.Since(n.created)) < n.avoided.Load()
}

// publish computes the percentile that the choice of a node uses.
func (n *node) publish(now time.Time) {
	n.newAnswers = 0
	if p, ok := n.window.Percentiles(now.Sub(n.created), slowShare); ok {
		n.p99.Store(int64(max(p[0], 1)))
	}
}

// resetLatency drops the recorded latencies. They do not apply to a new connection.
func (n *node) resetLatency() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stalled.Store(false)
	n.window, n.newAnswers = latency.New(latency.Default()), 0
	n.p99.Store(0)
}

// health is the state of a node for routing. Lower is better.
type health uint8

const (
	healthy   health = iota
	suspected        // the node that sent the topology suspects it
	dead             // that node considers it dead, or the client cannot reach it
)

func healthOf(h dynamov1.NodeHealth) health {
	switch h {
	case dynamov1.NodeHealth_NODE_HEALTH_SUSPECTED:
		return suspected
	case dynamov1.NodeHealth_NODE_HEALTH_DEAD:
		return dead
	case dynamov1.NodeHealth_NODE_HEALTH_ALIVE, dynamov1.NodeHealth_NODE_HEALTH_UNSPECIFIED:
	}
	return healthy
}
