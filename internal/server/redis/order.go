package redis

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis/commands"
)

// The commands of a connection run at the same time wherever the order that their database promises allows it. A command that
// must wait for an earlier one stops the goroutine that reads commands, so all later commands wait too. In the databases of
// Options.Unordered, commands that name their keys do not wait here: their jobs wait in a keyOrder.

// allKeys is the number of keys of a command that depends on any key.
const allKeys = 1 << 30

// isUnordered reports whether the commands of a database wait only for earlier ones with a common key.
func (s *Server) isUnordered(database uint8) bool { return slices.Contains(s.Unordered, database) }

// describeOrder sets the fields that the order of a call depends on, beside those that check has set.
func (t *session) describeOrder(c *call, args [][]byte) {
	isExec := c.command.Name == "exec"
	switch {
	case c.keys == 0, c.keys == allKeys:
	case t.transaction != nil && !isExec:
		c.onlyQueued = true
	case c.database == 0:
	case t.server.isUnordered(c.database):
		c.unordered = true
	case c.keys == 1, c.keys > clientop.MaxTransactionKeys:
	case isExec:
		c.keySet = newKeySet(t.transaction.keys)
		c.atomic = true
	default:
		c.keySet = newKeySet(slices.Collect(c.command.keysIn(args)))
		c.atomic = c.command.Has(commands.Atomic)
	}
}

// newKeySet returns copies of keys, sorted and each once.
func newKeySet(keys [][]byte) []string {
	set := make([]string, 0, len(keys))
	for _, key := range keys {
		if len(key) > 0 { // a script can have empty placeholders
			set = append(set, string(key))
		}
	}
	slices.Sort(set)
	return slices.Compact(set)
}

// awaitTurn waits until c may begin, or the connection has ended. The caller holds t.mu, which is unlocked meanwhile.
func (t *session) awaitTurn(c *call) {
	// A command after MULTI does nothing with its keys until EXEC. If it waited, two transactions could never share a write.
	if c.keys == 0 || c.onlyQueued {
		return
	}
	blocker := t.blockerOf(c)
	if c.database != 0 && c.keys != allKeys && !c.unordered {
		t.countWait(c, blocker)
	}
	if blocker != nil {
		t.waitWhile(func() bool { return !t.closed && t.blockerOf(c) != nil })
	}
}

// becomeBarrier waits until all earlier calls have ended, and makes later ones wait for c. It is for a call that turns out to have keys.
func (c *call) becomeBarrier(first kvstore.Key) {
	t := c.session
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waitWhile(func() bool { return t.running > 1 })
	c.keys = allKeys
	c.key = first
	c.writes = true
}

// blockerOf returns a call that must end before c begins, or nil. The caller holds t.mu.
func (t *session) blockerOf(c *call) *call {
	if t.running == 0 {
		return nil
	}
	for _, earlier := range t.queue[t.ready:] {
		switch {
		case earlier.done || earlier.keys == 0:
		case c.conflicts(earlier):
			return earlier
		case c.database != 0:
			// The other running calls have the same keys as this one, or all are unordered. So none of them conflicts.
			return nil
		}
	}
	return nil
}

// conflicts reports whether c may only begin when an earlier call has ended. Both have keys.
func (c *call) conflicts(earlier *call) bool {
	switch {
	case c.unordered && earlier.unordered:
		return false
	case c.database != 0 || earlier.database != 0:
		// Commands for guarded keys keep their order also if their keys differ. Otherwise a lock could be released before
		// the write that it protects.
		return !c.sharesQueueWith(earlier)
	case !c.writes && !earlier.writes:
		return false
	case c.keys == 1 && earlier.keys == 1:
		return c.key.Equal(earlier.key)
	}
	return true
}

// sharesQueueWith reports whether each of two calls is one job for the same guarded keys. Package batch keeps the order of such
// jobs, and lets them share a write.
func (c *call) sharesQueueWith(other *call) bool {
	switch {
	case c.database != other.database:
		return false
	case c.keys == 1 && other.keys == 1:
		return c.key.Equal(other.key)
	case !c.atomic || !other.atomic:
		// MSET and its like have a job for each key. If two of them ran together, the second could write one key before the
		// first has written the other.
		return false
	}
	return c.keySet != nil && slices.Equal(c.keySet, other.keySet)
}

// countWait tells the server's orderWaits whether Options.Unordered would have saved c a wait. blocker may be nil.
func (t *session) countWait(c, blocker *call) {
	if blocker != nil && blocker.database == c.database && !c.mayHaveKeyOf(blocker) {
		t.delayed = true
	}
	t.server.waits.add(time.Now(), c.database, t.delayed, t.conn.RemoteAddr())
}

// mayHaveKeyOf reports whether two calls of a database that keeps its order may have a common key.
func (c *call) mayHaveKeyOf(other *call) bool {
	if c.keys == 1 {
		return other.mayHaveKey(c.key.String())
	}
	return c.keySet == nil || slices.ContainsFunc(c.keySet, other.mayHaveKey)
}

func (c *call) mayHaveKey(key string) bool {
	if c.keys == 1 {
		return c.key.String() == key
	}
	_, found := slices.BinarySearch(c.keySet, key)
	return found || c.keySet == nil
}
