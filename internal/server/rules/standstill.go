package rules

import (
	"net"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
)

// LatestStandstill returns the node's core.Now.Resumed and the time since then, or zeros. nil stands for a node that never stands still.
type LatestStandstill func() (resumed, since time.Duration)

// Recent returns the latest standstill, if it still keeps writes from beginning; see clientop.BacklogTime.
func (latest LatestStandstill) Recent() (s poll.Stall, ok bool) {
	if latest == nil {
		return s, false
	}
	s.End, s.Since = latest()
	return s, s.End != 0 && s.Since < clientop.BacklogTime
}

// Stamp sets the ArrivedAfter of a request that the server has just read from a connection, which may be nil.
func (latest LatestStandstill) Stamp(conn net.Conn, q *clientop.Request) {
	if s, ok := latest.Recent(); ok {
		q.ArrivedAfter = ArrivedAfter(conn, s, q.Key.Len()+q.Size())
	}
}

// StampCall is Stamp for the Origin of a request.
func (latest LatestStandstill) StampCall(q *clientop.Request) {
	// gRPC reads on while a unary call waits, so an old call can seem new. But then gRPC has read its cancellation too.
	if origin, ok := q.Origin.(*Origin); ok && !origin.IsStream {
		latest.Stamp(origin.Conn, q)
	}
}

// ArrivedAfter returns clientop.Request.ArrivedAfter for a request that the server has just read; see poll.Arrivals.IsNew.
func ArrivedAfter(conn net.Conn, s poll.Stall, size int) time.Duration {
	if c, ok := conn.(interface{ Arrivals() *poll.Arrivals }); ok && c.Arrivals().IsNew(s, size) {
		return s.End
	}
	return 0
}
