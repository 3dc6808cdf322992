// Package commands has one row for each Redis command: its arguments, what it does, where it works, and why it is refused elsewhere.
// The server's tables, its refusals, COMMAND, dynamo check-redis and the list in the manual are derived from these rows.
//
//	command.go  what a row says
//	flags.go    the properties of a command
//	keys.go     which arguments are keys
//	usage.go    the arguments, for COMMAND DOCS
//	table.go    the commands that some database has
//	missing.go  those that no database has
//
// Package internal/server/redis has the steps for adding a command.
package commands
