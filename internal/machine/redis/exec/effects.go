package exec

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// MaxMessageBytes limits the data of a published message.
	MaxMessageBytes = core.MaxPublicationData
	// maxPublishedBytes limits all messages of a script or transaction.
	maxPublishedBytes = 4 << 20
	// maxRefused limits the different refusals that one run reports.
	maxRefused = 8
)

// Client decides what the client of a script or transaction may do.
type Client interface {
	// MayUse returns an error line if a script of a database must not use a key that it has not declared.
	MayUse(database kvstore.Database, key []byte, readOnly bool) string
	// Admit returns the reply of PUBLISH, which may be an error. totalBytes is the size of the run's messages with the new one.
	Admit(m core.Publication, totalBytes int) Reply
}

// Effects collects what a run of a script or transaction does beside changing keys. A run may be repeated or fail to commit, so
// its caller carries out only the effects of the last one. With a nil Effects, PUBLISH fails and nothing is collected.
type Effects struct {
	Client Client
	// List returns the reply of KEYS or SCAN in a script. If isListed is false, the reply has no keys, and the run must not count. The
	// keys are then listed before the next run. nil: scripts cannot list keys.
	List func(args [][]byte) (reply Reply, isListed bool)

	Messages []core.Publication
	Refused  []refusal.Kind // also those that a script has caught

	bytes int // of Messages
}

// Collect returns a command whose runs each replace the effects by their own.
func (e *Effects) Collect(c Command) Command {
	apply := c.Apply
	c.Apply = func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		*e = Effects{Client: e.Client, List: e.List}
		env.Effects = e
		return apply(v, env)
	}
	return c
}

// Mark returns a function that drops all messages that are published from here on.
func (e *Effects) Mark() (undo func()) {
	if e == nil {
		return func() {}
	}
	messages, bytes := e.Messages, e.bytes
	return func() { e.Messages, e.bytes = messages, bytes }
}

// Refuse notes that a command is not supported.
func (e *Effects) Refuse(command string, why refusal.Reason) {
	kind := refusal.Kind{Command: command, Reason: why}
	if e != nil && len(e.Refused) < maxRefused && !slices.Contains(e.Refused, kind) {
		e.Refused = append(e.Refused, kind)
	}
}

// MayUse is Client.MayUse. A nil Effects allows all keys.
func (e *Effects) MayUse(database kvstore.Database, key []byte, readOnly bool) string {
	if e == nil {
		return ""
	}
	return e.Client.MayUse(database, key, readOnly)
}

// Publish adds a message, and returns the reply of PUBLISH.
func (e *Effects) Publish(m core.Publication) Reply {
	if e == nil {
		return Abort("ERR this command cannot publish")
	}
	total := e.bytes + m.Size()
	if IsTooLarge(m) || IsTooLargeTotal(total) {
		e.Refuse("publish", refusal.Limit)
		return Abort(fmt.Sprintf("ERR a message can have %d MiB, its channel %d bytes, and all messages of a script or transaction %d MiB; "+
			"store large data in a key, and publish its name", MaxMessageBytes>>20, id.MaxKeyBytes, maxPublishedBytes>>20))
	}
	reply := e.Client.Admit(m, total)
	if reply.Kind != KindError {
		e.Messages, e.bytes = append(e.Messages, m), total
	}
	return reply
}

// Publish returns the command PUBLISH for a transaction.
func Publish(m core.Publication) Command {
	apply := func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		return v, env.Effects.Publish(m)
	}
	return Command{Apply: apply, ReadOnly: true, If: clientop.IfVersion}
}

// IsTooLarge reports whether the channel or the data of a message exceeds its limit.
func IsTooLarge(m core.Publication) bool {
	return len(m.Channel) > id.MaxKeyBytes || len(m.Data) > MaxMessageBytes
}

// IsTooLargeTotal reports whether the sizes of all messages of a script or transaction exceed their limit.
func IsTooLargeTotal(bytes int) bool { return bytes > maxPublishedBytes }
