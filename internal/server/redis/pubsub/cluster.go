package pubsub

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Cluster carries the numbers of subscribers between the brokers of a cluster. Its messages can be lost, and its methods do not wait.
type Cluster interface {
	// RedisPeers returns the other nodes that read these messages.
	RedisPeers() []core.RedisPeer
	// Changed returns a channel that is closed when RedisPeers may have changed.
	Changed() <-chan struct{}
	// SendSubscribers sends an update.
	SendSubscribers(peer id.Node, m *core.Subscribers)
	// AnswerSubscribers answers an update.
	AnswerSubscribers(update *core.Envelope, m *core.SubscribersReply)
	// SubscriberMail returns the updates and the answers that arrive.
	SubscriberMail() <-chan *core.Envelope
}

// Exchange exchanges the numbers of subscribers with the other nodes until ctx ends. Without it, the broker counts only its own.
func (b *Broker) Exchange(ctx context.Context, cluster Cluster) {
	changed := b.followPeers(cluster)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-changed:
			changed = b.followPeers(cluster)
		case e := <-cluster.SubscriberMail():
			b.handleMail(cluster, e)
		case <-b.canExchange:
		case <-timer.C:
		case <-ctx.Done():
			b.setPeers(nil) // no client may wait any longer
			b.step(cluster)
			return
		}
		timer.Reset(b.step(cluster))
	}
}

// followPeers takes the present peers, and returns a channel that is closed when they may have changed.
func (b *Broker) followPeers(cluster Cluster) <-chan struct{} {
	changed := cluster.Changed()
	b.setPeers(cluster.RedisPeers())
	return changed
}

func (b *Broker) setPeers(peers []core.RedisPeer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.exchange.setPeers(peers)
}

func (b *Broker) handleMail(cluster Cluster, e *core.Envelope) {
	switch m := e.Msg.(type) {
	case *core.Subscribers:
		b.mu.Lock()
		reply := b.exchange.handleUpdate(b.peers.Mono(), e.From, e.Start, m)
		b.mu.Unlock()
		cluster.AnswerSubscribers(e, reply)
	case *core.SubscribersReply:
		b.mu.Lock()
		b.exchange.handleReply(b.peers.Mono(), e.From, m)
		b.mu.Unlock()
	}
}

// step carries out a step of the exchange, and returns the time until the next one.
func (b *Broker) step(cluster Cluster) time.Duration {
	b.mu.Lock()
	out := b.exchange.step(b.peers.Mono())
	b.mu.Unlock()
	for peer, update := range out.updates {
		cluster.SendSubscribers(peer, update)
	}
	for _, done := range out.released {
		done()
	}
	return out.nextStep - b.peers.Mono()
}

// AfterPeersKnow calls done when the other nodes of this datacentre count the present subscriptions, apart from nodes that are
// down or slow. It does not wait. done must not block, and may run before AfterPeersKnow returns.
func (b *Broker) AfterPeersKnow(done func()) {
	b.mu.Lock()
	waits := b.exchange.await(b.peers.Mono(), done)
	b.mu.Unlock()
	if waits {
		b.canExchange.raise()
	} else {
		done()
	}
}

// Channels returns the channels that have subscribers at any node, in no order.
func (b *Broker) Channels() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.exchange.census.channels()
}

// CountSubscribers returns the number of a channel's subscribers at all nodes, without those of patterns.
func (b *Broker) CountSubscribers(channel string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.exchange.census.totals[Channel][channel]
}

// CountPatterns returns the number of different patterns that have subscribers at any node.
func (b *Broker) CountPatterns() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.exchange.census.totals[Pattern])
}
