package redis

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/redis/sentinel"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// effects collects what the latest run of a call does beside changing keys. One goroutine at a time runs a call.
type effects struct {
	exec.Effects
	call     *call
	access   *users.Session // a copy, because the connection goes on with its next command
	reserved int            // bytes for messages
	refused  string         // the error line of the first message that was not admitted
	listings scriptListings
}

// collectEffects returns where the call records its effects. They take place when it ends.
func (c *call) collectEffects() *exec.Effects {
	c.effects = &effects{call: c, access: c.session.access.Clone()}
	c.effects.Client = c.effects
	if !c.database.IsOrdinary() {
		c.effects.List = c.effects.list
	}
	return &c.effects.Effects
}

// MayUse implements exec.Client.
func (e *effects) MayUse(database kvstore.Database, name []byte, readOnly bool) string {
	t := e.call.session
	if database != e.call.database {
		e.Refuse("eval", refusal.InTransaction)
		return errSecondDatabase
	}
	key, err := rules.KeyOf(name)
	if err != nil {
		e.Refuse("eval", refusal.Limit)
		return refusalOf(err)
	}
	err = rules.CheckAccess(t.ctx, e.access, t.server.needs.read.In(database), key.String())
	if err == nil && !readOnly {
		err = rules.CheckAccess(t.ctx, e.access, t.server.needs.write.In(database), key.String())
	}
	if err != nil {
		return refusalOf(err)
	}
	return ""
}

// Admit implements exec.Client. A further run gets the same answers about the state of the node, because database 100 runs a
// transaction once before its write, and again afterwards for the reply.
func (e *effects) Admit(m core.Publication, totalBytes int) exec.Reply {
	receivers, hasSpace := e.call.session.server.broker.Admit(m.Channel)
	if e.refused == "" {
		e.refused = e.check(m, totalBytes, hasSpace)
	}
	if e.refused != "" {
		return exec.Abort(e.refused)
	}
	return exec.Integer(int64(receivers))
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
