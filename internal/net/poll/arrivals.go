package poll

import (
	"net"
	"sync"
	"time"
)

const (
	// maxBacklog is the size of waiting requests from which a socket may have been full. It is far below any receive window.
	maxBacklog = 8 << 10
	// requestOverhead is about the least that a protocol adds to the keys and values of a request.
	requestOverhead = 16
)

// Stall is a time in which this process did not run.
type Stall struct {
	End   time.Duration // on any monotonic clock; it identifies the stall, and is not 0
	Since time.Duration // the time that has passed since End
}

// Arrivals tells the requests that have waited in a connection during a stall from those that have arrived later. It is safe for
// concurrent use.
//
// The kernel does not say when a byte has arrived. But if a socket is empty after the stall, all further bytes are new. A server reads
// from the socket only when it has no complete request left, so after it has read new bytes, it has only new requests.
type Arrivals struct {
	conn     net.Conn
	accepted time.Time

	mu     sync.Mutex // guards the fields below
	opened time.Time  // no request is older; zero: unknown
	latest backlog
}

// backlog is what has waited in a connection during one stall.
type backlog struct {
	stallEnd time.Duration
	hasEnd   bool  // the socket was empty after the stall
	end      int64 // the number of all bytes that had arrived by then
	size     int   // of the requests that may have waited
	isOver   bool  // a new request has followed
}

// NewArrivals returns the Arrivals of a connection that was just accepted.
func NewArrivals(c net.Conn) *Arrivals {
	a := &Arrivals{conn: c, accepted: time.Now()}
	if age, ok := ageOf(c); ok { // the connection may have waited in the queue of its listener
		a.opened = a.accepted.Add(-age)
	}
	return a
}

// NoteHandshake notes that the connection has TLS. Its client could send no request until this process had accepted it.
func (a *Arrivals) NoteHandshake() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.opened = a.accepted
}

// NoteStall must be called soon after a stall. Otherwise the next request of an idle connection seems to have waited.
func (a *Arrivals) NoteStall(s Stall) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.findEnd(s)
}

// IsNew reports whether the request that the server has just read has certainly arrived after a stall. size is that of its keys and
// values. The server must ask for each request in turn, including reads.
func (a *Arrivals) IsNew(s Stall, size int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.opened) < s.Since {
		return true
	}
	a.findEnd(s)
	b := &a.latest
	// If the socket was full, more old requests follow from the buffers of the client or of a proxy.
	if !b.isOver && b.hasEnd && b.size < maxBacklog {
		// The size excludes a large request of which only the rest is new.
		b.isOver = a.bytesRead() >= b.end+int64(max(1, size))
	}
	if !b.isOver {
		b.size += size + requestOverhead
	}
	return b.isOver
}

// findEnd notes the end of the backlog if the socket is empty. The caller holds a.mu.
func (a *Arrivals) findEnd(s Stall) {
	if s.End > a.latest.stallEnd {
		a.latest = backlog{stallEnd: s.End}
	}
	if a.latest.hasEnd {
		return
	}
	if unread, ok := Unread(a.conn); ok && unread == 0 {
		a.latest.hasEnd = true
		a.latest.end = received(a.conn) // afterwards, so that bytes that arrive in between count as old
	}
}

// bytesRead returns at most the number of bytes that the server has read from the socket.
func (a *Arrivals) bytesRead() int64 {
	all := received(a.conn) // first, so that bytes that arrive in between do not count as read
	unread, ok := Unread(a.conn)
	if !ok {
		return 0
	}
	return all - int64(unread)
}
