package client

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// slowShare is the percentile of a node's latency that routing compares.
	slowShare = 0.99

	// A node is clearly slower than another one if its percentile is more than slowFactor
	// times as high and more than slowSlack higher. Smaller differences are noise, and
	// reacting to them would send all requests to one node.
	slowFactor = 2
	slowSlack  = 5 * time.Millisecond

	// probeEvery is how often a skipped owner gets an extra read, whose answer is only
	// measured. After a hundred of them its latency is known.
	probeEvery = 100 * time.Millisecond
)

// pick returns the node that gets the next attempt of the request, or nil if all have been tried. For a guarded request,
// avoided nodes come even after dead ones, because the topology may be from a node that is cut off from all others.
func (c *Client) pick(r *request) *node {
	if r.via != nil && !slices.Contains(r.tried, r.via) {
		return r.via
	}
	if r.onlyVia {
		return nil
	}
	if r.Op.IsGuarded() {
		r.choosy = true
		n := c.pickUsable(r)
		if r.choosy = false; n != nil {
			return n
		}
	}
	return c.pickUsable(r)
}

// avoid makes guarded requests avoid some nodes for a while, if r is such a request.
func (r *request) avoid(nodes ...*node) {
	if !r.Op.IsGuarded() {
		return
	}
	for _, n := range nodes {
		n.avoided.Store(int64(time.Since(n.created) + avoidFor))
	}
}

// pickUsable returns the best usable node, or nil. Live nodes of other datacentres come after those of the datacentre in
// use, and before dead ones.
func (c *Client) pickUsable(r *request) *node {
	t := c.topology.Load()
	owners := t.ownersOf(r.routeKey())
	if !t.silent.Load() {
		if len(r.tried) > 0 && !r.tried[len(r.tried)-1].reached.Load() {
			// Other advertised addresses may be unreachable as well.
			if n := t.pickGiven(r, true, suspected); n != nil {
				return n
			}
		}
		if n := c.pickOwner(t, owners, r); n != nil {
			return n
		}
		if n := t.pickAny(r, true, suspected); n != nil {
			return n
		}
	}
	if n := t.pickAny(r, false, suspected); n != nil {
		return n
	}
	for _, i := range owners { // even dead ones
		if m := &t.nodes[i]; m.usable(r) {
			return m.node
		}
	}
	if n := t.pickAny(r, true, dead); n != nil {
		return n
	}
	return t.pickAny(r, false, dead)
}

// pickAny returns any node in the datacentre in use or, if here is false, in another one. Its health must be most or
// better.
func (t *topology) pickAny(r *request, here bool, most health) *node {
	from := rand.IntN(len(t.nodes))
	for i := range t.nodes {
		if m := &t.nodes[(from+i)%len(t.nodes)]; m.usable(r) && m.currentHealth() <= most && t.isHere(m) == here {
			return m.node
		}
	}
	return t.pickGiven(r, here, most)
}

// routeKey returns the key whose owners get the request. The pages of a list go to different nodes.
func (r *request) routeKey() []byte {
	if r.Op.IsList() {
		return []byte(r.At)
	}
	if r.Collection != nil {
		return []byte(*r.Collection)
	}
	return r.key
}

// pickGiven returns the healthiest node at an address that was given to New and that no
// node advertises. See pickAny. The order depends on the key only, so that successive
// overwrites have the same coordinator.
func (t *topology) pickGiven(r *request, here bool, most health) *node {
	if len(t.given) == 0 {
		return nil
	}
	from := int(uint64(ring.Hash(r.routeKey())) % uint64(len(t.given)))
	for h := healthy; h <= most; h++ {
		for i := range t.given {
			if m := &t.given[(from+i)%len(t.given)]; m.usable(r) && m.currentHealth() == h && t.isHere(m) == here {
				return m.node
			}
		}
	}
	return nil
}

// keepsCoordinator reports whether all such requests for a key should go to the same owner. Different owners would leave
// siblings after overwrites, store one share of a counter each, or outbid each other for a guarded key.
func (r *request) keepsCoordinator() bool {
	return r.Overwrite || r.Op.Base() == clientop.OpUpdate || r.Op.IsGuarded()
}

// pickOwner returns the first of the healthiest owners that is not clearly slower than
// another one. It ignores the latency if the request keeps its coordinator.
// It returns nil if all owners are dead.
func (c *Client) pickOwner(t *topology, owners []uint16, r *request) *node {
	best, fastest := suspected, int64(math.MaxInt64)
	for _, i := range owners {
		m := &t.nodes[i]
		if !m.usable(r) || m.currentHealth() > best {
			continue
		}
		if h := m.currentHealth(); h < best {
			best, fastest = h, math.MaxInt64
		}
		if p := m.p99.Load(); p > 0 {
			fastest = min(fastest, p)
		}
	}
	for _, i := range owners {
		m := &t.nodes[i]
		if !m.usable(r) || m.currentHealth() > best || !r.keepsCoordinator() && clearlySlower(m.p99.Load(), fastest) {
			continue
		}
		c.probeOthers(t, owners, m, r)
		return m.node
	}
	return nil
}

// probeOthers measures the latency of owners that were skipped: those before the chosen
// one, and those that might be faster.
func (c *Client) probeOthers(t *topology, owners []uint16, chosen *member, r *request) {
	after := false // i is after the chosen owner
	for _, i := range owners {
		m := &t.nodes[i]
		switch {
		case m == chosen:
			after = true
			if m.p99.Load() <= int64(slowSlack) {
				return // no owner can be clearly faster
			}
		case m.untried(r) && m.live() && (!after || m.health == healthy):
			c.probe(m.node, r)
		}
	}
}

func clearlySlower(p, fastest int64) bool {
	return fastest < p/slowFactor && fastest+int64(slowSlack) < p
}

// usable reports whether the request may go to the node. During a cut a guarded request avoids nodes that have stalled,
// because a refusal at once is better than an unknown outcome at the timeout.
func (m *member) usable(r *request) bool {
	return m.untried(r) && (r.noMajority == nil || !m.stalled.Load()) && (!r.choosy || !m.isAvoided())
}

// untried reports whether the node has an address, and has not got the request since its latest pause.
func (m *member) untried(r *request) bool { return m.node != nil && !slices.Contains(r.tried, m.node) }

// currentHealth returns the node's health, including what this client has observed.
func (m *member) currentHealth() health {
	switch {
	case !m.live():
		return dead
	case m.stalled.Load():
		return max(m.health, suspected)
	}
	return m.health
}

// probe sends a read of the request's key to a node that was skipped, at most once in
// probeEvery. A list has no key.
func (c *Client) probe(n *node, r *request) {
	now, last := int64(time.Since(c.created)), n.probed.Load()
	if r.Op.IsList() || now-last < int64(probeEvery) || !n.probed.CompareAndSwap(last, now) {
		return
	}
	p := &request{key: slices.Clone(r.routeKey()), deadline: r.deadline, answers: make(chan *attempt, 1)}
	p.Op = clientop.OpGet
	_ = n.put(p.attempt(n)) // whether it is sent and answered does not matter
}

// budget is the retry budget. It limits retries that add load to an overloaded cluster to a
// tenth of the requests, and to a hundred at once. Large requests count as several.
type budget struct{ spent atomic.Int64 } // in tenths of a small retry

const (
	retryCost = 10
	maxSpent  = 100 * retryCost

	// smallBytes is the unit of a request's weight, in bytes of its value.
	smallBytes = 32 << 10
)

// weight returns the number of small requests that this one counts as.
func (r *request) weight() int64 { return 1 + int64(r.valueBytes()/smallBytes) }

// earn adds a finished request to the budget.
func (b *budget) earn(r *request) {
	if spent := b.spent.Load(); spent > 0 {
		b.spent.Add(-min(r.weight(), spent))
	}
}

// spend reports whether a request may be repeated, and charges the budget for it.
func (b *budget) spend(r *request) bool {
	cost := min(r.weight()*retryCost, maxSpent) // even the largest request may be repeated sometimes
	if b.spent.Add(cost) <= maxSpent {
		return true
	}
	b.spent.Add(-cost)
	return false
}
