package client

import "time"

// Addrs returns the addresses of all nodes in the topology, and the number of owners of a
// partition.
func Addrs(c *Client) (addrs []string, width int) {
	t := c.topology.Load()
	for _, m := range t.nodes {
		addrs = append(addrs, m.addr)
	}
	return addrs, t.width
}

// Connect starts the connections to all nodes without a request, and reports whether all of them are open.
func Connect(c *Client) bool {
	allOpen := true
	for _, m := range c.topology.Load().nodes {
		m.once.Do(m.start)
		for _, l := range m.links {
			signal(l.wake)
			if linkState(l.state.Load()) != linkUp {
				allOpen = false
			}
		}
	}
	return allOpen
}

// Slow returns the 99th percentile of the latency of the node at addr, or 0 if it is not
// known.
func Slow(c *Client, addr string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.nodes[addr].p99.Load())
}

// Pending returns the number of attempts without an answer.
func Pending(c *Client) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.nodes {
		for _, l := range one.links {
			l.mu.Lock()
			n += len(l.queue) + len(l.pending)
			l.mu.Unlock()
		}
	}
	return n
}

// Spend empties the retry budget.
func (c *Client) Spend() { c.budget.spent.Store(maxSpent) }

// Overload makes the client believe that all nodes refuse all requests, and empties the
// retry budget.
func (c *Client) Overload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		n.throttle.at, n.throttle.refused = time.Hour, 1e15
	}
	c.Spend()
}
