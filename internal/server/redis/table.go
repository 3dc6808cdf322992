package redis

import "slices"

// command is a command that this package knows.
type command struct {
	name  string // in lower case
	arity int    // number of arguments with the name; if it is negative, the least number
	flags flags
	// first and last are the positions of the keys in the arguments, and step the distance of two keys. last counts
	// from the end if it is negative. Without keys all are 0.
	first, last, step int
	// run checks the arguments, starts requests and sets the reply. The arguments are only valid until it returns.
	run   func(c *call, args [][]byte)
	about string // for people
}

type flags uint16

const (
	reads      flags = 1 << iota // it shows values, and so needs the right to read its keys
	writes                       // it changes keys
	open                         // clients need not say who they are
	lists                        // it depends on any key
	barrier                      // it begins when all earlier commands with keys have ended
	refused                      // this database does not have it
	queues                       // it can be part of a transaction
	countsKeys                   // its second argument is the number of its keys, which follow
	quick                        // it has no key, and never takes long
	joinsKeys                    // it uses its guarded keys in one step, as a script does
)

// newTable returns the commands of database 0 by their names, with their handlers outside of transactions.
func newTable() map[string]*command {
	table := map[string]*command{}
	for _, cmd := range slices.Concat(
		connectionCommands(), waitCommands(), infoCommands(), slowlogCommands(), writingCommands(),
		listingCommands(), readingCommands(), transactionCommands(), channelCommands(), refusedCommands(),
		sentinelCommands(),
	) {
		if table[cmd.name] != nil {
			panic("redis: the table has " + cmd.name + " twice")
		}
		table[cmd.name] = &cmd
	}
	return table
}
