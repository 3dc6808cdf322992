package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
)

// ClientPreface is the first data that a client sends on a connection for frames. The frames have the
// messages of the method Stream of dynamo.v1.KV. The node answers with a TopologyReply that only has
// the cluster and the datacentre. The preface has the same size as that of HTTP/2, so that an HTTP/2 server
// refuses it at once and does not wait for more data.
const ClientPreface = "DYNAMO client frames\r\n\r\n"

// ErrTooLarge means that a received message exceeds the limit.
var ErrTooLarge = errors.New("a message is too large")

const (
	lengthBytes = 4

	// maxReadBuffer is the size of the read buffer of a busy connection. It has space for many
	// small messages. The buffer is smaller at first, because many connections are idle.
	maxReadBuffer = 64 << 10
	minReadBuffer = 4 << 10

	// maxWriteBuffer is the largest buffer that a connection keeps for its next message.
	maxWriteBuffer = 256 << 10

	// watchedBytes limits one step of Conn.Writes, so that a large message to a slow reader does not look like a stall.
	watchedBytes = 256 << 10
)

// Conn sends and receives messages over a connection. Each message is a frame: its length in four
// bytes, in big-endian order, and the message. Only one goroutine at a time may receive, and only one
// may send.
type Conn struct {
	net.Conn
	// Writes has a step for each write that may wait for the other side. It may be nil, and must be set before the first write.
	Writes *watchdog.Watchdog

	unframed   bool     // messages are sent without their length
	socket     *socket  // nil if writes without waiting are not possible
	readSocket bool     // read from socket, because no data is buffered in Conn
	records    *records // below TLS; nil without TLS, or if socket is nil
	tlsDrained bool     // package tls has nothing to return until more data arrives
	restQueued bool     // records holds the rest that SendAtOnce has returned, so Write must not encrypt it again
	in         Reader
	out        []byte // the frame that is being sent; its memory is reused

	deadline time.Time // the read deadline that ReadWithin has set
}

// NewConn returns a Conn that accepts messages of up to most bytes.
func NewConn(c net.Conn, most int) *Conn {
	conn := newConn(c, false)
	conn.in = Reader{From: source{conn}, Most: most}
	return conn
}

// NewUnframed returns a Conn for a protocol without frames. The caller reads the data from Source, and a Sender
// sends what the caller gives to Use.
func NewUnframed(c net.Conn) *Conn { return newConn(c, true) }

func newConn(c net.Conn, unframed bool) *Conn {
	if r := takeRecords(c); r != nil {
		return &Conn{Conn: c, unframed: unframed, socket: r.socket, records: r}
	}
	return &Conn{Conn: c, unframed: unframed, socket: socketOf(c)}
}

// Source returns a reader of the received data, which is the fastest one. It must not be used together with Next.
func (c *Conn) Source() io.Reader { return source{c} }

// Poll lets a poller call read when the connection has data: see poll.Group.Watch. It returns nil if that is not possible.
func (c *Conn) Poll(pollers *poll.Group, read func()) *poll.Watch {
	closer, ok := c.Conn.(interface{ OnClose(func()) })
	if !ok || c.socket == nil || pollers == nil {
		return nil
	}
	w := pollers.Watch(c.socket.raw(), read)
	if w != nil {
		closer.OnClose(w.Closed)
	}
	return w
}

// ReadNow reads from a polled connection without waiting. It returns 0 and no error if there is no data.
func (c *Conn) ReadNow(b []byte) (int, error) {
	if c.records == nil {
		return c.socket.readAtOnce(b)
	}
	mode := readsNow
	if c.HasBuffered() { // so that one busy connection does not keep the poller
		mode = readsNoMore
	}
	n, more, err := c.records.readAtOnce(c.Conn, b, mode)
	c.tlsDrained = !more
	return n, err
}

// HasBuffered reports whether package tls may have data that no poller would report. ReadNow returns it.
func (c *Conn) HasBuffered() bool { return c.records != nil && !c.tlsDrained }

// ReceiveNow is ReadNow for Next, and must be called only while More is false. full says that more data may have arrived.
func (c *Conn) ReceiveNow() (full bool, err error) {
	r, size := &c.in, 0
	if r.end-r.begin >= lengthBytes {
		if size, err = r.NextSize(); err != nil {
			return false, err
		}
	}
	r.rewind(lengthBytes)
	r.reserve(lengthBytes + size)
	n, err := c.ReadNow(r.buf[r.end:])
	r.end += n
	return r.end == len(r.buf), err
}

// Use makes b the next message of an unframed Conn, in place of Alloc. The caller must not change b until it is
// sent.
func (c *Conn) Use(b []byte) {
	if !c.unframed {
		panic("frame: Use needs an unframed Conn")
	}
	c.out = b
}

// source reads from a connection. It reads from the socket as soon as the connection has no buffered
// data.
type source struct{ conn *Conn }

func (s source) Read(b []byte) (int, error) {
	c := s.conn
	if c.readSocket {
		return c.socket.Read(b)
	}
	buffered, ok := c.Conn.(interface{ Buffered() int })
	c.tlsDrained = false
	c.readSocket = c.socket != nil && c.records == nil && (!ok || buffered.Buffered() == 0)
	return c.Read(b)
}

// Next returns the next message. It is valid until the next call.
func (c *Conn) Next() ([]byte, error) { return c.in.Next() }

// More reports whether the next call of Next returns a message at once, because it has arrived already.
func (c *Conn) More() bool { return c.in.More() }

// Peek waits for the first n bytes of the next frame, and returns them.
func (c *Conn) Peek(n int) ([]byte, error) { return c.in.Peek(n) }

// NextWithin is Next after ReadWithin.
func (c *Conn) NextWithin(now time.Time, limit, slack time.Duration) ([]byte, error) {
	if err := c.ReadWithin(now, limit, slack); err != nil {
		return nil, err
	}
	return c.Next()
}

// ReadWithin gives the following reads a timeout between limit-slack and limit. It does not set a new deadline for
// each message, because that costs as much as reading one.
func (c *Conn) ReadWithin(now time.Time, limit, slack time.Duration) error {
	if c.deadline.Sub(now) >= limit-slack {
		return nil
	}
	c.deadline = now.Add(limit)
	return c.SetReadDeadline(c.deadline)
}

// NextSize waits for the length of the next message, and returns it.
func (c *Conn) NextSize() (int, error) { return c.in.NextSize() }

// Alloc returns memory for the next message. Send and SendAtOnce send it.
func (c *Conn) Alloc(size int) (message []byte) {
	c.out = slices.Grow(c.out[:0], lengthBytes+size)[:lengthBytes+size]
	binary.BigEndian.PutUint32(c.out, uint32(size))
	return c.out[lengthBytes:]
}

// Send sends the message in the memory from Alloc. If it fails, the other side may still have received
// the message.
func (c *Conn) Send() error { return c.Finish(c.out) }

// Prompt reports whether SendAtOnce can be used.
func (c *Conn) Prompt() bool { return c.socket != nil }

// SendAtOnce sends as much of the message as possible without waiting. It returns the rest of the frame,
// which the caller must pass to Finish.
func (c *Conn) SendAtOnce() (rest []byte) {
	switch rest = c.out; {
	case c.records == nil:
		rest = rest[c.socket.writeAtOnce(rest):]
	case len(rest) <= watchedBytes:
		all, err := c.records.sendAtOnce(c.Conn, rest) // Finish meets the error again
		c.restQueued = !all && err == nil
		if all {
			rest = nil
		}
	}
	if len(rest) == 0 {
		c.trim()
	}
	return rest
}

// Finish sends the rest of a frame.
func (c *Conn) Finish(rest []byte) error {
	defer c.trim()
	if c.Writes == nil {
		_, err := c.Write(rest)
		return err
	}
	for part := range slices.Chunk(rest, watchedBytes) {
		step := c.Writes.Begin()
		_, err := c.Write(part)
		if c.Writes.End(step); err != nil {
			return err
		}
	}
	return nil
}

// Write implements net.Conn. It counts as sending.
func (c *Conn) Write(b []byte) (n int, err error) {
	if c.records == nil {
		return c.Conn.Write(b)
	}
	for part := range slices.Chunk(b, watchedBytes) {
		if !c.restQueued {
			_, err = c.records.sendAtOnce(c.Conn, part)
		}
		c.restQueued = false
		if err == nil {
			err = c.records.finish()
		}
		if err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// trim releases the memory of the last frame if it is large.
func (c *Conn) trim() {
	if cap(c.out) > maxWriteBuffer {
		c.out = nil
	}
}

// Reader reads frames. The other fields are zero in a new Reader.
type Reader struct {
	From io.Reader
	Most int // largest size of a message, in bytes

	buf        []byte
	begin, end int // the range of buf with data that was not returned yet
}

// Next returns the next message. It is valid until the next call.
func (r *Reader) Next() ([]byte, error) {
	size, err := r.NextSize()
	if err != nil {
		return nil, err
	}
	frame, err := r.Peek(lengthBytes + size)
	if err != nil {
		return nil, err
	}
	r.begin += len(frame)
	return frame[lengthBytes:], nil
}

// NextSize waits for the length of the next message, and returns it.
func (r *Reader) NextSize() (int, error) {
	head, err := r.Peek(lengthBytes)
	if err != nil {
		return 0, err
	}
	size := int64(binary.BigEndian.Uint32(head))
	if size > int64(r.Most) {
		return 0, fmt.Errorf("%w: it has %d bytes, but only %d are allowed", ErrTooLarge, size, r.Most)
	}
	return int(size), nil
}

// More reports whether the buffer has a complete message.
func (r *Reader) More() bool {
	b := r.buf[r.begin:r.end]
	return len(b) >= lengthBytes && uint64(len(b)-lengthBytes) >= uint64(binary.BigEndian.Uint32(b))
}

// Peek reads until there are n bytes, and returns them. The next call returns them again.
func (r *Reader) Peek(n int) ([]byte, error) {
	r.rewind(n)
	for r.end-r.begin < n {
		r.reserve(n)
		got, err := r.From.Read(r.buf[r.end:])
		r.end += got
		if err != nil && r.end-r.begin < n {
			if err == io.EOF && r.end > r.begin {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return r.buf[r.begin : r.begin+n], nil
}

// rewind uses an empty buffer from its start. n is the number of bytes that the caller needs.
func (r *Reader) rewind(n int) {
	if r.begin == r.end {
		r.begin, r.end = 0, 0
		if len(r.buf) > maxReadBuffer && n <= maxReadBuffer {
			r.buf = nil // it was needed for a large message
		}
	}
}

// reserve ensures that the buffer has free space. n is the number of bytes that the caller needs. The
// buffer only grows as data arrives, so a sender cannot make it large with a false length.
func (r *Reader) reserve(n int) {
	if r.end < len(r.buf) {
		return
	}
	buf := r.buf
	switch {
	case len(buf) == 0:
		buf = make([]byte, minReadBuffer)
	case len(buf) < maxReadBuffer:
		buf = make([]byte, 2*len(buf))
	case r.begin == 0:
		buf = make([]byte, min(8*len(buf), n))
	}
	r.end = copy(buf, r.buf[r.begin:r.end])
	r.buf, r.begin = buf, 0
}
