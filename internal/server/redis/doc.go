// Package redis serves clients of Redis. They use the protocols RESP2 and RESP3. docs/redis.md describes the
// commands.
//
// A session serves one connection. A goroutine reads its commands and starts their requests, without waiting for
// them. The runtime passes each result to the call of its command. Replies have the order of their commands, and
// those to commands that have arrived together leave together. See frame.Sender.
//
//	receive.go     which goroutine reads a connection; package poll waits for many at once
//	read.go        commands in the received data
//	write.go       replies
//	session.go     the queue of calls, and their replies
//	order.go       the policy with which a call waits for earlier ones; order_waits.go counts these waits for the status
//	unread.go      the limits of a pipeline whose client reads no replies
//	call.go        a command that runs, and its requests to the runtime
//	failure.go     its errors, and their codes
//	blocked.go     a blocking command, which waits in package blocking
//	recent.go      the latest writes of a connection, which its requests must see
//	table.go       joins the rows of package commands with their handlers, for each kind of database
//	describe.go    COMMAND, which describes these tables
//	databases.go   which stored database a client's number stands for
//	guarded.go     the commands of guarded keys, which are in package exec and run in package schedule
//	manykeys.go    MGET, MSET, DEL and EXISTS with several guarded keys
//	ordinary.go    transactions, conditions and scripts for ordinary keys, which use these packages too
//	ordinary_*.go  the other handlers for ordinary keys; begin with ordinary_reading.go and ordinary_writing.go
//	scripts.go     EVAL and SCRIPT; package script runs them
//	scriptkeys.go  KEYS and SCAN in scripts
//	subscribe.go   subscribers and their queue of messages; package pubsub connects the nodes
//	publish.go     PUBLISH
//	channels.go    PUBSUB
//	clients.go     CLIENT LIST, which asks the other nodes
//	effects.go     the messages, refusals and undeclared keys of a script or transaction
//	sentinel.go    SENTINEL; package sentinel chooses the nodes, and sentinel_port.go serves --sentinel-listen
//	failover.go    announces switches, and sends clients to other nodes
//	handover.go    answers the commands that have begun before a planned switch, and ends connections
//	unsupported.go counts refused commands, with the reasons of package refusal
//	toolarge.go    counts those whose values are too large
//	check.go       judges the commands that package monitor has read, for dynamo check-redis
//	check_trial.go executes their writes, to meet the limits
//
// The package reads the protocol itself. The usual library, tidwall/redcon, has no limit for the size of a command,
// and its parser panics on a negative length such as $-2.
//
// # Adding a command
//
// A command for guarded keys, such as ZADD, changes no Go file of this package. The first three paths are below internal/machine/redis.
//
//  1. commands/table.go gets its row, with all its flags; see commands/flags.go. If commands/missing.go has the name, remove it there.
//  2. commands/usage.go gets its arguments.
//  3. Package exec gets its handler, in the file of its data type. Add it to the map at the top of that file, as exec/sorted.go does
//     for ZADD. The handler of an Atomic command, such as ZUNION, goes into the map of exec/several.go.
//  4. A file in testdata gets calls of the command with their replies. A line in test/redis/testdata/commands.grammar compares random
//     calls with Redis.
//  5. Run make docs, which lists the command in docs/redis.md.
//
// The node panics at its start if a row lacks a handler, and tests demand the usage, the calls and the manual. Other commands differ
// only in step 3:
//
//   - A command that only reads, and that ordinary keys have too, goes into exec/readers.go.
//   - A write that ordinary keys have too goes into syntax/writers.go. A new syntax.Kind needs a case in exec/writes.go for guarded
//     keys, in ordinary_writing.go for ordinary keys, and in exec/steps.go for their transactions.
//   - A command without keys goes into directHandlers, in table.go. Its handler checks the arguments, may start requests, and sets
//     call.reply, which writes the reply when all requests have ended.
//
// Package internal/model/kinds has the steps for a new data type.
package redis
