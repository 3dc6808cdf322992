package exec

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Env has all that a command depends on beside its arguments and the value.
type Env struct {
	Now      int64 // Unix nanoseconds
	MaxBytes int   // largest string
	// ClockOffset is how far Now is ahead of the clocks of most members. It is 0 unless this node's clock is wrong.
	ClockOffset time.Duration
	// Agreed is the format that all members read. Commands store nothing that needs a newer one.
	Agreed core.Format
	// Database is that of the guarded keys.
	Database kvstore.Database
	// Mono is a time after the read of the guarded values. Until the Mono RemembersUntil, their owners keep the record of each write that
	// has followed the command's arrival. Only a Watch needs them.
	Mono, RemembersUntil time.Duration
	Random               *rand.Rand
	// Seed is that of Random, and of math.random in a script. Repeatable sets it; it is 0 for a single command.
	Seed uint64
	// FirstRun is the Now of the first run of a script or transaction; see Repeatable. 0: this is that run.
	FirstRun int64
	// Recording gets the writes of commands in database 100. It is nil for guarded keys.
	Recording  *Recording
	onlyRecord bool // commands do not run
	// Effects gets the messages and refusals of a script or transaction. It may be nil.
	Effects *Effects
	// Lookups counts the keys that commands find and miss. It may be nil.
	Lookups *Lookups
	// Values has the keys of a command with Others, or of a script within another command.
	Values *Values
	// Try is set for a blocking command whose client waits.
	Try *Try
	// InScript says that a script calls the commands. Its scans then have pages.
	InScript bool
	// Previews says that a discarded run leaves its changes in Values. The caller must not store them.
	Previews bool
	// Guess returns what an unread key probably has, so that a run which is discarded finds the further keys. It may be nil.
	Guess func(key []byte) clientop.GuardedValue
	// Divisible says that the command is divided if its values are large, so it has a lower limit.
	Divisible bool
	// Work adds up the scripts and writes of a transaction. It is nil outside of one.
	Work *Work
	// Spare is memory that nothing refers to, and that the command may use for its new value. It is nil within scripts and transactions.
	Spare []byte
	// Clock returns the TIME of scripts in database 100, in Unix nanoseconds. If it is nil, they use FirstRun.
	Clock func() int64
}

// Work is what some scripts and writes have used.
type Work struct {
	Steps  int
	Time   time.Duration
	Copied int64 // bytes of large values, and of the copies of all values that let a script be undone
}

// Apply returns the new value and the reply. It does not judge whether v has expired: the owners of the key do that. A value
// that it has written has no version; see Same.
type Apply func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply)

// Command is a command with its arguments, a script or a transaction.
type Command struct {
	Key   []byte // nil: it uses no key
	Apply Apply
	// Others has its further keys, each once. With any, Apply works on Env.Values in place of its value; see Values.Run.
	Others [][]byte

	ReadOnly bool
	// Peeks says that the command reads only whether the key exists, its type or its TTL. As in Redis, that is not a use of the key.
	Peeks bool
	// HeadOnly says that the command works on values without their data, because it only peeks or deletes.
	HeadOnly bool
	// KeepsData says that the command only changes the expiry, so its write can leave the data out too.
	KeepsData bool
	// ShowsTTL says that the reply may depend on the time until the value expires.
	ShowsTTL bool
	// If says when the command can be written without a read: if this condition holds and the command writes, its effect
	// and its reply do not depend on the value. With clientop.IfVersion it needs the value.
	If clientop.Condition
	// Versioned says that the command shows the version. So it must get a value that is stored.
	Versioned bool
	// WatchesMissing says that the command is a transaction with the WATCH of a missing key.
	WatchesMissing bool
	// Branches says that the value decides which commands run, as in a script.
	Branches bool
	// Wait is nil unless the command blocks when it runs alone.
	Wait *Wait
	// Names has the only members or fields on which the reply depends, beside those that the command changes. nil: it may depend on all.
	Names types.Names
}

// Keys returns all keys of the command, in a new slice.
func (c *Command) Keys() [][]byte {
	if c.Key == nil {
		return nil
	}
	return append([][]byte{c.Key}, c.Others...)
}

// Record adds the writes of a command without Branches to env.Recording. That needs no value. The reply means
// something only if it aborts, as for a message that cannot be published.
func (c *Command) Record(env Env) Reply {
	env.onlyRecord = true
	_, reply := c.Apply(clientop.GuardedValue{}, env)
	return reply
}

// Same reports whether v still is the stored value, which has a version unless it is missing.
func Same(stored, v clientop.GuardedValue) bool {
	return stored.Exists() == v.Exists() && stored.Version == v.Version && stored.Removed == v.Removed
}

// Visible returns what a key has after a command has written v. That is nothing if the command has set an expiry in the past.
func Visible(v clientop.GuardedValue) clientop.GuardedValue {
	if v.Expires == syntax.Past {
		return clientop.GuardedValue{}
	}
	return v
}

// Transaction returns a command that applies several commands in one step. If a watched key was written, or if a reply
// aborts, it applies none.
func Transaction(commands []Command, watches []*Watch) Command {
	var keys [][]byte
	for _, w := range watches {
		keys = append(keys, w.Key)
	}
	readOnly, branches, names := true, false, types.NoNames()
	for _, c := range commands {
		keys = append(append(keys, c.Key), c.Others...)
		readOnly = readOnly && c.ReadOnly
		branches = branches || c.Branches
		if c.Key != nil {
			names = names.With(c.Names)
		}
	}
	t := OnKeys(keys, func(vs *Values, env Env) Reply {
		for _, w := range watches {
			if !w.holds(&vs.use(w.Key).GuardedValue, env.Mono) {
				return Reply{Kind: KindNullArray}
			}
		}
		return vs.runAll(commands, env)
	})
	t.ReadOnly, t.Branches, t.Names = readOnly, branches, names
	t.HeadOnly = !slices.ContainsFunc(commands, func(c Command) bool { return !c.HeadOnly })
	t.ShowsTTL = slices.ContainsFunc(commands, func(c Command) bool { return c.ShowsTTL })
	t.WatchesMissing = slices.ContainsFunc(watches, (*Watch).IsMissing)
	return t
}

// runAll executes the commands of a transaction, and returns its reply.
func (vs *Values) runAll(commands []Command, env Env) Reply {
	undo := vs.Mark(env)
	env.Work = &Work{}
	var unread KeySet
	lacksListing := false
	replies := collect(len(commands), func(i int) Reply {
		// The transaction goes on after a discarded script, so that one run finds the unread keys of all scripts.
		reply := vs.Run(&commands[i], env)
		lacksListing = lacksListing || reply.LacksListing()
		for _, key := range reply.UnreadKeys() {
			if len(unread.Keys) < clientop.MaxTransactionKeys {
				unread.Add(key)
			}
		}
		if env.Work.Copied > maxCopiedBytes {
			return tooManyCopies()
		}
		return reply
	})
	if len(unread.Keys) > 0 {
		vs.Discard(len(vs.All), undo, env)
		return Unread(unread.Keys)
	}
	if lacksListing {
		undo()
		return Unlisted()
	}
	if replies.Kind != KindArray {
		undo()
	}
	return replies
}
