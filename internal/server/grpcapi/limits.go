package grpcapi

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxRunning limits the requests of one session that have no reply yet. When it is reached, the session reads no further
	// messages. Watches and reads that wait do not count; rules.MaxWatchers limits them. Neither do requests for one key until
	// they have a result. Otherwise the next ones would wait in the socket, where no timeout runs, and be executed too late.
	maxRunning = 4096

	// callBytes is the memory that a request for one key needs beside its data.
	callBytes = 1 << 10

	// maxRanges limits those of them that are ranges, which a node under load delays.
	maxRanges = maxRunning * 3 / 4

	// maxWaitingCalls limits the calls of one gRPC connection that watch or wait. It is half of the streams that the server
	// allows a connection, so that other calls find one.
	maxWaitingCalls = 100

	// maxHeld is the largest size, in bytes, that one reply counts for. Merges can leave
	// siblings that exceed rules.MaxHeldBytes together. They must stay readable, or nobody could
	// resolve them.
	maxHeld = rules.MaxHeldBytes / 4

	// usualMessage limits a message, in bytes, if the client does not say what it accepts.
	// A larger one would end the stream and all its requests. spareBytes is the part of a
	// message for small replies beside a large one.
	usualMessage = id.MaxMessageBytes
	spareBytes   = 1 << 20

	// entryBytes is the approximate memory of a decoded clock entry: its dot, and the name
	// of its actor.
	entryBytes = 64

	// maxRequests limits the requests of one message, which limits the time to start them.
	maxRequests = maxRunning

	// maxEntries limits the names and changes in one message, since each of them can need much more memory than its
	// bytes. It is enough for the largest message of the Go client.
	maxEntries = 1 << 17

	// maxLists limits the pages of keys that are read at a time, since each of them needs a goroutine
	// and answers of many nodes.
	maxLists = 64

	// maxReplies and maxReplyBytes limit one message of replies. Larger messages would not
	// reduce the cost of a reply further. A larger reply gets a message of its own.
	maxReplies    = 1024
	maxReplyBytes = 256 << 10

	// maxPrompt limits the memory of a reply that the event loop of its shard encodes and
	// sends. Other requests of the shard wait meanwhile.
	maxPrompt = 64 << 10

	// keepDecoded limits the structs of requests that a session keeps between two messages.
	// It is the number that the Go client sends in one message.
	keepDecoded = 1024

	// keepField limits the memory, in bytes, that each of these structs keeps for a key, a context or a write ID.
	keepField = 256

	// keepScratch limits the scratch memory, in bytes, that a session keeps between two
	// messages.
	keepScratch = 64 << 10

	// A unary call gets slightly less time than its deadline, so that the node's own
	// answer, which has more details, arrives in time. The difference is a tenth of the
	// time left, at most maxMargin.
	maxMargin = 5 * time.Millisecond

	// maxSeenMargin is the same limit for reads that must cover what the client has seen. Such a read can
	// end as stale, and the client must learn that also over a slow network.
	maxSeenMargin = 200 * time.Millisecond
)
