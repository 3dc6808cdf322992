package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxUnreadBytes limits the messages and replies that wait for a subscriber, as Redis does by default.
	maxUnreadBytes = 32 << 20
	// pushBytes is the most that the encoding of a message or confirmation adds to its names and data.
	pushBytes = 64
	// checkRightsEvery is how long a subscriber may keep a right that the node's users no longer have.
	checkRightsEvery = time.Second
)

// isNotification reports whether a channel or pattern is one on which Redis itself reports changes of keys.
func isNotification(name []byte) bool {
	prefixes := []string{"__keyspace", "__keyevent", "__key*", "__redis__:invalidate"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(string(name), prefix) })
}

// rightFor returns the right that a subscription needs, with its key or prefix of keys.
func (t *session) rightFor(kind pubsub.Kind, name string) (need users.Need, keys string) {
	switch {
	case t.IsForEvents(kind, name):
		return t.server.needs.user, ""
	case kind == pubsub.Pattern:
		return t.server.needs.read, string(syntax.LiteralPrefix([]byte(name)))
	}
	return t.server.needs.read, name
}

func subscribe(kind pubsub.Kind) handler {
	return func(c *call, args [][]byte) {
		t := c.session
		if slices.ContainsFunc(args[1:], isNotification) {
			c.unsupported(refusal.Notifications, "ERR keyspace notifications are not supported; publish a message after each write")
			return
		}
		names, ok := c.subscriptionNames(args[1:])
		if !ok {
			return
		}
		if !t.subscribed {
			t.beginSubscriptions()
		}
		forMessages := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return t.IsForEvents(kind, name) })
		switch {
		case len(forMessages) == 0:
			// Nothing is checked, because a node announces switches also while it cannot serve.
			t.noteSentinelClient()
		case !c.mayReceiveMessages(kind, forMessages):
			return
		case len(forMessages) < len(names):
			// The client wants events too, but its connection must leave a failed node like any other for data.
			t.server.failover.noteClient()
		}
		if err := t.server.broker.Subscribe(t, kind, names, c.confirm); err != nil {
			c.unsupported(refusal.Limit, "ERR "+err.Error())
		} else if len(forMessages) > 0 {
			c.awaitPeers()
		}
	}
}

// awaitPeers delays the call's confirmations, and what follows them, until the other nodes count the present subscriptions. Otherwise
// a program that subscribes here and then publishes there would be told that nobody listens. Further commands run meanwhile.
func (c *call) awaitPeers() {
	t := c.session
	c.running.Add(1)
	t.server.broker.AfterPeersKnow(func() {
		if c.end() {
			t.Flush()
		}
	})
}

// beginSubscriptions prepares a connection that has no subscription.
func (t *session) beginSubscriptions() {
	t.rights.Store(&subscriberRights{access: t.access.Clone()})
	t.mu.Lock()
	defer t.mu.Unlock()
	// A later name must not count. It would widen a subscription whose rights were never checked.
	t.namedSentinel.Store(t.atSentinelPort || t.name == sentinelClientName)
}

// mayReceiveMessages reports whether the client's rights and the node's state allow some subscriptions. If not, the call fails.
func (c *call) mayReceiveMessages(kind pubsub.Kind, names []string) bool {
	t := c.session
	for _, name := range names {
		if !c.allows(t.rightFor(kind, name)) {
			return false
		}
	}
	line := t.server.checkChannels()
	c.fail(line)
	return line == ""
}

func unsubscribe(kind pubsub.Kind) handler {
	return func(c *call, args [][]byte) {
		if names, ok := c.subscriptionNames(args[1:]); ok {
			c.session.server.broker.Unsubscribe(c.session, kind, names, c.confirm)
			c.awaitPeers()
		}
	}
}

// subscriptionNames returns copies of channels or patterns. If they are too large, the call fails.
func (c *call) subscriptionNames(args [][]byte) (names []string, ok bool) {
	if !c.reserve(clientop.OpGet, bytesOf(args)+int64(len(args))*pushBytes) {
		return nil, false
	}
	for _, arg := range args {
		if len(arg) > id.MaxKeyBytes {
			c.unsupported(refusal.Limit, fmt.Sprintf("ERR a channel or pattern has %d bytes; at most %d are allowed", len(arg), id.MaxKeyBytes))
			return nil, false
		}
		names = append(names, string(arg))
	}
	return names, true
}

// confirm replies that a subscription has begun or ended. count is the number of those that the connection has.
func (c *call) confirm(name *string, count int) {
	c.session.subscribed = count > 0
	c.replyAfterMessages(func(w *writer) {
		w.push(3)
		w.text(c.command.Name)
		if name == nil {
			w.null()
		} else {
			w.text(*name)
		}
		w.integer(int64(count))
	})
}

// replyAfterMessages puts the reply at the end of the queue. Messages may have arrived since the call got its own place there, and a
// client that has left its last channel would take them for the replies to its next commands.
func (c *call) replyAfterMessages(write func(*writer)) {
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	c.silent = true
	c.session.push(write)
}

// onlyListens reports whether the connection takes only the commands of subscribers. In RESP2, replies look like messages.
func (t *session) onlyListens() bool { return t.subscribed && t.resp < 3 }

// pingOfSubscriber replies to PING in the form of a message.
func (c *call) pingOfSubscriber(args [][]byte) {
	text := slices.Concat(args[1:]...)
	c.reserve(clientop.OpGet, int64(len(text)))
	c.reply = func(_ *call, w *writer) { writeKeys(w, [][]byte{[]byte("pong"), text}) }
}

func (t *session) endSubscriptions() {
	if t.subscribed {
		t.server.broker.Remove(t)
		t.subscribed = false
	}
}

// Push implements pubsub.Subscriber.
func (t *session) Push(pattern *string, m core.Publication) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := t.held.Load() + int64(m.Size())
	if held > maxUnreadBytes || held > rules.SmallBytes && t.server.memory.IsShort(held) {
		return false
	}
	t.push(func(w *writer) {
		if pattern == nil {
			w.push(3)
			w.text("message")
		} else {
			w.push(4)
			w.text("pmessage")
			w.text(*pattern)
		}
		w.bulk(m.Channel)
		w.bulk(m.Data)
	})
	return true
}

// push adds data that answers no call to the end of the queue. Small messages share one entry. The caller holds t.mu.
func (t *session) push(write func(*writer)) {
	if n := len(t.queue); n == 0 || t.queue[n-1].pushed == nil || t.queue[n-1].held.Load() >= maxPrompt {
		c := &call{session: t, last: true, pushed: new(writer), reply: func(c *call, w *writer) { w.b = append(w.b, c.pushed.b...) }}
		t.queue = append(t.queue, c)
		t.markDone(c)
	}
	c := t.queue[len(t.queue)-1]
	c.pushed.resp = t.resp
	write(c.pushed)
	more := int64(callBytes+len(c.pushed.b)) - c.held.Load()
	c.held.Add(more)
	t.held.Add(more)
	t.server.memory.Add(more)
	t.slow = t.slow || c.held.Load() > maxPrompt
}

// Drop implements pubsub.Subscriber. It needs a goroutine, because closing a connection with TLS can wait for the client.
func (t *session) Drop() {
	t.close()
	t.server.background.Go(func() { _ = t.conn.Close() })
}

// subscriberRights has the user of a subscriber. Only the goroutine of watchRights uses its fields.
type subscriberRights struct {
	access  *users.Session
	checked bool // all subscriptions were allowed with the users that access has last seen
}

// watchRights closes the subscribers that have lost a right, until ctx ends. Other clients notice that at their next command, but
// a subscriber sends none.
func (s *Server) watchRights(ctx context.Context) {
	for {
		select {
		case <-time.After(checkRightsEvery):
		case <-ctx.Done():
			return
		}
		for _, subscriber := range s.broker.Subscribers() {
			if t := subscriber.(*session); t.hasLostRights(ctx) {
				s.broker.Remove(t)
				t.Drop() //nolint:contextcheck // the end of a blocked command starts jobs of other clients
				s.Logger.Info("subscriber closed because its user has lost a right", "from", t.conn.RemoteAddr().String())
			}
		}
	}
}

func (t *session) hasLostRights(ctx context.Context) bool {
	r := t.rights.Load()
	if r.checked && r.access.IsCurrent() {
		return false
	}
	r.checked = false
	for _, kind := range []pubsub.Kind{pubsub.Channel, pubsub.Pattern} {
		for _, name := range t.server.broker.Names(t, kind) {
			need, keys := t.rightFor(kind, name)
			if refused, ok := errors.AsType[*rules.Refused](rules.CheckAccess(ctx, r.access, need, keys)); ok {
				return refused.Code != contract.CodeOverloaded
			}
		}
	}
	r.checked = true
	return false
}
