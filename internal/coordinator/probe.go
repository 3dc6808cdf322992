package coordinator

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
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
	untimed
	*request
}

// probes decides when an owner is probed.
type probes struct {
	rng  *rand.Rand // of its own, so that other draws do not depend on it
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
	beside.inBackground(now, probing{request: beside}, r.partition)
	beside.Request = &core.Request{Op: core.OpGet, Key: r.Key, Deadline: now.Mono + 2*c.timeoutOf(node)} // it ends by its timeout
	c.counters.Calls.Probes++
	p.open++
	beside.ask(now, beside.add(peer{node: node}), out)
}

// drawProbed draws one of the owners whose latency the request does not show: those that it has not
// asked, and those that it was forwarded to. With unknown it draws among those whose latency is not
// known.
func (r *request) drawProbed(unknown bool) (found id.Node, ok bool) {
	n := 0
	for i := range r.peers {
		p := &r.peers[i]
		shown := p.state != idle && r.task != &r.forward
		if shown || p.owner != "" || r.c.status(p.node) != core.Alive {
			continue
		}
		known, _ := r.c.view.Peer(p.node)
		if unknown && known.P99 > 0 || !unknown && p.state != idle {
			continue
		}
		if n++; r.c.probes.rng.IntN(n) == 0 {
			found = p.node
		}
	}
	return found, n > 0
}

func (p probing) message(core.Now, *peer) (core.Message, int) { return &core.Read{Key: p.Key}, 0 }

func (p probing) answered(now core.Now, from *peer, m core.Message, out *core.Out) {
	if _, ok := m.(*core.ReadReply); ok {
		p.succeeded(now, from, out)
	}
}

func (p probing) settle(now core.Now, out *core.Out) {
	if !p.open() {
		p.expire(now, out)
	}
}

func (p probing) expire(now core.Now, out *core.Out) {
	p.c.probes.open--
	p.finish(now, core.Result{}, out)
}

func (p probing) relayout(core.Now, *core.Out) {}
