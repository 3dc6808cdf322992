package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A write goes to each other datacentre once. One owner there gets it, and passes it on to the other owners of its datacentre.
// The client does not wait for this.

// relayTime is how long an owner in another datacentre may take to spread a write: as long as its own owners have to
// answer, and the way there and back.
const relayTime = 2

// relaying sends a write to another datacentre, beside the request that has written it.
type relaying struct {
	defaults
	r *request
	// put stands in for the request of a client.
	put clientop.Request
	// datacentre is the name under which hints for the other datacentre are stored.
	datacentre id.Node
	replication
	// inHints is set if the write is in this node's hints, and not in its replica.
	inHints bool
}

// relay sends the set that a request has written to all other datacentres.
func (c *Coordinator) relay(now core.Now, from *request, written *replication, out *core.Out) {
	if from.each {
		return // the owners there are asked as those here
	}
	for i := range c.view.OtherDatacentres {
		if s := &c.view.OtherDatacentres[i]; !c.view.Fills(s) {
			c.relayTo(now, from, written, s, out)
		}
	}
}

// relayTo sends a set to one datacentre. If that is not possible now, the datacentre gets a marker instead.
func (c *Coordinator) relayTo(now core.Now, from *request, written *replication, s *core.Datacentre, out *core.Out) {
	owners := c.reachableIn(s, from.partition)
	var r *request
	if len(owners) > 0 && c.background <= maxBackground {
		r = c.newRequest()
	}
	if r == nil {
		if !from.standsIn { // its hints are for the datacentre already
			c.local.Mark(now, from.Key, []id.Node{s.Owner}, out)
		}
		return
	}
	r.calls.peers = append(r.calls.peers, owners...)
	limit := min(time.Duration(len(owners)*relayTime)*r.calls.longestTimeout(), id.MaxMessageAge)
	put := clientop.Request{Op: clientop.OpPut, Key: from.Key, Deadline: now.Mono + limit}
	r.runInBackground(now, &relaying{r: r, put: put, datacentre: s.Owner, replication: *written, inHints: from.standsIn}, from.partition, out)
}

// reachableIn returns the owners of a partition in another datacentre that can be reached, the fastest first. They are those
// of the newest layout, because the older one of a new datacentre has the owners of this one.
func (c *Coordinator) reachableIn(s *core.Datacentre, partition ring.Partition) (owners []peer) {
	for _, n := range s.Layouts.Newest().Owners(partition) {
		if c.status(n) == core.Alive {
			owners = append(owners, newOwner(n))
		}
	}
	c.rank(owners)
	return owners
}

func (t *relaying) begin(core.Now, *core.Out) outcome {
	t.r.Request = &t.put
	return then(settle)
}

func (t *relaying) message(_ core.Now, p *peer) (core.Message, int) {
	m, bytes := t.forOwner(t.put.Key, p)
	return &core.Relay{Key: m.Key, Set: m.Set, Whole: m.Whole, Summary: m.Summary}, bytes
}

func (t *relaying) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	if _, ok := m.(*core.Relayed); !ok {
		return then(wait)
	}
	t.r.calls.succeeded(now, p, out)
	return then(settle)
}

// settle asks one owner after the other, until one has the set.
func (t *relaying) settle(now core.Now, out *core.Out) outcome {
	r := t.r
	switch p, next := r.calls.inState(quorum.Done, quorum.Asked), r.calls.inState(quorum.Idle); {
	case p != nil && p.State == quorum.Done:
		if r.c.local.HintsFor(r.Key, t.datacentre) {
			r.c.local.RemoveHint(r.Key, t.datacentre, t.whole(), out)
		}
		return then(finish)
	case p != nil:
	case next != nil:
		r.ask(now, next, out)
	default:
		return t.expire(now, out)
	}
	return then(wait)
}

// expire leaves the rest to the delivery of hints.
func (t *relaying) expire(now core.Now, out *core.Out) outcome {
	if !t.inHints {
		t.r.c.local.Mark(now, t.put.Key, []id.Node{t.datacentre}, out)
	}
	return then(finish)
}
