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
//	recent.go      the latest writes of a connection, which its requests must see
//	table.go       joins the rows of package commands with their handlers, for each kind of database
//	describe.go    COMMAND, which describes these tables
//	databases.go   which stored database a client's number stands for
//	guarded.go     the commands of guarded keys, which are in package exec and run in package schedule
//	manykeys.go    MGET, MSET, DEL and EXISTS with several guarded keys
//	ordinary.go    transactions, conditions and scripts for ordinary keys, which use these packages too
//	ordinary_*.go  the other handlers for ordinary keys; begin with ordinary_reading.go and ordinary_writing.go
//	scripts.go     EVAL and SCRIPT; package script runs them
//	subscribe.go   subscribers and their queue of messages; package pubsub connects the nodes
//	publish.go     PUBLISH
//	effects.go     the messages, refusals and undeclared keys of a script or transaction
//	sentinel.go    SENTINEL; package sentinel chooses the nodes, and sentinel_port.go serves --sentinel-listen
//	failover.go    announces switches, and sends clients to other nodes
//	unsupported.go counts refused commands, with the reasons of package refusal
//	toolarge.go    counts those whose values are too large
//	check.go       judges the commands that package monitor has read, for dynamo check-redis
//	check_trial.go executes their writes, to meet the limits
//
// A new command needs a row in package commands. If it only reads, its code goes into exec.Readers, and if it changes a key, into
// syntax.Writers. Any other needs an entry in directHandlers. The handler checks the arguments, starts requests with call.get and its
// like, and sets call.reply, which writes the reply when all requests have ended.
//
// The package reads the protocol itself. The usual library, tidwall/redcon, has no limit for the size of a command,
// and its parser panics on a negative length such as $-2.
package redis
