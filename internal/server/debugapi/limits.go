package debugapi

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

const (
	// localTimeout limits the time for a request that only this node processes. If its disk
	// needs longer, an error is better.
	localTimeout = 10 * time.Second

	// maxKeyBody limits a request that has a key and little else, in bytes. It is enough
	// for the longest key if each byte is an escape sequence of six characters.
	maxKeyBody = 8*id.MaxKeyBytes + 1024

	// maxSetBody limits a request with versions. It is enough for a sibling set of about 80
	// MiB in base64. The versions of a larger set need several requests.
	maxSetBody = wire.MaxJSONBytes

	// maxGossipBody limits a request with member records. The largest possible number of
	// the longest records would be far larger, but no node sends that.
	maxGossipBody = 4 << 20

	// maxObjects and maxValues limit the contents of a body, because an empty version needs
	// 3 bytes in JSON and fifty times as much in memory. They allow several thousand
	// siblings, which only merges can create, with clocks of id.MaxClockEntries.
	maxObjects = 1 << 15
	maxValues  = 1 << 21

	// maxExcerpt limits the part of a caller's text that an error shows. It is enough for
	// the longest actor with a sequence number of six digits.
	maxExcerpt = id.MaxNodeBytes + 1 + 16 + 1 + 6

	// maxActorBytes and maxTimeBytes limit an actor, which is node~start.sequence, and a
	// time. The longest valid time has half of this length.
	maxActorBytes = id.MaxNodeBytes + 1 + 16 + 1 + 20
	maxTimeBytes  = 70

	// maxSyncKeys limits the keys in the response to a sync. The longest keys then need 2
	// MiB.
	maxSyncKeys = 1000
)
