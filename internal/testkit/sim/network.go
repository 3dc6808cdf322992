package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxTransit is the maximum time of a message in the network. In real transports, the keepalive
// and the TCP user timeout keep it below half of id.MaxMessageAge.
const maxTransit = id.MaxMessageAge / 2

// bulkBytes is the size above which a message waits for the bandwidth of its link. Smaller ones
// travel between the parts of larger ones.
const bulkBytes = 4 << 10

// network is the model of the network. It loses, delays, reorders and repeats messages. It
// never damages them, because real messages have checksums.
type network struct {
	rng             *rand.Rand
	latency         time.Duration
	bandwidth       int                               // bytes a second of each link and direction; 0: no limit
	linkFreeAt      [maxNodes][maxNodes]time.Duration // by sender and receiver: when all large messages have arrived
	healedBandwidth int                               // replaces bandwidth when all faults have ended
	bulkSent        int                               // bytes of large messages
	refuse          float64                           // share of messages to a stopped node that fail at once
	addrs           map[string]int                    // index of the node at each address

	// The current effect of the active faults. cut says which links are cut, by sender and
	// receiver.
	cut            [maxNodes][maxNodes]bool
	loss           float64
	duplicate      float64
	duplicateDelay time.Duration // maximum delay of repeated messages
	reorder        float64       // share of messages with an additional delay
	reorderDelay   time.Duration // its maximum

	stats NetworkStats
}

// NetworkStats counts messages between nodes.
type NetworkStats struct {
	Sent, Delivered       uint64
	Lost, Cut, Duplicated uint64
	Delayed               uint64
	Refused, Expired      uint64
	ToStopped             uint64 // messages that arrived after their receiver had stopped
}

func newNetwork(p *Plan) network {
	return network{
		rng: core.Stream(p.Seed, "sim/network"), latency: p.Latency, refuse: p.RefuseShare,
		bandwidth: drawBandwidth(core.Stream(p.Seed, "sim/bandwidth")),
		addrs:     make(map[string]int),
	}
}

// transit draws how long a message travels.
func (n *network) transit() time.Duration {
	d := n.latency/2 + time.Duration(n.rng.ExpFloat64()*float64(n.latency)/2)
	if n.reorder > 0 && n.rng.Float64() < n.reorder {
		n.stats.Delayed++
		d += drawTime(n.rng, n.reorderDelay)
	}
	return min(d, maxTransit)
}

// drawBandwidth limits the bandwidth in some runs, so that the largest values take longer than
// the timeout of a small request.
func drawBandwidth(rng *rand.Rand) int { return pick(rng, 0, 0, 0, 0, 0, 1<<20, 100<<10, 30<<10) }

// bulkDelay returns the additional time of a large message, which waits for earlier ones on the
// same link. ok is false if it takes longer than a transport waits.
func (w *world) bulkDelay(from, to int, m core.Message) (after time.Duration, ok bool) {
	n := &w.net
	bandwidth := n.bandwidth
	if w.healing {
		bandwidth = n.healedBandwidth
	}
	size := payload(m)
	if bandwidth == 0 || size <= bulkBytes {
		return 0, true
	}
	free := &n.linkFreeAt[from][to]
	at := max(*free, w.now) + time.Duration(size)*time.Second/time.Duration(bandwidth)
	if at > w.now+maxTransit {
		return 0, false
	}
	*free = at
	n.bulkSent += size
	return at - w.now, true
}

// payload returns the size of the clients' data in a message.
func payload(m core.Message) int {
	switch m := m.(type) {
	case *core.Apply:
		return m.Set.Size()
	case *core.Hint:
		return m.Set.Size()
	case *core.Relay:
		return m.Set.Size()
	case *core.ReadReply:
		return m.Set.Size()
	case *core.Forward:
		return m.Size()
	case *core.Forwarded:
		return m.Result.Set.Size()
	case *core.PullReply:
		return sizeOfSets(m.Items)
	case *core.Slice:
		return sizeOfSets(m.Items)
	}
	return largeValueBytes(m)
}

func sizeOfSets(items []clientop.Item) (size int) {
	for i := range items {
		size += items[i].Set.Size()
	}
	return size
}

// send sends a message of a process. Messages to the process itself do not use the network.
func (w *world) send(p *process, l *loop, e *core.Envelope) {
	e.Instance = p.instance
	if e.To == p.id {
		c := *e
		w.route(p, &c)
		return
	}
	n := &w.net
	n.stats.Sent++
	addr := e.Addr
	if addr == "" && l.view != nil {
		peer, _ := l.view.Peer(e.To)
		addr = peer.Addr
	}
	remaining := e.Deadline - w.mono(p)
	to, known := n.addrs[addr]
	switch {
	case remaining <= 0:
		n.stats.Expired++
		w.failSend(p, e, time.Microsecond)
		return
	case !known:
		n.stats.Refused++
		w.failSend(p, e, n.transit())
		return
	case n.cut[p.index][to]:
		n.stats.Cut++
		w.showEnvelope(e, to, n.latency, true)
		return
	case !w.nodes[to].up && n.rng.Float64() < n.refuse:
		n.stats.Refused++
		w.failSend(p, e, n.transit())
		return
	}
	transit, lost := w.drawTransit(p.index, to, e)
	if lost {
		n.stats.Lost++
		w.trace.lost(w.now, e)
		w.emit(messageDelayed{p.index, to, e, 0})
		return
	}
	if transit > w.usualTransit(p.index, to) {
		w.emit(messageDelayed{p.index, to, e, transit})
	}
	if w.hold != nil {
		held := w.hold(e)
		if held == core.Never {
			return
		}
		transit += held
	}
	w.deliverAfter(w.nodes[to], e, remaining, min(transit, maxTransit))
	if n.duplicate > 0 && n.rng.Float64() < n.duplicate {
		n.stats.Duplicated++
		w.deliverAfter(w.nodes[to], e, remaining, min(n.transit()+drawTime(n.rng, n.duplicateDelay), maxTransit))
	}
}

// drawTransit draws how long a message travels on a link that is not cut, or that it is lost.
func (w *world) drawTransit(from, to int, e *core.Envelope) (d time.Duration, lost bool) {
	if w.net.rng.Float64() < w.net.loss {
		return 0, true
	}
	if d, lost = w.transitTo(from, to); lost {
		return 0, true
	}
	if withGuarded && w.guarded != nil {
		delay, dropped := w.guarded.disruptor.disturb(from, to, e)
		if dropped {
			return 0, true
		}
		d += delay
	}
	bulk, ok := w.bulkDelay(from, to, e.Msg)
	if bulk > w.plan.Latency { // it may delay the requests of clients
		w.lastDisturbance = max(w.lastDisturbance, w.now+bulk)
	}
	return d + bulk, !ok
}

// usualTransit returns how long a message may travel between two nodes without counting as delayed.
func (w *world) usualTransit(from, to int) time.Duration {
	if w.crossesLink(from, to) {
		return w.plan.Link.Latency + harmlessDelay
	}
	return harmlessDelay
}

// deliverAfter plans the arrival of a copy of a message. In transit its deadline is the
// remaining time.
func (w *world) deliverAfter(to *process, e *core.Envelope, remaining, after time.Duration) {
	c := *e
	c.Deadline = remaining
	w.showEnvelope(e, to.index, after, false)
	w.arriveAt(to, w.now+after, func() { w.receive(to, &c) })
}

// failSend tells the sender of a request that it was not sent. Replies fail without notice.
func (w *world) failSend(p *process, e *core.Envelope, after time.Duration) {
	if e.Reply {
		return
	}
	c := *e
	w.inProcess(p, w.now+after, func() { w.input(p, senderOf(&c, len(p.shards)), sendFailed{&c}) })
}

// receive delivers a message to the process that runs now. It may have started after the
// message was sent.
func (w *world) receive(p *process, e *core.Envelope) {
	if !p.up {
		w.net.stats.ToStopped++
		return
	}
	if w.manual && w.net.cut[peerIndex(e.From)][p.index] { // so a person can stop a message that is under way
		w.net.stats.Cut++
		return
	}
	w.net.stats.Delivered++
	e.Deadline += w.mono(p)
	w.route(p, e)
}

// route adds a message to the queue of its event loop, which keeps it.
func (w *world) route(p *process, e *core.Envelope) {
	w.input(p, max(node.Route(e, len(p.shards)), controlLoop), e)
}
