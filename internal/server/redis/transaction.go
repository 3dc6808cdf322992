package redis

import "slices"

// Clients send the commands of a transaction without waiting for the reply to MULTI, in any number of packets. So MULTI
// succeeds, each command up to EXEC or DISCARD is refused, and EXEC says that none was executed. Redis does the same if it
// cannot queue a command, so clients know these replies.

const errInTransaction = "ERR the command was not executed, because it belongs to a transaction; " + noTransactions

func transactionCommands() []command {
	return []command{
		{"multi", 1, refused, 0, 0, 0, multi, noTransactions},
		{"exec", 1, refused, 0, 0, 0, exec, noTransactions},
		{"discard", 1, refused, 0, 0, 0, discard, noTransactions},
	}
}

// endsTransaction reports whether a command is executed after MULTI.
func (cmd *command) endsTransaction() bool {
	return slices.Contains([]string{"exec", "discard", "reset", "quit"}, cmd.name)
}

func multi(c *call, _ [][]byte) { c.session.inTransaction = true }

func exec(c *call, _ [][]byte) {
	if !c.session.inTransaction {
		c.fail("ERR EXEC without MULTI")
		return
	}
	c.session.inTransaction = false
	c.fail("EXECABORT Transaction discarded because " + noTransactions)
}

func discard(c *call, _ [][]byte) {
	if !c.session.inTransaction {
		c.fail("ERR DISCARD without MULTI")
	}
	c.session.inTransaction = false
}
