package redis

import (
	"bytes"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/sentinel"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// publish begins when the earlier commands of its connection have ended, so that subscribers find what these have written.
func publish(c *call, args [][]byte) {
	t := c.session
	if err := t.allows(t.server.needs.write, string(args[1])); err != nil {
		c.refuse(refusalOf(err))
		return
	}
	m := core.Publication{Channel: bytes.Clone(args[1]), Data: bytes.Clone(args[2])}
	if t.transaction != nil {
		c.submit(onekey.Publish(m), sizeOf(args))
		return
	}
	reply := c.collectEffects().Publish(m)
	c.reply = func(_ *call, w *writer) { w.reply(reply) }
}

// awaitTurnToPublish lets a script without keys wait for the earlier commands of its connection, if it has published anything.
func (c *call) awaitTurnToPublish() {
	if t := c.session; c.effects != nil && len(c.effects.Messages) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.waitWhile(func() bool { return t.running > 1 })
	}
}

// errNoChannels is the error until the members have agreed on core.FormatTransactions. A client cannot hasten that: subscribers retry
// by themselves, and would end the time in which an operator can go back to the older release.
const errNoChannels = "ERR unsupported: publish and subscribe begin 10 minutes after all members have been upgraded"

// errNoParts is the same for messages above pubsub.PartBytes, and core.FormatLines.
const errNoParts = "ERR a message can have 240 KiB until 10 minutes after all members have been upgraded, and then 2 MiB"

// checkChannels returns an error line if the node cannot pass messages at present.
func (s *Server) checkChannels() string {
	switch {
	case !s.Backend.Status().Serving:
		return failureOf(core.OpGet, core.NotExecuted(core.CodeNotReady))
	case s.Peers.Agreed() < core.FormatTransactions:
		return errNoChannels
	}
	return ""
}

// effects collects what the latest run of a call does beside changing keys. One goroutine at a time runs a call.
type effects struct {
	onekey.Effects
	call     *call
	access   *users.Session // a copy, because the connection goes on with its next command
	reserved int            // bytes for messages
	refused  string         // the error line of the first message that was not admitted
}

// collectEffects returns where the call records its effects. They take place when it ends.
func (c *call) collectEffects() *onekey.Effects {
	c.effects = &effects{call: c, access: c.session.access.Clone()}
	c.effects.Channels = c.effects
	return &c.effects.Effects
}

// Admit implements onekey.Channels. A further run gets the same answers about the state of the node, because database 0 runs a
// transaction once before its write, and again afterwards for the reply.
func (e *effects) Admit(m core.Publication, totalBytes int) onekey.Reply {
	receivers, hasSpace := e.call.session.server.broker.Admit(m.Channel)
	if e.refused == "" {
		e.refused = e.check(m, totalBytes, hasSpace)
	}
	if e.refused == errNoChannels || e.refused == errNoParts {
		e.Refuse("publish", refusal.Upgrade)
	}
	if e.refused != "" {
		return onekey.Abort(e.refused)
	}
	return onekey.Integer(int64(receivers))
}

// check reserves the memory for a message, or returns an error line.
func (e *effects) check(m core.Publication, totalBytes int, hasSpace bool) string {
	t := e.call.session
	if err := rules.CheckAccess(t.ctx, e.access, t.server.needs.write, string(m.Channel)); err != nil {
		return refusalOf(err)
	}
	if sentinel.IsChannel(string(m.Channel)) {
		return "ERR only the nodes publish on " + string(m.Channel) + ", because Sentinel clients follow its messages; use another channel"
	}
	if len(m.Data) > pubsub.PartBytes && t.server.Peers.Agreed() < core.FormatLines {
		return errNoParts
	}
	if totalBytes <= e.reserved {
		return ""
	}
	if line := t.server.checkChannels(); line != "" {
		return line
	}
	if !hasSpace || !e.call.tryReserve(int64(totalBytes-e.reserved)) {
		return fmt.Sprintf("TRYAGAIN too many messages are waiting; a node publishes at most %d MiB per second", pubsub.BytesPerSecond>>20)
	}
	e.call.observed.published.Add(int64(totalBytes - e.reserved))
	e.reserved = totalBytes
	return ""
}

// carryOut counts the refusals of a call that has ended, and publishes its messages unless it has failed. A write with an unknown
// outcome fails its call.
func (e *effects) carryOut() {
	c := e.call
	for _, r := range e.Refused {
		c.countRefusal(r.Command, r.Reason)
	}
	if len(e.Messages) > 0 && c.failure == "" {
		c.session.server.broker.Publish(e.Messages...)
	}
	c.release(int64(e.reserved))
	c.effects = nil
}
