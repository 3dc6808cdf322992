package clientop

import "time"

// Origin is the connection or call in which a request has arrived.
type Origin interface {
	// IsClosed reports whether the client has closed it, even if this node has not read that far. It may cost a system call.
	IsClosed() bool
}

// IsAbandoned reports whether the request is a write that has waited during a pause of this node, and whose client has closed its
// connection. That client may have written a newer value through another node, so the write must not begin. paused is that of a
// core.Now.
func (q *Request) IsAbandoned(paused time.Duration) bool {
	// Without a pause, a closed connection proves nothing: a client such as nc closes its side and still reads the replies.
	waited := paused != 0 && q.Arrived < paused+BacklogTime
	return waited && q.Origin != nil && q.Op.IsWrite() && q.Origin.IsClosed()
}
