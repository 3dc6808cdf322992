package redis

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The schedule.Pipeline of a session decides which earlier commands a command waits for. This file chooses each command's policy, and waits.

// allKeys is the number of keys of a command that depends on any key.
const allKeys = 1 << 30

// policyOf returns the policy of a command that check has accepted.
func (t *session) policyOf(c *call) schedule.Policy {
	isExec := c.command.Has(commands.Commits)
	switch {
	case c.keys == 0:
		return schedule.NoKeys
	case t.transaction != nil && !isExec && c.keys != allKeys:
		// A command after MULTI does nothing with its keys until EXEC. If it waited, two transactions could never share a write.
		return schedule.NoKeys
	case c.database.IsOrdinary():
		return schedule.Ordinary
	case c.keys == allKeys, c.mayBlock:
		return schedule.Alone
	case t.server.isUnordered(c.database):
		return schedule.ByKey
	case isExec, c.command.Has(commands.Queues):
		return schedule.InOrder
	}
	return schedule.Alone // WATCH and MEMORY are not single jobs
}

// isUnordered reports whether the commands of a database wait only for earlier ones with a common key.
func (s *Server) isUnordered(database kvstore.Database) bool {
	return slices.Contains(s.Unordered, database)
}

// scope returns what the order of the call depends on.
func (c *call) scope() schedule.Scope {
	return schedule.Scope{Policy: c.policy, Key: c.key, ManyKeys: c.keys > 1, Writes: c.writes}
}

// awaitTurn waits until a call has begun in the pipeline. It returns false if the connection has ended before. The caller holds t.mu,
// which is unlocked meanwhile.
func (t *session) awaitTurn(c *call) bool {
	hasBegun := false
	t.waitWhile(func() bool {
		hasBegun = !t.closed && t.pipeline.Begin(c.scope())
		return !hasBegun && !t.closed
	})
	return hasBegun
}

// awaitLateTurn gives a policy to a script that seemed to have no keys, and waits for its turn.
func (c *call) awaitLateTurn(policy schedule.Policy) {
	t := c.session
	t.mu.Lock()
	defer t.mu.Unlock()
	c.policy = policy
	t.waitWhile(func() bool { return !t.pipeline.Begin(c.scope()) }) // the runtime answers every request
}

// awaitEarlierCommands waits until the earlier commands of the connection have ended, if the script seemed to have no keys. It then runs alone.
func (c *call) awaitEarlierCommands() {
	if c.policy == schedule.NoKeys {
		c.awaitLateTurn(schedule.Alone)
	}
}

// runJobs passes the jobs that were started to the pipeline. It gets them together, so that they can share their requests. The caller
// must call Process afterwards.
func (t *session) runJobs() {
	if len(t.jobs) > 0 {
		t.pipeline.Add(t.jobs)
		t.jobs = nil
	}
}
