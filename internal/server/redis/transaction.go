package redis

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
)

const (
	errSecondKey = "ERR a transaction can have only one key: two ordinary keys cannot be used in one step; " + refusal.UseGuarded +
		", or send the commands without MULTI (in redis-py: pipeline(transaction=False))"
	errSecondDatabase = "ERR the keys of a transaction and of its WATCH must be in one database"
)

// transaction has the commands that wait for EXEC.
type transaction struct {
	keys     exec.KeySet            // of the commands and of WATCH
	database kvstore.Database       // of the keys, or else of the latest command
	selected kvstore.DatabaseNumber // the client's number for the database of the next command, and of the connection after EXEC
	commands []exec.Command
	uses     map[use]bool // EXEC checks the rights for them again
	size     int64        // their memory, in bytes
	held     int64        // the part of size that is reserved from Server.arriving
	aborted  bool         // a command was refused
}

// use is a key with what a command does to it.
type use struct {
	access commands.Flags
	key    string
}

// watch is what WATCH has read.
type watch struct {
	database kvstore.Database
	renewal  *runner.Renewal // nil: no key is watched
}

func (w *watch) watches() []*exec.Watch {
	if w.renewal == nil {
		return nil
	}
	return w.renewal.Watches()
}

func (w *watch) keys() (keys [][]byte) {
	for _, one := range w.watches() {
		keys = append(keys, one.Key)
	}
	return keys
}

// checkInTransaction returns the error line for a command that is not allowed after MULTI, or nothing.
func (t *session) checkInTransaction(c *call) string {
	switch name := c.command.Name; {
	case c.command.Has(commands.Commits) && len(t.transaction.keys.Keys) > 0:
		c.keys, c.key, c.database = len(t.transaction.keys.Keys), kvstore.NewKey(t.transaction.keys.Keys[0]), t.transaction.database
		for u := range t.transaction.uses {
			if err := t.mayUse(u.access, c.database, kvstore.NewKey(u.key)); err != nil {
				return refusalOf(err)
			}
		}
		c.writes = true
	case c.command.Has(commands.Queues | commands.EndsTransaction):
	case c.command.refused:
		return c.command.Refusal()
	default:
		if !c.command.Has(commands.BeginsTransaction) { // Redis refuses these too
			c.countRefusal(name, t.server.catalogue.whyNotQueued(name))
		}
		return "ERR " + strings.ToUpper(name) + " cannot be part of a transaction; only scripts, the commands for keys, PUBLISH, PING, ECHO, TIME and SELECT can"
	}
	return ""
}

// abort makes EXEC fail. t may be nil.
func (t *transaction) abort() {
	if t != nil {
		t.aborted, t.commands = true, nil
	}
}

// endTransaction ends the transaction and the WATCH of the connection, if it has them.
func (t *session) endTransaction() {
	if t.transaction != nil {
		t.server.arriving.Release(t.transaction.held)
	}
	t.transaction = nil
	t.endWatch()
}

// endWatch ends the WATCH of the connection, if it has one.
func (t *session) endWatch() {
	if t.watch != nil {
		t.watch.renewal.Stop()
		t.watch = nil
	}
}

// refuse fails a call that could not begin, and with it the transaction that it belongs to. A refused EXEC also ends the
// transaction, because clients send no DISCARD after it.
func (c *call) refuse(line string) {
	t := c.session
	if t.transaction != nil && c.command != nil && c.command.Has(commands.Commits) {
		t.endTransaction()
		line = "EXECABORT Transaction discarded because of: " + line
	}
	t.transaction.abort()
	c.fail(line)
}

// add queues the command of a call.
func (t *transaction) add(c *call, cmd exec.Command, size int64) {
	added := slices.DeleteFunc(cmd.Keys(), t.keys.Has)
	if len(t.keys.Keys) == 0 {
		t.database = c.database
	}
	switch t.size += size - jobBytes + queuedBytes; {
	case cmd.Key != nil && len(t.keys.Keys) > 0 && c.database != t.database:
		c.unsupported(refusal.InTransaction, errSecondDatabase)
	case cmd.Key != nil && c.database.IsOrdinary() && len(t.keys.Keys)+len(added) > 1:
		c.countRefusal("multi", refusal.NeedsGuarded)
		c.refuse(errSecondKey)
	case len(t.keys.Keys)+len(added) > clientop.MaxTransactionKeys:
		c.unsupported(refusal.Limit, exec.TooManyKeys())
	case cmd.Versioned:
		c.refuse("ERR a key gets its version after the transaction; send " + strings.ToUpper(c.command.Name) + " after EXEC")
	case t.size > transactionLimit(t.database):
		c.unsupported(refusal.Limit, fmt.Sprintf("ERR a transaction can have at most %d MiB, of which each command takes %d bytes and its arguments",
			transactionLimit(t.database)>>20, queuedBytes))
	case !t.reserve(c.session.server.arriving):
		c.refuse(errNoMemory.Error())
	default:
		t.keys.Keys = append(t.keys.Keys, added...)
		for i, key := range cmd.Keys() {
			t.uses[use{c.command.AccessTo(i), string(key)}] = true
		}
		t.commands, c.text = append(t.commands, cmd), "QUEUED"
	}
}

// transactionLimit returns how many bytes of memory the commands of a transaction can have in a database.
func transactionLimit(database kvstore.Database) int64 {
	if database.IsOrdinary() {
		return maxTransactionBytes
	}
	return maxGuardedTransactionBytes
}

// reserve reserves the memory of the commands, and reports whether there was enough. Small transactions need none.
func (t *transaction) reserve(from *rules.Memory) bool {
	more := max(0, t.size-rules.SmallBytes) - t.held
	if more > 0 && !from.Grow(t.held, t.held, more) {
		return false
	}
	t.held += more
	return true
}

// queue adds a command that uses no key to the transaction. EXEC calls reply.
func (c *call) queue(args [][]byte, reply func() exec.Reply) {
	apply := func(v clientop.GuardedValue, _ exec.Env) (clientop.GuardedValue, exec.Reply) { return v, reply() }
	c.session.transaction.add(c, exec.Command{Apply: apply, ReadOnly: true, If: clientop.IfVersion}, sizeOf(args))
}

func replyOK() exec.Reply { return exec.Status("OK") }

func multi(c *call, _ [][]byte) {
	t := c.session
	t.transaction = &transaction{selected: t.selected, uses: map[use]bool{}}
	if w := t.watch; w != nil {
		t.transaction.keys.Keys, t.transaction.database = w.keys(), w.database
	}
}

func execTransaction(c *call, _ [][]byte) {
	t := c.session.transaction
	var watches []*exec.Watch
	if w := c.session.watch; w != nil {
		watches = w.watches()
	}
	if t == nil {
		c.fail("ERR EXEC without MULTI")
		return
	}
	c.session.endTransaction()
	switch {
	case t.aborted:
		c.fail("EXECABORT Transaction discarded because of previous errors.")
	default:
		reply := c.start(exec.Transaction(t.commands, watches), t.size)
		if t.selected != c.session.selected && c.await(0) && reply.Kind == exec.KindArray { // SELECT was executed
			c.session.use(t.selected)
		}
	}
}

func discard(c *call, _ [][]byte) {
	if c.session.transaction == nil {
		c.fail("ERR DISCARD without MULTI")
		return
	}
	c.session.endTransaction()
}

// unwatch has no effect in a transaction: EXEC checks the keys before it executes the commands.
func unwatch(c *call, args [][]byte) {
	if c.session.transaction != nil {
		c.queue(args, replyOK)
	} else {
		c.session.endWatch()
	}
}

// watchKeys reads the versions of keys. It waits for them, because MULTI needs them. If it fails, it changes nothing.
func watchKeys(c *call, args [][]byte) {
	before := cmp.Or(c.session.watch, &watch{database: c.database})
	keys := exec.Distinct(append(before.keys(), args[1:]...))
	switch {
	case before.database != c.database:
		c.unsupported(refusal.InTransaction, errSecondDatabase)
		return
	case len(keys) > clientop.MaxTransactionKeys:
		c.unsupported(refusal.Limit, exec.TooManyKeys())
		return
	}
	var added []*exec.Watch
	for _, key := range keys[len(before.watches()):] {
		w := &exec.Watch{Key: bytes.Clone(key)}
		added = append(added, w)
		if !c.startJob(w.Begin(), jobBytes, func(exec.Reply) {}) {
			return
		}
	}
	if c.await(0) {
		t := c.session
		watches := slices.Concat(before.watches(), added)
		t.endWatch()
		t.watch = &watch{c.database, t.server.Runner.KeepWatching(c.database, c.connection(), watches)}
	}
}
