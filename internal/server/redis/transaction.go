package redis

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const errSecondKey = "ERR a transaction can have only one key: " + onekey.TwoKeys +
	", or send the commands without MULTI (in redis-py: pipeline(transaction=False))"

func transactionCommands() []command {
	return []command{
		{"multi", 1, 0, 0, 0, 0, multi, "begins a transaction, whose commands must have the same key"},
		{"exec", 1, 0, 0, 0, 0, exec, "executes a transaction in one step"},
		{"discard", 1, 0, 0, 0, 0, discard, "ends a transaction without executing it"},
	}
}

func watchCommands() []command {
	return []command{
		{"watch", -2, reads, 1, -1, 1, watchKey, "makes the next transaction fail if its key changes"},
		{"unwatch", 1, queues, 0, 0, 0, unwatch, "ends WATCH"},
	}
}

// transaction has the commands that wait for EXEC.
type transaction struct {
	key      []byte // of the commands and of WATCH; nil: none has one so far
	database uint8  // of the key
	selected uint8  // the database of the next command, and of the connection after EXEC
	commands []onekey.Command
	uses     map[*command]bool // the commands with the key, whose rights EXEC checks again
	scripts  int               // among the commands
	size     int64             // their memory, in bytes
	held     int64             // the part of size that is reserved from Server.arriving
	aborted  bool              // a command was refused
}

// watch is what WATCH has read.
type watch struct {
	database uint8
	key      []byte
	value    core.GuardedValue // without its data
}

// checkInTransaction returns the error line for a command that is not allowed after MULTI, or nothing.
func (t *session) checkInTransaction(c *call) string {
	switch name := c.command.name; {
	case name == "exec" && t.transaction.key != nil:
		c.keys, c.key, c.database = 1, core.NewKey(t.transaction.key), t.transaction.database
		for cmd := range t.transaction.uses {
			if err := t.mayUse(cmd, c.key); err != nil {
				return refusalOf(err)
			}
		}
		c.writes = true
	case c.command.flags&queues != 0, slices.Contains([]string{"exec", "discard", "reset", "quit"}, name):
	case c.command.flags&refused != 0:
		return refusalFor(name, c.command.about)
	default:
		return "ERR " + strings.ToUpper(name) + " cannot be part of a transaction; only scripts, the commands for one key, PING, ECHO, TIME and SELECT can"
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
	t.transaction, t.watch = nil, nil
}

// refuse fails a call that could not begin, and with it the transaction that it belongs to. A refused EXEC also ends the
// transaction, because clients send no DISCARD after it.
func (c *call) refuse(line string) {
	t := c.session
	if t.transaction != nil && c.command != nil && c.command.name == "exec" {
		t.endTransaction()
		line = "EXECABORT Transaction discarded because of: " + line
	}
	t.transaction.abort()
	c.fail(line)
}

// add queues the command of a call.
func (t *transaction) add(c *call, cmd onekey.Command, size int64) {
	if c.command.flags&countsKeys != 0 {
		t.scripts++
	}
	switch t.size += size; {
	case cmd.Key != nil && t.key != nil && (c.database != t.database || !bytes.Equal(cmd.Key, t.key)):
		c.refuse(errSecondKey)
	case cmd.Versioned:
		c.refuse("ERR a key gets its version after the transaction; send " + strings.ToUpper(c.command.name) + " after EXEC")
	case t.size > maxTransactionBytes || t.scripts > maxTransactionScripts:
		c.refuse(fmt.Sprintf("ERR a transaction can have at most %d scripts and %d MiB, of which each command takes %d KiB and its arguments",
			maxTransactionScripts, maxTransactionBytes>>20, jobBytes>>10))
	case !t.reserve(&c.session.server.arriving):
		c.refuse(errNoMemory.Error())
	default:
		if cmd.Key != nil {
			t.key, t.database = cmd.Key, c.database
			t.uses[c.command] = true
		}
		t.commands, c.text = append(t.commands, cmd), "QUEUED"
	}
}

// reserve reserves the memory of the commands, and reports whether there was enough. Small transactions need none.
func (t *transaction) reserve(from *rules.Memory) bool {
	more := max(0, t.size-rules.SmallBytes) - t.held
	if more > 0 && !from.Reserve(t.held, more) {
		return false
	}
	t.held += more
	return true
}

// queue adds a command that uses no key to the transaction. EXEC calls reply.
func (c *call) queue(args [][]byte, reply func() onekey.Reply) {
	apply := func(v core.GuardedValue, _ onekey.Env) (core.GuardedValue, onekey.Reply) { return v, reply() }
	c.session.transaction.add(c, onekey.Command{Apply: apply, ReadOnly: true, If: core.IfVersion}, sizeOf(args))
}

func replyOK() onekey.Reply { return onekey.Status("OK") }

func multi(c *call, _ [][]byte) {
	t := c.session
	t.transaction = &transaction{selected: t.database, uses: map[*command]bool{}}
	if w := t.watch; w != nil {
		t.transaction.key, t.transaction.database = w.key, w.database
	}
}

func exec(c *call, _ [][]byte) {
	t := c.session.transaction
	var watched *core.GuardedValue
	if w := c.session.watch; w != nil {
		watched = &w.value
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
		reply := c.start(onekey.Transaction(t.key, t.commands, watched), t.size)
		if t.selected != c.session.database && c.await(0) && reply.Kind == onekey.KindArray { // SELECT was executed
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

// unwatch has no effect in a transaction: EXEC checks the key before it executes the commands.
func unwatch(c *call, args [][]byte) {
	if c.session.transaction != nil {
		c.queue(args, replyOK)
	} else {
		c.session.watch = nil
	}
}

// watchKey reads the version of a key. It waits for it, because MULTI needs it. If it fails, it changes nothing.
func watchKey(c *call, args [][]byte) {
	t := c.session
	w := t.watch
	if w == nil {
		w = &watch{database: c.database, key: bytes.Clone(args[1])}
	}
	if w.database != c.database || slices.ContainsFunc(args[1:], func(key []byte) bool { return !bytes.Equal(key, w.key) }) {
		c.fail("ERR only one key can be watched: " + onekey.TwoKeys)
		return
	}
	if t.watch == nil && c.startJob(onekey.Watch(w.key, &w.value), jobBytes, func(onekey.Reply) {}) && c.await(0) {
		t.watch = w
	}
}
