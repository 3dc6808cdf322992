package clientop

import "time"

// CloseCheckTime is how long after a pause a node checks whether the clients of its writes are still connected. A node that is short
// of CPU time may need much longer than BacklogTime to read what has waited in its sockets.
const CloseCheckTime = 10 * time.Second

// Origin is the connection or call in which a request has arrived.
type Origin interface {
	// IsClosedAndSilent reports whether the client has closed it, and no data has reached the socket for the time silence. This node
	// need not have read that far. It may cost system calls.
	IsClosedAndSilent(silence time.Duration) bool
}

// IsAbandoned reports whether the request is a write that has waited during a pause of this node, and whose client has closed its
// connection. That client may have written a newer value through another node, so the write must not begin. The arguments are the
// Mono and the Paused of a core.Now.
func (q *Request) IsAbandoned(now, paused time.Duration) bool {
	// Without a pause, a closed connection proves nothing: a client such as nc closes its side and still reads the replies.
	return paused != 0 && q.Op.IsWrite() && HasGivenUp(q.Origin, now-paused, now-q.Arrived)
}

// HasGivenUp reports whether a request has waited during a pause of this node, and its client has closed the connection. sincePause
// is the time since the end of the pause, and sinceRead the time since the node has read the request. origin may be nil.
func HasGivenUp(origin Origin, sincePause, sinceRead time.Duration) bool {
	switch readAfter := sincePause - sinceRead; {
	case origin == nil || readAfter >= CloseCheckTime:
		return false
	case readAfter < BacklogTime:
		return origin.IsClosedAndSilent(0)
	default:
		// The node may have read the request late. The socket knows when it has arrived.
		return origin.IsClosedAndSilent(sincePause - BacklogTime)
	}
}
