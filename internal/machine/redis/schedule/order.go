package schedule

import (
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Policy says which earlier commands of its connection a command waits for. It also waits for all that have another policy,
// unless that is NoKeys.
type Policy uint8

// The policies.
const (
	// NoKeys waits for nothing, and nothing waits for it.
	NoKeys Policy = iota
	// InOrder waits for all earlier commands, even if their keys differ. Otherwise a lock could be released before the write that it
	// protects. It is the default for guarded keys.
	InOrder
	// ByKey waits for the earlier commands that declare a common key. It is for the databases of --redis-unordered.
	ByKey
	// Ordinary is for database 100. Reads wait for the writes of their key, and writes also for its reads. A command with several
	// keys counts as one that has all keys.
	Ordinary
	// Alone waits for all earlier commands, like InOrder, but is no single job: it may list keys, or read several at the same time.
	Alone
)

// Scope is what the order of a command depends on.
type Scope struct {
	Policy Policy

	// These fields matter only for the policy Ordinary.
	Key      kvstore.Key // the only one, unless ManyKeys is set
	ManyKeys bool
	Writes   bool
}

// Begin counts a command as running, or returns false if it must wait. The user then reads no further command, and tries again when it
// has called End. With InOrder and ByKey, commands do not wait here for each other. Their jobs wait in lanes instead, so that the jobs
// behind them can arrive and share their requests.
func (p *Pipeline) Begin(s Scope) bool {
	if s.Policy == NoKeys {
		return true
	}
	if p.mustWait(s) {
		return false
	}
	p.policy = s.Policy
	p.count(s, 1)
	return true
}

// End notes that a command has ended, with all its jobs.
func (p *Pipeline) End(s Scope) {
	if s.Policy != NoKeys {
		p.count(s, -1)
	}
}

func (p *Pipeline) mustWait(s Scope) bool {
	running := &p.commands
	switch {
	case running.all.commands == 0:
		return false
	case s.Policy != p.policy, s.Policy == Alone:
		return true
	case s.Policy != Ordinary:
		return false
	case s.ManyKeys:
		return running.all.conflicts(s)
	}
	return running.withManyKeys.conflicts(s) || running.byKey[s.Key.Position()].conflicts(s)
}

// count adds n to the running commands with a scope.
func (p *Pipeline) count(s Scope, n int) {
	running := &p.commands
	running.all.add(s, n)
	switch {
	case s.Policy != Ordinary:
	case s.ManyKeys:
		running.withManyKeys.add(s, n)
	default:
		position := s.Key.Position()
		ofKey := running.byKey[position]
		ofKey.add(s, n)
		if ofKey.commands == 0 {
			delete(running.byKey, position)
		} else {
			running.byKey[position] = ofKey
		}
	}
}

// runningCommands counts the commands of a connection that have begun and not ended. They all have one policy.
type runningCommands struct {
	all commandCount

	// These count only commands with the policy Ordinary.
	withManyKeys commandCount
	byKey        map[ring.Position]commandCount // keys with one position merely wait for each other
}

type commandCount struct{ commands, writes int }

func (c *commandCount) add(s Scope, n int) {
	c.commands += n
	if s.Writes {
		c.writes += n
	}
}

// conflicts reports whether a command must wait for the counted ones, if it has a key in common with them.
func (c commandCount) conflicts(s Scope) bool { return c.writes > 0 || s.Writes && c.commands > 0 }
