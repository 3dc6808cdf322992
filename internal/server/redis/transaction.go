package redis

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// Clients send the commands of a transaction without waiting for the reply to MULTI, in any number of packets. So MULTI also
// succeeds in database 0. There each command up to EXEC or DISCARD is refused, and EXEC says that none was executed. Redis does
// the same if it cannot queue a command, so clients know these replies. The other databases have transactions with one key.

const (
	errInTransaction = "ERR the command was not executed, because it belongs to a transaction; " + noTransactions
	errSecondKey     = "ERR a transaction can have only one key: " + onekey.TwoKeys +
		", or send the commands without MULTI (in redis-py: pipeline(transaction=False))"
)

func transactionCommands() []command {
	return []command{
		{"multi", 1, refused, 0, 0, 0, multi, noTransactions},
		{"exec", 1, refused, 0, 0, 0, exec, noTransactions},
		{"discard", 1, refused, 0, 0, 0, discard, noTransactions},
	}
}

func guardedTransactionCommands() []command {
	return []command{
		{"multi", 1, 0, 0, 0, 0, multi, "begins a transaction, whose commands must have the same key"},
		{"exec", 1, 0, 0, 0, 0, exec, "executes a transaction in one step"},
		{"discard", 1, 0, 0, 0, 0, discard, "ends a transaction without executing it"},
		{"watch", -2, reads, 1, -1, 1, watchKey, "makes the next transaction fail if its key changes"},
		{"unwatch", 1, 0, 0, 0, 0, func(c *call, _ [][]byte) { c.session.watch = nil }, "ends WATCH"},
	}
}

// transaction has the commands that wait for EXEC.
type transaction struct {
	key      []byte // of the commands and of WATCH; nil: none has one so far
	commands []onekey.Command
	scripts  int   // among the commands
	size     int64 // their memory, in bytes
	aborted  bool  // a command was refused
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
		c.keys, c.key = 1, core.NewKey(t.transaction.key)
	case slices.Contains([]string{"exec", "discard", "reset", "quit"}, name):
	case t.database == 0:
		return errInTransaction
	case c.command.flags&refused != 0:
		return refusalFor(name, c.command.about)
	case c.command.flags&queues == 0:
		return "ERR " + strings.ToUpper(name) + " cannot be part of a transaction; only scripts and the commands for one key can"
	}
	return ""
}

// abort makes EXEC fail. t may be nil.
func (t *transaction) abort() {
	if t != nil {
		t.aborted, t.commands = true, nil
	}
}

// refuse fails a call that could not begin, and with it the transaction that it belongs to. A refused EXEC also ends the
// transaction, because clients send no DISCARD after it.
func (c *call) refuse(line string) {
	t := c.session
	if t.transaction != nil && c.command != nil && c.command.name == "exec" {
		t.transaction, t.watch, line = nil, nil, "EXECABORT Transaction discarded because of: "+line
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
	case cmd.Key != nil && t.key != nil && !bytes.Equal(cmd.Key, t.key):
		c.refuse(errSecondKey)
	case cmd.Versioned:
		c.refuse("ERR a key gets its version after the transaction; send " + strings.ToUpper(c.command.name) + " after EXEC")
	case t.size > maxTransactionBytes || t.scripts > maxTransactionScripts:
		c.refuse(fmt.Sprintf("ERR a transaction can have at most %d scripts and %d MiB, of which each command takes %d KiB and its arguments",
			maxTransactionScripts, maxTransactionBytes>>20, jobBytes>>10))
	default:
		if cmd.Key != nil {
			t.key = cmd.Key
		}
		t.commands, c.text = append(t.commands, cmd), "QUEUED"
	}
}

func multi(c *call, _ [][]byte) {
	t := c.session
	t.transaction = &transaction{}
	if w := t.watch; w != nil {
		t.transaction.key, t.transaction.aborted = w.key, w.database != t.database
	}
}

func exec(c *call, _ [][]byte) {
	t, w := c.session.transaction, c.session.watch
	if t == nil {
		c.fail("ERR EXEC without MULTI")
		return
	}
	c.session.transaction, c.session.watch = nil, nil
	switch {
	case c.database == 0:
		c.fail("EXECABORT Transaction discarded because " + noTransactions)
	case t.aborted:
		c.fail("EXECABORT Transaction discarded because of previous errors.")
	case w != nil:
		c.submit(onekey.Transaction(t.key, t.commands, &w.value), t.size)
	default:
		c.submit(onekey.Transaction(t.key, t.commands, nil), t.size)
	}
}

func discard(c *call, _ [][]byte) {
	if c.session.transaction == nil {
		c.fail("ERR DISCARD without MULTI")
		return
	}
	c.session.transaction, c.session.watch = nil, nil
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
