package guarded

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The requests of this node's clients wait for a limiter before any node is asked. Otherwise a burst would delay all of them so much
// that they ask further nodes, whose rounds then compete. Proposals of peers do not wait, because their senders have admitted them.

// fastShare is the part of PeerTimeout in which a request should be answered, beside its round trips.
const fastShare = 3

// newLimiter returns a limiter that never goes below the limit of an idle shard, because even an idle cluster may need long for
// the two syncs of a write.
func newLimiter(c Config) *admission.RequestLimiter[*request] {
	return admission.NewRequestLimiter[*request](admission.IdleRunning, cmp.Or(c.MaxRunning, maxRequests), c.Running)
}

// admit begins a new request, lets it wait or refuses it.
func (r *request) admit(now core.Now, out *core.Out) {
	// An attempt that holds or reserves keys must not wait for the running requests, because they may wait for it.
	if r.Guarded.BlocksOthers(r.Op) || r.m.limiter.MayBegin(now.Mono, r.Connection) {
		r.begin(now, out)
	} else if code := r.m.limiter.Add(now.Mono, r); code != contract.CodeOK {
		r.m.refused++
		r.answer(code, nil, out)
	}
}

// begin asks the first node, unless the client may have given up.
func (r *request) begin(now core.Now, out *core.Out) {
	r.stalled = r.IsStalled(now.Mono, now.Resumed, now.Paused)
	isLate := r.Op.IsWrite() && r.IsLate(now.Mono, now.Resumed)
	if r.stalled || isLate || r.Client != nil && !r.Client.Begins() {
		r.answer(contract.CodeTimeout, nil, out)
		return
	}
	r.began = now.Mono
	r.Timing.Charge(now.Mono, clientop.CauseQueue)
	r.traffic = r.m.limiter.Began(now.Mono, r.Connection)
	if r.Background {
		r.traffic = core.TrafficBackground
	}
	r.shareOrAsk(now, out)
}

// admitNext begins or refuses the first waiting request, if the limiter allows it, and reports whether it did.
func (cr *clientRole) admitNext(now core.Now, out *core.Out) bool {
	r, code, ok := cr.limiter.Next(now.Mono)
	switch {
	case !ok:
	case code == contract.CodeOK:
		r.begin(now, out)
	default:
		r.expire(code, out)
	}
	return ok
}

// expire refuses a request that has waited for too long.
func (r *request) expire(code contract.Code, out *core.Out) {
	r.m.expired++
	r.answer(code, nil, out)
}

// target returns how long the request should take. Its owners may be in other datacentres. result may be nil.
func (r *request) target(result *clientop.GuardedValue) time.Duration {
	bytes := r.Size()
	if result != nil {
		bytes += len(result.Data)
	}
	// A large value is slow even on an idle node, which is no reason to let fewer requests run.
	return r.m.config.PeerTimeout/fastShare + tripsPerRequest*r.m.longestTrip(r.partition) + id.TransferTime(bytes)
}

// longestTrip returns the time of a round trip to the most distant owner of a partition.
func (m *Machine) longestTrip(p ring.Partition) (trip time.Duration) {
	for _, n := range m.ownersOf(p) {
		peer, _ := m.view.Peer(n)
		trip = max(trip, peer.Trip)
	}
	return trip
}

// Waiting returns the number of requests that wait for the limiter.
func (m *Machine) Waiting() int { return m.limiter.Waiting() }

// UseWindows applies core.Budget.Windows.
func (m *Machine) UseWindows(yes bool) { m.limiter.UseWindows(yes) }
