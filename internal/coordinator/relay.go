package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// A write goes to each other site once. One owner there gets it, and passes it on to the other owners of its site.
// The client does not wait for this.

// relayTime is how long an owner in another site may take to spread a write: as long as its own owners have to
// answer, and the way there and back.
const relayTime = 2

// relaying sends a write to another site, beside the request that has written it.
type relaying struct {
	*request
	untimed
	put   core.Request // in place of a client's
	site  id.Node      // the name under which hints for the site are stored
	set   version.Siblings
	hints bool // the write is in this node's hints, and not in its replica
}

// relay sends a write to all other sites.
func (w *writing) relay(now core.Now, out *core.Out) {
	if w.each {
		return // the owners there are asked as those here
	}
	for i := range w.c.view.Sites {
		if s := &w.c.view.Sites[i]; !w.c.view.Fills(s) {
			w.c.relayTo(now, w, s, out)
		}
	}
}

// relayTo sends a write to one site. If that is not possible now, the site gets a marker instead.
func (c *Coordinator) relayTo(now core.Now, w *writing, s *core.Site, out *core.Out) {
	owners := c.reachableIn(s, w.partition)
	var r *request
	if len(owners) > 0 && c.background <= maxBackground {
		r = c.newRequest()
	}
	if r == nil {
		if !w.standsIn { // its hints are for the site already
			c.local.Mark(now, w.Key, []id.Node{s.Owner}, out)
		}
		return
	}
	t := &relaying{request: r, site: s.Owner, set: w.set, hints: w.standsIn}
	r.inBackground(now, t, w.partition)
	r.peers, r.Request = append(r.peers, owners...), &t.put
	t.put = core.Request{Op: core.OpPut, Key: w.Key, Deadline: now.Mono + min(time.Duration(len(owners)*relayTime)*r.longestTimeout(), id.MaxMessageAge)}
	r.ask(now, r.inState(idle), out)
}

// reachableIn returns the owners of a partition in another site that can be reached, the fastest first. They are those
// of the newest layout, because the older one of a new site has the owners of this one.
func (c *Coordinator) reachableIn(s *core.Site, partition ring.Partition) (owners []peer) {
	for _, n := range s.Layouts.Newest().Owners(partition) {
		if c.status(n) == core.Alive {
			owners = append(owners, peer{node: n})
		}
	}
	c.rank(owners)
	return owners
}

func (r *relaying) message(core.Now, *peer) (core.Message, int) {
	return &core.Relay{Key: r.Key, Set: r.set}, r.set.Size()
}

func (r *relaying) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	if _, ok := m.(*core.Relayed); ok {
		r.succeeded(now, p, out)
	}
}

// settle asks the next owner if one has failed.
func (r *relaying) settle(now core.Now, out *core.Out) {
	switch p, next := r.inState(done, asked), r.inState(idle); {
	case p != nil && p.state == done:
		if r.c.local.HintsFor(r.Key, r.site) {
			r.c.local.RemoveHint(r.Key, r.site, r.set, out)
		}
		r.finish(now, core.Result{}, out)
	case p != nil:
	case next != nil:
		r.ask(now, next, out)
	default:
		r.expire(now, out)
	}
}

// expire leaves the rest to the delivery of hints.
func (r *relaying) expire(now core.Now, out *core.Out) {
	if !r.hints {
		r.c.local.Mark(now, r.Key, []id.Node{r.site}, out)
	}
	r.finish(now, core.Result{}, out)
}

func (r *relaying) relayout(core.Now, *core.Out) {}

// spreading passes a write of another site on to the owners of this one.
type spreading struct {
	*request
	untimed
	put core.Request // in place of a client's
	set version.Siblings
}

// Spread merges a set that another site has sent, and passes it on. The answer follows when each owner in this site
// has the set durably, or this node a marker for it (scenario relay-lost).
func (c *Coordinator) Spread(now core.Now, e *core.Envelope, out *core.Out) {
	m := e.Msg.(*core.Relay)
	l := c.view.Layouts.Newest()
	partition := l.At(m.Key.Position())
	if !l.Owns(c.shard.Self, partition) {
		c.refuse(now, e, core.RefusedNotOwner, out)
		return
	}
	r := c.newRequest()
	if r == nil {
		c.refuse(now, e, core.RefusedOverloaded, out)
		return
	}
	batch, why := c.local.Apply(m.Key, m.Set, out)
	if why != 0 {
		c.free = append(c.free, r.id.Slot())
		c.refuse(now, e, why, out)
		return
	}
	t := &spreading{request: r, set: m.Set}
	r.inBackground(now, t, partition)
	r.from, r.Request = e, &t.put
	t.put = core.Request{Op: core.OpPut, Key: m.Key, Deadline: min(e.Deadline, now.Mono+id.MaxMessageAge)}
	r.awaitLocal(batch)
	t.relayout(now, out)
	r.advance(now, out)
}

// relayout sends the set to the owners in this site that have not got it.
func (s *spreading) relayout(now core.Now, out *core.Out) {
	live := s.c.view.Layouts.Live
	if slices.ContainsFunc(s.c.view.Sites, func(o core.Site) bool { return s.c.view.Fills(&o) }) {
		live = live[1:] // the owners in the older layout belong to the site that this one copies from
	}
	for _, l := range live {
		for _, owner := range l.Owners(s.partition) {
			if owner == s.c.shard.Self || s.owner(owner) != nil {
				continue
			}
			p := s.add(peer{node: owner})
			if s.c.status(owner) == core.Dead || s.lacksRoom(owner) {
				p.state = failed
			} else {
				s.ask(now, p, out)
			}
		}
	}
}

func (s *spreading) message(core.Now, *peer) (core.Message, int) {
	return &core.Apply{Key: s.Key, Set: s.set}, s.set.Size()
}

func (s *spreading) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	if _, ok := m.(*core.Applied); ok {
		s.succeeded(now, p, out)
	}
}

func (s *spreading) settle(now core.Now, out *core.Out) {
	switch {
	case s.local != done:
	case bug.On(bug.RelayAtOnce):
		s.answer(now, out)
	case !s.open():
		s.end(now, out)
	}
}

func (s *spreading) expire(now core.Now, out *core.Out) {
	if s.local != done {
		s.finish(now, core.Result{}, out) // the sender tries another owner
		return
	}
	s.end(now, out)
}

// end stores markers for the owners that have missed the write. The answer waits until they are durable.
func (s *spreading) end(now core.Now, out *core.Out) {
	var missed []id.Node
	for i := range s.peers {
		if p := &s.peers[i]; p.state != done {
			missed = append(missed, p.node)
		}
	}
	if len(missed) > 0 {
		s.c.local.Mark(now, s.Key, missed, out)
	}
	s.answer(now, out)
}

// answer answers the other site when all that this node has written is durable.
func (s *spreading) answer(now core.Now, out *core.Out) {
	answer := s.c.reply(now, s.from, &core.Relayed{})
	answer.CanWait = true // no client waits for it
	out.SendsHeld = append(out.SendsHeld, answer)
	s.finish(now, core.Result{}, out)
}
