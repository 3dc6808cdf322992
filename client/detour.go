package client

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// A node that is cut off from most owners of a collection still answers its watches. The client then looks for a better node
// in the background, so a watch that reaches only the smaller side loses no time. It opens new connections for this, because
// a proxy may pass these to other nodes.

const (
	// detourPause is the time between two searches, and the age from which a connection to a useless node is not tried again.
	detourPause = time.Second
	// detourTimeout is the time that a node has to answer a search.
	detourTimeout = 3 * time.Second
	// detourTries limits the addresses that one search tries.
	detourTries = 4
	// detourIdle is the time without a watch after which a detour ends.
	detourIdle = time.Minute
)

// detours has the collections whose watches have met a node that is cut off.
type detours struct {
	mu           sync.Mutex // also guards the fields of each detour and spare
	byCollection map[string]*detour
	spares       map[string]*spare // by address
}

// detour says where the watches of one collection go. Each has a goroutine.
type detour struct {
	via   *spare         // nil: they take the usual route
	probe *calls.Request // unless it is nil, a better node is wanted for this request
	used  time.Time
}

// spare is a further connection to an address, which detours share.
type spare struct {
	*node
	opened time.Time
	users  int
}

// nodeFor returns the node that gets the watches of a collection first, or nil.
func (ds *detours) nodeFor(collection string) *node {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.byCollection[collection]
	if d == nil || d.via == nil || d.via.stalled.Load() || !d.via.waitLink.live() {
		return nil
	}
	d.used = time.Now()
	return d.via.node
}

// seekDetour asks for a better node than the one that has answered a watch.
func (c *Client) seekDetour(r *request) {
	ds, collection := &c.detours, *r.Collection
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.byCollection == nil {
		ds.byCollection, ds.spares = map[string]*detour{}, map[string]*spare{}
	}
	d := ds.byCollection[collection]
	if d == nil {
		d = new(detour)
		ds.byCollection[collection] = d
		c.mu.Lock()
		if !c.closed {
			c.running.Go(func() { c.keepDetour(collection, d) })
		}
		c.mu.Unlock()
	}
	d.used = time.Now()
	d.probe = &calls.Request{Op: clientop.OpWatch, Collection: &collection, Key: r.Key, Options: r.Options}
	d.probe.At = r.At
}

// keepDetour searches whenever that is wanted, until the detour is idle or the client is closed.
func (c *Client) keepDetour(collection string, d *detour) {
	for ds := &c.detours; ; {
		ds.mu.Lock()
		probe, idle := d.probe, time.Since(d.used) > detourIdle
		d.probe = nil
		if idle {
			delete(ds.byCollection, collection)
			c.releaseSpare(d.via)
		}
		ds.mu.Unlock()
		if probe != nil && !idle {
			c.searchDetour(d, probe)
		}
		if idle || !sleep(c.ctx, detourPause) {
			return
		}
	}
}

// searchDetour tries some addresses, until one leads to most owners. Only the goroutine of the detour calls it.
func (c *Client) searchDetour(d *detour, probe *calls.Request) {
	if d.via != nil && c.reachesMajority(d.via.node, probe) { // the watch began before the previous search had ended
		return
	}
	for _, addr := range c.detourAddrs() {
		ds, s := &c.detours, c.takeSpare(addr)
		found := c.reachesMajority(s.node, probe)
		ds.mu.Lock()
		if found {
			d.via, s = s, d.via
		} else if ds.spares[addr] == s && time.Since(s.opened) > detourPause {
			delete(ds.spares, addr)
		}
		c.releaseSpare(s)
		ds.mu.Unlock()
		if found {
			return
		}
	}
}

// detourAddrs returns some addresses in the datacentre in use. It skips those that the client knows to be unreachable, but not
// dead nodes, because the topology may come from the smaller side.
func (c *Client) detourAddrs() []string {
	nodes := slices.DeleteFunc(slices.Collect(c.topology.Load().here()), func(n *node) bool { return !n.live() || !n.waitLink.live() })
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	var reached, others []string // the others come last, because they may not answer
	for _, n := range nodes[:min(len(nodes), detourTries)] {
		if n.reached.Load() {
			reached = append(reached, n.addr)
		} else {
			others = append(others, n.addr)
		}
	}
	return slices.Concat(reached, reached, others) // a proxy may choose another node the second time
}

// reachesMajority reports whether a node answers a watch from an owner that is not cut off.
func (c *Client) reachesMajority(n *node, probe *calls.Request) bool {
	ctx, cancel := context.WithTimeout(c.ctx, detourTimeout)
	defer cancel()
	r := c.prepare(probe)
	defer c.recycle(r)
	r.via, r.onlyVia = n, true
	reply, err := c.do(ctx, r)
	return err == nil && !reply.GetWatch().GetCutOff()
}

// takeSpare returns the spare for an address.
func (c *Client) takeSpare(addr string) *spare {
	ds := &c.detours
	ds.mu.Lock()
	defer ds.mu.Unlock()
	s := ds.spares[addr]
	if s == nil {
		s = &spare{node: c.newNode(addr), opened: time.Now()}
		ds.spares[addr] = s
	}
	s.users++
	return s
}

// releaseSpare closes a spare that has no other user. s may be nil. The caller holds the mutex of the detours.
func (c *Client) releaseSpare(s *spare) {
	if s == nil {
		return
	}
	if s.users--; s.users > 0 {
		return
	}
	if c.detours.spares[s.addr] == s {
		delete(c.detours.spares, s.addr)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.retire()
}
