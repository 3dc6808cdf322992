package coordinator

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// maxProbes bounds the probes under way in a shard: far more than are of use.
	maxProbes = 64

	// unknownShare is the share of requests that also probe an owner with unknown latency. A
	// node that only forwards writes learns the latency of few owners otherwise.
	unknownShare = 0.1
)

// probing reads from an owner only to measure its latency. Slow owners are not selected, so
// without probes this node would not notice when they are fast again. A probe runs beside a
// request, which does not wait for it.
type probing struct {
	defaults
	r *request
	// get stands in for the request of a client.
	get   clientop.Request
	owner id.Node
}

// probes decides when an owner is probed.
type probes struct {
	// rng is used for nothing else, so that other draws do not depend on probes.
	rng *rand.Rand
	// open counts the probes under way.
	open int
}

// probeBeside probes an owner that a request has not asked, in a share of the requests.
func (c *Coordinator) probeBeside(now core.Now, r *request, out *core.Out) {
	p, share := &c.probes, c.config.ProbeShare
	if !c.config.Select || share <= 0 || p.open >= maxProbes {
		return
	}
	draw := p.rng.Float64()
	if draw >= max(share, unknownShare) {
		return
	}
	node, ok := r.drawProbed(draw >= share)
	if !ok {
		return
	}
	beside := c.newRequest()
	if beside == nil {
		return
	}
	get := clientop.Request{Op: clientop.OpGet, Key: r.Key, Deadline: now.Mono + 2*c.timeoutOf(node)} // it ends by its timeout
	if r.needsOnlyFields() {
		get.Names = types.NoNames()
	}
	beside.runInBackground(now, &probing{r: beside, get: get, owner: node}, r.partition, out)
}

// drawProbed draws one of the owners whose latency the request does not show: those that it has not
// asked, and those that it was forwarded to. With unknown it draws among those whose latency is not
// known.
func (r *request) drawProbed(unknown bool) (found id.Node, ok bool) {
	n := 0
	for i := range r.calls.peers {
		p := &r.calls.peers[i]
		shown := p.State != quorum.Idle && !r.calls.policy.executes
		if shown || p.For != "" || r.c.status(p.Node) != core.Alive {
			continue
		}
		known, _ := r.c.view.Peer(p.Node)
		if unknown && known.P99 > 0 || !unknown && p.State != quorum.Idle {
			continue
		}
		if n++; r.c.probes.rng.IntN(n) == 0 {
			found = p.Node
		}
	}
	return found, n > 0
}

func (t *probing) begin(now core.Now, out *core.Out) outcome {
	r := t.r
	r.Request, r.calls.policy = &t.get, policy{reportsSlow: true}
	r.c.counters.Calls.Probes++
	r.c.probes.open++
	r.ask(now, r.calls.add(newOwner(t.owner)), out)
	return then(wait)
}

func (t *probing) stop() { t.r.c.probes.open-- }

func (t *probing) message(core.Now, *peer) (core.Message, int) {
	return &core.Read{Key: t.get.Key, Names: t.get.Names}, 0
}

func (t *probing) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	if _, ok := m.(*core.ReadReply); ok {
		t.r.calls.succeeded(now, p, out)
	}
	return then(settle)
}

func (t *probing) settle(core.Now, *core.Out) outcome {
	if t.r.calls.isOpen() {
		return then(wait)
	}
	return then(finish)
}

func (t *probing) expire(core.Now, *core.Out) outcome { return then(finish) }
