package redis

import "github.com/dynamo-kv/dynamo/internal/net/poll"

// IsClosed implements clientop.Origin. It is called only after a pause of the node.
func (t *session) IsClosed() bool {
	if !t.abandoned.Load() && poll.IsClosed(t.conn.Conn) {
		t.abandoned.Store(true)
	}
	return t.abandoned.Load()
}

// isAbandoned reports whether the next write must be refused, because the client has closed the connection during a pause of the
// node; see clientop.Request.IsAbandoned.
func (t *session) isAbandoned() bool {
	// A long pipeline takes more than clientop.BacklogTime to read. Its last writes are as late as its first one.
	return t.abandoned.Load() || t.server.SincePause.IsReadingBacklog() && t.IsClosed()
}
