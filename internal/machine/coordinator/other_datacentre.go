package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// otherDatacentre is the wait of a sloppy read for an owner in another datacentre. Fallbacks and empty disks can make up a quorum,
// but would answer "not found" for a key that the cluster has (scenario empty-datacentre-read). The answer is merged, and is no vote.
type otherDatacentre struct {
	// asked is the owner that was asked last. It is empty if the read has asked none.
	asked id.Node
	// votes are the votes of the quorum that the read had before it waited.
	votes quorum.Tally
	// until is the Mono at which the read goes on with what it has.
	until time.Duration
	// waiting is set while an answer is awaited.
	waiting bool
}

func (o *otherDatacentre) due() time.Duration {
	if !o.waiting {
		return core.Never
	}
	return o.until
}

// awaits reports whether a read that has its quorum must wait for another datacentre. It asks one owner after the other, for
// up to half of the time that the request has left.
func (o *otherDatacentre) awaits(now core.Now, r *request, votes quorum.Tally, out *core.Out) bool {
	o.waiting = false
	mayAsk := len(r.c.view.OtherDatacentres) > 0 && r.rule.Sloppy
	if !mayAsk || r.hasFilledAnswer() {
		return false
	}

	// Only fallbacks and new disks have answered. They would report a key as missing that another datacentre has.
	switch {
	case o.asked == "":
		o.votes = votes
		o.until = now.Mono + (r.Limit()-now.Mono)/2
	case o.until <= now.Mono:
		return false
	case r.stateOf(o.asked) == quorum.Asked:
		o.waiting = true
		return true
	}
	if next := r.nearestForeignOwner(); next != "" {
		o.asked = next
		o.waiting = true
		r.ask(now, r.calls.add(newOwner(next)), out)
	}
	return o.waiting
}

// hasFilledAnswer reports whether an owner that is filled has answered the read.
func (r *request) hasFilledAnswer() bool {
	here := r.own.State == quorum.Done && !r.own.Unfilled && r.ownsRead()
	return here || r.calls.first(func(p *peer) bool { return p.State == quorum.Done && p.For == "" && !p.Unfilled }) != nil
}

// nearestForeignOwner returns an owner in another datacentre that is alive and filled, and was not asked yet, or "".
func (r *request) nearestForeignOwner() id.Node {
	var nearest core.Peer
	v := r.c.view
	for i := range v.OtherDatacentres {
		for _, n := range v.OtherDatacentres[i].Layouts.Reading().Owners(r.partition) {
			p, _ := v.Peer(n)
			usable := v.IsForeign(n) && p.Status == core.Alive && !p.Filling && !r.skips(n) && r.calls.anyPart(n) == nil
			if usable && (nearest.ID == "" || p.Trip < nearest.Trip) {
				nearest = p
			}
		}
	}
	return nearest.ID
}

// longestForeignTrip returns the longest round trip to a member of another datacentre, or 0.
func (c *Coordinator) longestForeignTrip() (trip time.Duration) {
	for i := range c.view.Peers {
		if p := &c.view.Peers[i]; p.HomeID != c.view.HomeID {
			trip = max(trip, p.Trip)
		}
	}
	return trip
}
