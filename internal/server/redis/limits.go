package redis

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxRunning limits the commands of a connection that run at the same time. When it is reached, the node reads no further
	// commands from the connection. An overloaded node lets each connection run fewer, but at least minRunning.
	maxRunning = 1024
	minRunning = 8

	// slowShare is the part of the timeout after which a command of a pipeline shows that the node is overloaded.
	slowShare = 8

	// maxQueued limits the calls of a connection that are neither sent nor packed. Each has about callBytes beside its data.
	maxQueued = 4096
	callBytes = 1 << 10

	// refuseAfter is the time for which a pipeline waits for a client that has too many unread replies, and reads none. It leaves
	// the client time to get the error before rules.MaxStall.
	refuseAfter = rules.MaxStall / 2

	// silentFor is the time after which a connection is closed that has sent only a part of a large command.
	silentFor = 30 * time.Second

	// maxKeysAtOnce limits the requests of a command that run at the same time.
	maxKeysAtOnce = 256

	// maxStarted is the number of keys after which the runtime begins the requests of a pipeline, although more commands
	// have arrived. Otherwise a few connections could fill its queues.
	maxStarted = 64

	// maxRecent limits the keys whose latest writes a connection remembers, each in about 200 bytes. recentFor limits the
	// time. It is shorter than the cluster takes to remove a tombstone: requests for a removed one fail while any member is down.
	maxRecent = 256
	recentFor = 5 * time.Minute

	// repeatFor limits the time for which a command of a pipeline is repeated while the node is overloaded. The first
	// pause is firstPause, and each further one twice as long.
	repeatFor  = 10 * time.Second
	firstPause = 5 * time.Millisecond
	lastPause  = 500 * time.Millisecond

	// maxArgs limits the arguments of a command. Each needs argBytes beside its data while the command is read.
	maxArgs = 1 << 20

	// replyEntryBytes is the memory that an element of a reply needs beside its data.
	replyEntryBytes = 32

	// maxCommandBytes limits the arguments of a command together. The largest value and many smaller ones fit.
	maxCommandBytes = 4 * id.MaxValueBytes

	// maxSkippedArgs limits the arguments of a command that the node skips, as maxSkippedBytes does for their size.
	maxSkippedArgs = 1 << 24

	// maxSkippedBytes is the largest argument that a client of Redis sends. The node skips those above its own
	// limits, so that the client gets an error in place of a closed connection.
	maxSkippedBytes = 512 << 20

	// These limits apply to clients that have not said who they are. HELLO with all options fits. They are those of Redis.
	maxStrangerArgs  = 10
	maxStrangerBytes = 16 << 10

	// maxInlineBytes limits a command that is a line of text.
	maxInlineBytes = 64 << 10

	// maxReplies and maxReplyBytes limit the replies that are sent at once.
	maxReplies    = 1024
	maxReplyBytes = 256 << 10

	// maxPrompt limits the memory of a reply that the event loop of its shard encodes and sends. Other requests of
	// the shard wait meanwhile.
	maxPrompt = 64 << 10

	// keepBytes limits the buffers that an idle connection keeps.
	keepBytes = rules.SmallBytes

	// keepArgs limits the arguments for which an idle connection keeps memory.
	keepArgs = 1024

	// jobBytes is the memory that a command for a guarded key needs beside its arguments, with a part of a goroutine.
	jobBytes = 2 << 10

	// guaranteedBytes is the memory that the commands of a connection get even if the node's budget is used up.
	guaranteedBytes = jobBytes + 4<<10

	// maxQuickJobBytes limits the memory of a command for a guarded key that an event loop applies.
	maxQuickJobBytes = jobBytes + 8<<10

	// maxTransactionBytes limits the memory of the commands in a transaction.
	// With guarded keys, the limit has space for a value of 1 KiB and three commands for each key that a transaction can write.
	maxTransactionBytes        = 4 << 20
	maxGuardedTransactionBytes = 32 << 20

	// queuedBytes is the memory that a command in a transaction needs beside its arguments.
	queuedBytes = 512

	// maxDivisibleBytes limits the arguments with which MSET runs as one transaction.
	maxDivisibleBytes = 12 << 20

	// maxLists limits the commands that list keys at the same time, since each of them asks many nodes.
	maxLists = 64
)
