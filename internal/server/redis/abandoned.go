package redis

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// IsClosedAndSilent implements clientop.Origin. It is called only after a pause of the node.
func (t *session) IsClosedAndSilent(silence time.Duration) bool {
	if !t.abandoned.Load() && poll.IsClosedAndSilent(t.conn.Conn, silence) {
		t.abandoned.Store(true)
	}
	return t.abandoned.Load()
}

// arrivedAfter returns clientop.Request.ArrivedAfter for the command that was just read.
func (t *session) arrivedAfter(args [][]byte) time.Duration {
	stall, isRecent := t.server.LatestStandstill.Recent()
	if !isRecent {
		return 0
	}
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	return rules.ArrivedAfter(t.conn.Conn, stall, size)
}

// isAbandoned reports whether the next write must be refused, because the client has closed the connection during a pause of the
// node; see clientop.Request.IsAbandoned.
func (t *session) isAbandoned() bool {
	// A long pipeline may take more than clientop.CloseCheckTime to read. Its last writes are as late as its first one.
	return t.abandoned.Load() || clientop.HasGivenUp(t, t.server.SincePause.Time(), 0)
}
