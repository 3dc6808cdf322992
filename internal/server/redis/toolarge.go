package redis

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Libraries hide the errors for values that are too large, so the node counts them as refusals.

// failAndCount is fail for a command that Redis would execute. Unlike call.unsupported, any goroutine may call it.
func (c *call) failAndCount(why refusal.Reason, line string) {
	c.countRefusal(c.command.Name, why)
	c.fail(line)
}

// failInvalid fails a call whose request has not passed the checks of package rules.
func (c *call) failInvalid(err error) {
	if refused, ok := errors.AsType[*rules.Refused](err); ok && refused.Code == contract.CodeTooLarge {
		c.countRefusal(c.command.Name, refusal.TooLarge)
	}
	c.fail(refusalOf(err))
}

// failArgument fails a call with the error line of a syntax.Write.
func (c *call) failArgument(line string) {
	if syntax.ExceedsLimit(line) {
		c.countRefusal(c.command.Name, refusal.Limit)
	}
	c.fail(line)
}

// countSkipped counts a command that the reader has skipped because of its size.
func (t *session) countSkipped(why skippedError) {
	// A lack of memory passes, and a client that has not said who it is must not raise the alert.
	if why == errNoMemory || t.in.stranger {
		return
	}
	c := call{session: t, database: t.database()}
	c.countRefusal(t.in.skipped, refusal.TooLarge)
}
