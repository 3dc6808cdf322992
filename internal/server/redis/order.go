package redis

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The commands of a connection run at the same time wherever the order that their database promises allows it. A command that
// must wait for an earlier one stops the goroutine that reads commands, so all later commands wait too. Guarded commands that name their
// keys do not wait here for each other: their jobs wait in a batch.Pipeline, or with Options.Unordered in a keyOrder.

// allKeys is the number of keys of a command that depends on any key.
const allKeys = 1 << 30

// isUnordered reports whether the commands of a database wait only for earlier ones with a common key.
func (s *Server) isUnordered(database uint8) bool { return slices.Contains(s.Unordered, database) }

// describeOrder sets the fields that the order of a call depends on, beside those that check has set.
func (t *session) describeOrder(c *call) {
	isExec := c.command.Name == "exec"
	switch {
	case c.keys == 0, c.keys == allKeys:
	case t.transaction != nil && !isExec:
		c.onlyQueued = true
	case c.database == 0:
	case t.server.isUnordered(c.database):
		c.unordered = true
	default:
		c.sequenced = isExec || c.command.Has(commands.Queues) // WATCH and MEMORY are no single jobs
	}
}

// awaitTurn waits until c may begin, or the connection has ended. The caller holds t.mu, which is unlocked meanwhile.
func (t *session) awaitTurn(c *call) {
	// A command after MULTI does nothing with its keys until EXEC. If it waited, two transactions could never share a write.
	if c.keys == 0 || c.onlyQueued {
		return
	}
	t.waitWhile(func() bool { return !t.closed && t.mustWait(c) })
}

// becomeBarrier waits until all earlier calls have ended, and makes later ones wait for c. It is for a call that turns out to have keys.
func (c *call) becomeBarrier(first kvstore.Key) {
	t := c.session
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waitWhile(func() bool { return t.running > 1 })
	c.keys = allKeys
	c.key = first
	c.sequenced = !t.server.isUnordered(c.database) // its Pipeline makes the later sequenced calls wait
	c.writes = true
}

// mustWait reports whether a call must end before c begins. The caller holds t.mu.
func (t *session) mustWait(c *call) bool {
	if t.running == 0 {
		return false
	}
	for _, earlier := range t.queue[t.ready:] {
		switch {
		case earlier.done || earlier.keys == 0:
		case c.conflicts(earlier):
			return true
		case c.database != 0:
			// The other running calls are all sequenced, or all unordered. So none of them conflicts.
			return false
		}
	}
	return false
}

// conflicts reports whether c may only begin when an earlier call has ended. Both have keys.
func (c *call) conflicts(earlier *call) bool {
	switch {
	case c.unordered && earlier.unordered, c.sequenced && earlier.sequenced:
		return false
	case c.database != 0 || earlier.database != 0:
		// Commands for guarded keys keep their order also if their keys differ. Otherwise a lock could be released before
		// the write that it protects.
		return true
	case !c.writes && !earlier.writes:
		return false
	case c.keys == 1 && earlier.keys == 1:
		return c.key.Equal(earlier.key)
	}
	return true
}

// runJobs passes the jobs that were started to the runner. It gets them together, so that those of a pipeline share their requests.
// They are all of one kind, because calls of different kinds wait for each other. The caller must call Process afterwards.
func (t *session) runJobs() {
	switch {
	case len(t.jobs) == 0:
	case t.jobsAreSequenced:
		if t.sequence == nil {
			t.sequence = t.server.Batches.NewSequence(t.pausesJobs)
		}
		t.sequence.Add(t.jobs)
	case t.jobs[0].Database != 0 && t.server.isUnordered(t.jobs[0].Database):
		if t.keyOrder == nil {
			t.keyOrder = newKeyOrder(t.server.Batches)
		}
		t.keyOrder.add(t.jobs)
	default:
		t.server.Batches.Start(t.server.Batches.Add(t.jobs...))
	}
	t.jobs = nil
}
