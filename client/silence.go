package client

import (
	"iter"
	"slices"
	"time"
)

// When a datacentre loses its power or its network, its connections do not break, and requests to its nodes would time
// out one after the other. So the client looks at all nodes together when a request has timed out.

// detectSilence waits for requests that time out. If then no node of the datacentre in use answers a ping, all requests
// go on in another one.
func (c *Client) detectSilence() {
	for {
		select {
		case <-c.doubts:
		case <-c.ctx.Done():
			return
		}
		t := c.topology.Load()
		if t == nil || t.silent.Load() || !t.hasElsewhere() || t.lastHeard() == 0 { // 0: the first connections may take longer
			continue
		}
		asked := int64(time.Since(c.created))
		for m := range t.here() {
			m.ping()
		}
		if !sleep(c.ctx, c.cfg.AttemptTimeout*2/5) {
			return
		}
		if t.lastHeard() < asked && c.topology.Load() == t { // a new topology is an answer, too
			c.leave(t)
		}
	}
}

// leave ends the use of a datacentre whose nodes are silent.
func (c *Client) leave(t *topology) {
	c.logger.Warn("all nodes of the datacentre are silent", "datacentre", t.datacentre)
	t.silent.Store(true)
	t.endWatch(errSilent)
	for m := range t.here() {
		for _, l := range m.allLinks() {
			l.disconnect(errSilent)
		}
	}
}

// here yields the nodes of the datacentre in use, and those whose datacentre is not known.
func (t *topology) here() iter.Seq[*node] {
	return func(yield func(*node) bool) {
		for _, all := range [...][]member{t.nodes, t.given} {
			for i := range all {
				if m := &all[i]; m.node != nil && t.isHere(m) && !yield(m.node) {
					return
				}
			}
		}
	}
}

// hasElsewhere reports whether there are nodes of other datacentres.
func (t *topology) hasElsewhere() bool {
	return slices.ContainsFunc(t.nodes, func(m member) bool { return m.node != nil && !t.isHere(&m) })
}

// lastHeard returns when a node of the datacentre in use has sent a message, since the client was created. It is 0 if
// none has.
func (t *topology) lastHeard() (last int64) {
	for n := range t.here() {
		last = max(last, n.heard.Load())
	}
	return last
}
