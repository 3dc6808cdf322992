package sim

import (
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// In some runs applications use mixed keys of their own: carts and sessions with sliding TTLs, and rate limits. Each key belongs to one
// visitor, whose requests reach two nodes. Network partitions separate these nodes, often for longer than the TTL.

const (
	visitorTTL     = 40 * time.Second // several times core.MaxClockError
	longTTL        = 3 * visitorTTL
	visitLength    = 6 * visitorTTL
	visitorsAtOnce = 3
)

// WithApplications adds visitors to a plan, and a network partition for most of their visits.
func (p *Plan) WithApplications() *Plan {
	rng := core.Stream(p.Seed, "sim/applications")
	for at := time.Duration(0); at+visitLength+longTTL+expiryMargin <= p.Length; at += visitLength {
		p.Visitors += visitorsAtOnce
		f := Fault{At: at + pick(rng, 0, drawTime(rng, visitLength/2)), For: drawTime(rng, pick(rng, visitorTTL, 4*visitorTTL)), Kind: Halves, Nodes: 0b1010101}
		if p.Datacentres != nil {
			f.Kind, f.Nodes = Cut, 0
		}
		if rng.IntN(3) > 0 {
			p.Faults = append(p.Faults, f)
		}
	}
	p.sortFaults()
	return p
}

// visitor is a user of an application.
type visitor struct {
	drawing
	act  func(*visitor) *operation // returns the next request; nil: the key has had enough numbers
	side int                       // 0 or 1: it uses the nodes with even or odd indexes
	// It only reads from idle on, and ends at leaves.
	idle, leaves time.Duration
}

// planVisitors plans the first request of each visitor.
func (w *workload) planVisitors() {
	for i, k := range w.history.keys[len(w.history.keys)-w.plan.Visitors:] {
		c, arrives := newClient(w.plan, w.plan.Clients+i), w.plan.Warmup+time.Duration(i/visitorsAtOnce)*visitLength
		v := &visitor{w: w.world, c: c, k: k, rng: c.commands, leaves: arrives + visitLength}
		v.idle = arrives + pick(v.rng, visitorTTL, visitLength, visitLength)
		v.act = pick(v.rng, (*visitor).useCart, (*visitor).useSession, (*visitor).countVisit, (*visitor).limitRate)
		w.queue.push(arrives, v.pause)
	}
}

// pause waits before the next request. A few pauses are longer than the TTL.
func (v *visitor) pause() {
	longest := visitorTTL / 3
	if v.rng.IntN(12) == 0 {
		longest = 2 * visitorTTL
	}
	if v.rng.IntN(3) == 0 {
		v.side = 1 - v.side
	}
	switch at := v.w.now + drawTime(v.rng, longest); {
	case at < v.idle:
		v.w.queue.push(at, func() { v.send(v.act(v)) })
	case at < v.leaves:
		v.w.queue.push(at, func() { v.send(v.read()) })
	}
}

// drawExpiry returns when the key is to expire. Some requests ask for more time, as "remember me" does.
func (v *visitor) drawExpiry() time.Duration {
	return v.w.now + pick(v.rng, visitorTTL, visitorTTL, visitorTTL, longTTL)
}

// send sends a request, or a read if it is nil. Unless the request says what follows, a pause does.
func (v *visitor) send(o *operation) {
	if o == nil {
		o = v.read()
	}
	if o.done == nil {
		o.done = func(*clientop.Result) { v.pause() }
	}
	for p := range v.w.members() {
		if p.joined && p.index%2 == v.side && (o.via == nil || v.rng.IntN(2) == 0) {
			o.via = p
		}
	}
	v.w.load.startOperation(o)
}

// expire sets the TTL anew.
func (v *visitor) expire() *operation { return onlyIfExists(v.setExpiry(v.drawExpiry(), false)) }

// sliding lets a request set the TTL anew: in the same step, or in a second request as with Redis.
func (v *visitor) sliding(o *operation) *operation {
	switch {
	case o == nil:
	case o.write != nil && v.rng.IntN(2) == 0:
		o.expireAt(v.drawExpiry())
		if v.w.plan.Transactions && len(o.write.change.Adds) > 0 {
			return v.inSteps(o)
		}
	default:
		o.done = func(*clientop.Result) { v.send(v.expire()) }
	}
	return o
}

// use reads the key, logs out, or makes one of some changes.
func (v *visitor) use(changes ...func(name string) *operation) *operation {
	switch n := v.rng.IntN(20); {
	case n == 0:
		return v.del()
	case n < 5:
		return v.read()
	case n < 10:
		return v.sliding(v.read())
	}
	return v.sliding(pick(v.rng, changes...)(strconv.Itoa(v.rng.IntN(8))))
}

// useCart uses a map with the amounts of products.
func (v *visitor) useCart() *operation {
	put := func(product string) *operation { return v.putFields(product) }
	add := func(product string) *operation { return v.add(types.Map, product) }
	return v.use(put, put, add, add, func(product string) *operation { return v.removeFields(types.Map, product) })
}

// useSession uses a set of roles.
func (v *visitor) useSession() *operation {
	grant := func(role string) *operation { return v.addMembers(role) }
	return v.use(grant, grant, grant, func(role string) *operation { return v.removeFields(types.Set, role) })
}

// countVisit uses a counter that lasts as long as a session.
func (v *visitor) countVisit() *operation {
	return v.use(func(string) *operation { return v.add(types.Value, "") })
}

// limitRate counts a request. The first request of a window sets when the window ends.
func (v *visitor) limitRate() *operation {
	if v.w.plan.Transactions && v.rng.IntN(4) > 0 { // the others stand for older adapters
		return v.hit(v.drawExpiry())
	}
	o := v.add(types.Value, "")
	if o == nil {
		return nil
	}
	o.done = func(r *clientop.Result) {
		if r.Number == o.write.update.Changes[0].Number {
			v.send(v.expire())
		} else {
			v.pause()
		}
	}
	return o
}
