package pubsub

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Peers carries messages between the brokers of a cluster.
type Peers interface {
	// Broadcast sends m to all other nodes without waiting. Each gets it once or not at all.
	Broadcast(m *core.Published)
	// NextPublished waits for an envelope with a *core.Published. It returns nil when ctx ends.
	NextPublished(ctx context.Context) *core.Envelope
	// Mono returns a time that also passes while the process is suspended.
	Mono() time.Duration
}

// Subscriber is the connection of a client. Its methods must not block. The broker holds its lock during all but Flush.
type Subscriber interface {
	// Push queues a message, with the pattern that has matched it or nil. It returns false if too many messages wait.
	Push(pattern *string, m core.Publication) bool
	// IsForEvents reports whether a subscription receives only the events of Sentinel, and nothing that clients publish.
	IsForEvents(kind Kind, name string) bool
	// Flush sends what is queued.
	Flush()
	// Drop closes the connection, which tells the client that it may miss messages. The subscriptions have ended.
	Drop()
}

// Stats has the figures of a broker. The counts are since its start.
type Stats struct {
	Subscribers int
	Published   uint64 // messages of this node's clients
	DroppedSlow uint64 // subscribers that had too many unread messages
	DroppedLost uint64 // subscribers that may have missed a message of another node
}

// Broker has the subscribers of a node. It is safe for concurrent use.
type Broker struct {
	peers       Peers
	logger      *slog.Logger
	stop        context.CancelFunc
	running     sync.WaitGroup
	canSend     signal
	canFlush    signal
	canExchange signal

	mu        sync.Mutex // guards the fields below
	index     *index
	exchange  *exchange
	outbox    outbox
	unflushed map[Subscriber]bool
	stats     Stats
}

// signal wakes a goroutine. It has the capacity 1.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// NewBroker returns a broker that runs until Close.
func NewBroker(peers Peers, logger *slog.Logger) *Broker {
	ctx, stop := context.WithCancel(context.Background())
	b := &Broker{
		peers: peers, logger: logger, stop: stop, canSend: make(signal, 1), canFlush: make(signal, 1), canExchange: make(signal, 1),
		exchange: newExchange(), unflushed: map[Subscriber]bool{},
	}
	b.index = newIndex(func(t topic, difference int) {
		b.exchange.add(t, difference)
		b.canExchange.raise()
	})
	b.running.Go(func() { b.send(ctx) })
	b.running.Go(func() { b.receive(ctx) })
	b.running.Go(func() { b.flush(ctx) })
	return b
}

// Close stops the broker and waits for its goroutines.
func (b *Broker) Close() {
	b.stop()
	b.running.Wait()
}

// Subscribe adds all subscriptions, or none if they exceed a limit. After each it calls confirm with the subscriber's number of
// subscriptions. It holds the lock meanwhile, so a confirmation precedes all messages of its subscription.
func (b *Broker) Subscribe(s Subscriber, kind Kind, names []string, confirm func(name *string, count int)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.index.checkSpace(s, kind, names); err != nil {
		return err
	}
	// A cluster that is full of subscriptions must still announce its switches.
	forMessages := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.IsForEvents(kind, name) })
	if err := b.exchange.census.checkSpace(b.exchange.own, kind, forMessages); err != nil {
		return err
	}
	for _, name := range names {
		b.index.add(b.peers.Mono(), s, kind, name)
		confirm(&name, b.index.count(s))
	}
	return nil
}

// Unsubscribe is the reverse of Subscribe. Without names it ends all subscriptions of the kind, and confirms nil if there are none.
func (b *Broker) Unsubscribe(s Subscriber, kind Kind, names []string, confirm func(name *string, count int)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(names) == 0 {
		names = b.index.names(s, kind)
	}
	if len(names) == 0 {
		confirm(nil, b.index.count(s))
	}
	for _, name := range names {
		b.index.remove(s, kind, name)
		confirm(&name, b.index.count(s))
	}
}

// Remove ends all subscriptions of a subscriber. No call of Push or Drop follows.
func (b *Broker) Remove(s Subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index.removeAll(s)
}

// Subscribers returns all subscribers.
func (b *Broker) Subscribers() []Subscriber {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.index.bySubscriber))
}

// Names returns the channels or the patterns of a subscriber.
func (b *Broker) Names(s Subscriber, kind Kind) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.index.names(s, kind)
}

// CountSubscriptions returns the numbers of a subscriber's channels and patterns.
func (b *Broker) CountSubscriptions(s Subscriber) (channels, patterns int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if own := b.index.bySubscriber[s]; own != nil {
		return len(own.names[Channel]), len(own.names[Pattern])
	}
	return 0, 0
}

// Admit returns the number of subscriptions at all nodes that match a channel. ok is false if too many messages wait for other nodes.
func (b *Broker) Admit(channel []byte) (receivers int, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.exchange.census.receivers(channel), !b.outbox.isFull()
}

// Publish queues messages that Admit has allowed, for this node's subscribers and for all other nodes. It
// cannot fail, because it may follow a commit.
func (b *Broker) Publish(messages ...core.Publication) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range messages {
		b.deliver(m)
		b.outbox.add(m)
		b.stats.Published++
	}
	b.canSend.raise()
}

// Announce queues events of Sentinel, only for this node's subscribers.
func (b *Broker) Announce(events ...core.Publication) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, event := range events {
		b.deliver(event)
	}
}

// Stats returns the present figures.
func (b *Broker) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	stats := b.stats
	stats.Subscribers = len(b.index.bySubscriber)
	return stats
}

// deliver queues a message for this node's subscribers. The caller holds b.mu.
func (b *Broker) deliver(m core.Publication) {
	for s, pattern := range b.index.receivers(m.Channel) {
		if s.Push(pattern, m) {
			b.unflushed[s] = true
			b.canFlush.raise()
		} else {
			b.index.removeAll(s)
			s.Drop()
			b.stats.DroppedSlow++
		}
	}
}

// flush writes to the subscribers' connections, so that publishers do not wait for that.
func (b *Broker) flush(ctx context.Context) {
	for {
		select {
		case <-b.canFlush:
		case <-ctx.Done():
			return
		}
		b.mu.Lock()
		subscribers := b.unflushed
		b.unflushed = map[Subscriber]bool{}
		b.mu.Unlock()
		for s := range subscribers {
			s.Flush()
		}
	}
}

// send passes the outbox to the peers. It sends nothing before the first message.
func (b *Broker) send(ctx context.Context) {
	var announce <-chan time.Time
	for ctx.Err() == nil {
		select {
		case <-b.canSend:
		case <-announce:
		case <-ctx.Done():
			return
		}
		b.mu.Lock()
		next, pause := b.outbox.take(b.peers.Mono())
		if b.outbox.bytes > 0 {
			b.canSend.raise()
		}
		b.mu.Unlock()
		b.peers.Broadcast(next)
		announce = time.After(announceEvery)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// receive delivers the messages of other nodes.
func (b *Broker) receive(ctx context.Context) {
	seen := publishers{}
	for e := b.peers.NextPublished(ctx); e != nil; e = b.peers.NextPublished(ctx) {
		m := e.Msg.(*core.Published)
		switch seen.note(e.From, e.Start, m) {
		case late:
			continue
		case afterGap:
			if n := b.dropOlderThan(m.Quiet); n > 0 {
				b.logger.Warn("subscribers closed because messages published by a peer were lost", "peer", e.From, "subscribers", n)
			}
		case inOrder:
		}
		for _, one := range seen.assemble(e.From, m) {
			b.mu.Lock()
			b.deliver(one)
			b.mu.Unlock()
		}
	}
}

// dropOlderThan drops the subscribers that have subscribed at least so long ago, and returns their number. Younger ones have missed
// nothing. Without this distinction, a node that has just started would drop its first subscribers for messages from before its start.
func (b *Broker) dropOlderThan(age time.Duration) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.peers.Mono()
	for s, own := range b.index.bySubscriber {
		if now-own.since >= age && b.index.wantsMessages(s) {
			b.index.removeAll(s)
			s.Drop()
			b.stats.DroppedLost++
			n++
		}
	}
	return n
}
