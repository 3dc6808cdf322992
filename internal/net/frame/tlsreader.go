package frame

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/poll"
)

const (
	// maxAhead limits the unread data behind which a TLSReader finds the end. A socket usually holds as much, and the end of a TCP
	// connection does not arrive behind more than that either.
	maxAhead = 128 << 10
	// aheadStep is the least free space for one read from package tls.
	aheadStep = 512

	// maxSearchTime limits the wait for a search. Package tls answers some records, and then waits if the other side reads nothing.
	maxSearchTime = 50 * time.Millisecond
	// searchPause is the time that a search leaves to a Read in progress before it looks again.
	searchPause = 50 * time.Microsecond
)

// TLSReader reads from a connection with TLS, and can find the end of its session behind unread data. That end is an encrypted alert,
// so the socket does not show it.
type TLSReader struct {
	conn    net.Conn
	records *records
	ended   atomic.Bool // package tls has returned the end, or an error that ends the session

	reading sync.Mutex // is held during each read from conn, and guards ahead and the preview of records
	ahead   []byte     // that a search has decrypted, and Read has not returned yet

	mu     sync.Mutex // guards search
	search *search    // the one in progress, or nil
}

// search is a search for the end of the session.
type search struct {
	deadline time.Time
	done     chan struct{}
}

// NewTLSReader returns a reader for a TLS connection over BelowTLS, or nil for another connection. All further reads must use it.
func NewTLSReader(c net.Conn) *TLSReader {
	r := recordsOf(c)
	if r == nil {
		return nil
	}
	return &TLSReader{conn: c, records: r}
}

// Read implements io.Reader.
func (r *TLSReader) Read(b []byte) (int, error) {
	r.reading.Lock()
	defer r.reading.Unlock()
	if len(r.ahead) > 0 {
		n := copy(b, r.ahead)
		if r.ahead = r.ahead[n:]; len(r.ahead) == 0 {
			r.ahead = nil
		}
		return n, nil
	}
	n, err := r.conn.Read(b)
	if endsSession(err) {
		r.ended.Store(true)
		r.records.skipPreviewed() // a socket that is closed with unread data sends a reset, which can overtake the last replies
	}
	return n, err
}

// endsSession reports whether no data can follow an error of package tls.
func endsSession(err error) bool {
	return err != nil && !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, os.ErrDeadlineExceeded)
}

// HasEnded reports whether the end of the session has arrived. It may be called during a Read, and does not wait for the other side.
func (r *TLSReader) HasEnded() bool {
	if r.ended.Load() {
		return true
	}
	s := r.beginSearch()
	select {
	case <-s.done:
	case <-time.After(time.Until(s.deadline)):
	}
	return r.ended.Load()
}

// beginSearch returns the search in progress, or else a new one.
func (r *TLSReader) beginSearch() *search {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.search != nil {
		return r.search
	}
	s := &search{deadline: time.Now().Add(maxSearchTime), done: make(chan struct{})}
	r.search = s
	go func() { // ends with the connection at the latest
		r.findEnd(time.After(maxSearchTime))
		r.mu.Lock()
		r.search = nil
		r.mu.Unlock()
		close(s.done)
	}()
	return s
}

// findEnd returns when package tls has seen all data that has arrived, or maxAhead of it. It waits for a Read until timeout.
func (r *TLSReader) findEnd(timeout <-chan time.Time) {
	for !r.reading.TryLock() {
		// The order matters. A Read that waits after the socket was empty has decrypted all that the socket had.
		if unread, _ := poll.Unread(r.conn); unread == 0 && r.records.waiting.Load() {
			return
		}
		select {
		case <-time.After(searchPause):
		case <-timeout:
			return
		}
	}
	defer r.reading.Unlock()
	if len(r.ahead) >= maxAhead {
		return
	}
	unread, _ := poll.Unread(r.conn)
	r.records.beginPreview(min(unread, maxAhead))
	defer r.records.endPreview()
	for {
		r.ahead = slices.Grow(r.ahead, aheadStep)
		n, err := r.conn.Read(r.ahead[len(r.ahead):cap(r.ahead)])
		r.ahead = r.ahead[:len(r.ahead)+n]
		if endsSession(err) {
			r.ended.Store(true) // package tls returns the error again, after ahead
		}
		if err != nil {
			return
		}
	}
}

// preview lets package tls read data that stays in the socket. If the data were removed, no poller would report it.
type preview struct {
	isOn  bool
	rest  []byte // that package tls has not read yet
	shown int    // the number of bytes at the front of the socket that package tls has read
}

// beginPreview makes Read return the first n bytes of the socket, as far as it has not returned them before.
func (r *records) beginPreview(n int) {
	p := &r.preview
	p.isOn = true
	if n > p.shown {
		front := r.socket.peek(n)
		p.rest = front[min(p.shown, len(front)):]
	}
}

func (r *records) endPreview() { r.preview.isOn, r.preview.rest = false, nil }

// readPreview is Read during a preview.
func (r *records) readPreview(b []byte) (int, error) {
	p := &r.preview
	if len(p.rest) == 0 {
		return 0, syscall.EAGAIN
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	p.shown += n
	return n, nil
}

// skipPreviewed removes the bytes from the socket that package tls has read in previews.
func (r *records) skipPreviewed() {
	for p := &r.preview; p.shown > 0; {
		n, _ := r.socket.readAtOnce(make([]byte, p.shown)) // the next read meets any error again
		if n == 0 {
			return
		}
		p.shown -= n
	}
}
