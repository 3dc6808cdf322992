// Package exec has the commands of Redis for guarded keys. Each is a pure function of a value and the time, which
// returns the new value and the reply. So it can run again when another write has come first.
//
// The commands that only read serve database 100 too; see Reader. Transactions and scripts of database 100 run all their
// commands here, and record their writes; see Recording.
//
//	command.go     what a command is, and transactions
//	values.go      the keys of a transaction or script, on which it runs its commands
//	keyset.go      sets of key names
//	unread.go      the keys that a script uses without declaring them
//	several.go     the commands with several keys
//	algebra.go     SUNION and its like
//	copy.go        COPY
//	table.go       joins the rows of package commands with their handlers
//	key.go         the value that a handler reads and changes
//	writes.go      executes the writes that package syntax has parsed
//	fields.go      a key that is a set or hash; package kinds has the stored forms
//	limits.go      the limits of values, collections and transactions
//	readers.go     the commands that only read, for all databases
//	scan.go        SSCAN and its like, and their pages in scripts
//	builder.go     runs these commands on a guarded key
//	record.go      collects the writes for database 100
//	steps.go       what each command writes there
//	effects.go     collects the published messages and the refusals of a script or transaction
//	lookups.go     counts the keys that commands find and miss
//	sorted.go …    sorted sets, which only guarded keys have
//	lists.go       lists; pops.go has the commands that pop from one of several keys, or move an element
//	streams.go …   streams, with their groups
//	waiting.go     how blocking commands run and wait
//	subcommands.go XGROUP and XINFO, whose key follows a word
//	bitmaps.go …   the commands for the bits of a string
//	usage.go       MEMORY USAGE
//	strings.go …   the other handlers, one file for each group
//
// Replies and errors are those of Redis 7.2.
package exec
