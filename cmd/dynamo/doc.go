// Command dynamo runs nodes of a replicated key-value database and sends requests to them.
// dynamo dev runs a cluster on this machine, and dynamo serve runs one node. put, get,
// delete, status and others are clients. leave, remove, replace and layout change the
// cluster. docs/cli-reference.md lists all commands.
//
// This package has the root command and the help. Its tests run the whole program. The other commands
// are in the packages below internal:
//
//	serve       serve, dev
//	keys        put, get, delete, keys, explain
//	cluster     status, layout, leave, remove, replace
//	data        backup, restore, doctor, migrate
//	access      cert, user, profile
//	benchmark   bench, bench engines
//	sizing      size
//
// They share package cli, for exit codes and output, and package remote, for requests to a node.
package main
