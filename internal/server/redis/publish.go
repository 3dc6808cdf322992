package redis

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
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
		c.submit(exec.Publish(m), sizeOf(args))
		return
	}
	reply := c.collectEffects().Publish(m)
	c.reply = func(_ *call, w *writer) { w.reply(reply) }
	c.failIfTemporary(reply)
}

// awaitTurnToPublish lets a script without keys wait for the earlier commands of its connection, if it has published anything.
func (c *call) awaitTurnToPublish() {
	if c.effects != nil && len(c.effects.Messages) > 0 {
		c.awaitEarlierCommands()
	}
}

// checkChannels returns an error line if the node cannot pass messages at present.
func (s *Server) checkChannels() string {
	if !s.Backend.Status().Serving {
		return failureOf(clientop.OpGet, clientop.NotExecuted(contract.CodeNotReady))
	}
	return ""
}
