package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// maxMemberBytes limits the key and set of a member. A larger one costs much more than its envelope.
	maxMemberBytes = 8 << 10
	// maxGroupBytes limits those of all members, so that the transport sends a group in one piece.
	maxGroupBytes = 64 << 10
	// maxForming limits the groups of a drain. In a large cluster few requests have the same owners, and the search must stay short.
	maxForming = 16
)

// groups has the groups that requests join until the end of the drain.
type groups struct {
	forming      []*group
	spareMembers [][]*request
}

func (gs *groups) due() time.Duration {
	if len(gs.forming) > 0 {
		return 0
	}
	return core.Never
}

// mayJoin reports whether a request needs nothing but the default quorum of the owners in one layout.
func (r *request) mayJoin(bytes int) bool {
	c := r.c
	isStable := c.view.Agreed >= core.FormatTransactions && len(c.view.Layouts.Live) == 1 && len(c.full) == 0
	isPlain := !r.each && !r.standsIn && r.trace == nil && r.Options.R == 0 && r.Options.W == 0
	isBusy := c.config.MinGroup > 0 && c.Active() >= c.config.MinGroup // a single caller pays nothing for groups
	return isBusy && isStable && isPlain && bytes <= maxMemberBytes && c.view.ReadLayout().OwnerCount() > 1
}

// join adds a request to a group, and reports whether it did. Its set has so many bytes.
func (r *request) join(writes bool, bytes int) bool {
	c, gs := r.c, &r.c.groups
	bytes += r.Key.Len()
	at := slices.IndexFunc(gs.forming, func(g *group) bool { return g.writes == writes && g.accepts(r, bytes) })
	if at < 0 {
		if at = len(gs.forming); at == maxForming {
			return false
		}
		g := c.spares.group.take(group{writes: writes})
		if n := len(gs.spareMembers); n > 0 {
			g.members, gs.spareMembers = gs.spareMembers[n-1], gs.spareMembers[:n-1]
		}
		gs.forming = append(gs.forming, g)
	}
	g := gs.forming[at]
	g.members, g.bytes, r.group = append(g.members, r), g.bytes+bytes, g
	c.timers.disarm(r)
	return true
}

// accepts reports whether a group has space for a request, and the same owners.
func (g *group) accepts(r *request, bytes int) bool {
	if len(g.members) == 0 || len(g.members) == core.MaxGroupMembers || g.bytes+bytes > maxGroupBytes {
		return false
	}
	l := r.c.view.ReadLayout()
	owners := l.Owners(g.members[0].partition)
	return !slices.ContainsFunc(l.Owners(r.partition), func(n id.Node) bool { return !slices.Contains(owners, n) })
}

// SendGroups sends the groups that have formed, and reports whether there were any. Tick does that too.
func (c *Coordinator) SendGroups(now core.Now, out *core.Out) (found bool) {
	for gs := &c.groups; len(gs.forming) > 0; found = true {
		g := gs.forming[0]
		gs.forming = slices.Delete(gs.forming, 0, 1)
		if len(g.members) >= c.config.MinGroup && c.areAlive(c.view.ReadLayout().Owners(g.members[0].partition)) {
			g.r = c.newRequest()
		}
		if g.r != nil {
			g.r.runInBackground(now, g, g.members[0].partition, out)
			continue
		}
		for len(g.members) > 0 {
			g.members[0].leaveGroup(now, out)
		}
		c.release(g)
	}
	return found
}

func (c *Coordinator) areAlive(nodes []id.Node) bool {
	return !slices.ContainsFunc(nodes, func(n id.Node) bool { return c.status(n) != core.Alive })
}

// release keeps the memory of a group for the next one.
func (c *Coordinator) release(g *group) {
	clear(g.members)
	c.groups.spareMembers = append(c.groups.spareMembers, g.members[:0])
	c.spares.group.keep(g)
}

// endGroups lets all members go on alone.
func (c *Coordinator) endGroups(now core.Now, out *core.Out) {
	for again := true; again; { // a read that leaves may have its quorum, and join the writes
		again = c.SendGroups(now, out)
		for _, r := range c.slots {
			if g, isGroup := r.task.(*group); isGroup {
				r.run(now, g.expire(now, out), out)
				again = true
			}
		}
	}
}

// findAlone is find for an input that concerns only one request, which therefore leaves its group.
func (c *Coordinator) findAlone(now core.Now, req core.ReqID, out *core.Out) *request {
	if r := c.find(req); r != nil && r.group != nil {
		r.leaveGroup(now, out)
	}
	return c.find(req)
}

// deliverToFormerMembers gives their answers to the requests that have left a group.
func (c *Coordinator) deliverToFormerMembers(now core.Now, e *core.Envelope, reply *core.GroupReply, out *core.Out) {
	for _, a := range reply.Answers {
		if r := c.find(a.Req); r != nil && r.group == nil {
			one := *e
			one.Req, one.Msg = a.Req, a.Message()
			r.deliver(now, &one, out)
		}
	}
}
