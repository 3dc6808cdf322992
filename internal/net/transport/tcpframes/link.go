package tcpframes

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

var errNoPong = fmt.Errorf("the peer was silent for %s", transport.Silence)

// Carrier returns the carrier that sends frames. distanceTo says where the node at an address is; nil
// means that all are in other zones.
func Carrier(distanceTo func(addr string) core.Distance) transport.Carrier {
	if distanceTo == nil {
		distanceTo = func(string) core.Distance { return core.OtherZone }
	}
	packers := &sync.Pool{New: func() any { return newPacker() }}
	return transport.Carrier{
		PartBytes: transport.PartBytes,
		Handshake: func(conn net.Conn, addr string, nodes certs.Nodes) (transport.Link, core.Format, error) {
			l := &link{conn: frame.NewConn(conn, maxFrame), packers: packers}
			l.distance = func() core.Distance { return distanceTo(addr) }
			hello, err := l.handshake(nodes)
			if err != nil {
				return nil, 0, err
			}
			l.locate()
			return l, hello.Format, nil
		},
	}
}

// link is a connection to a peer that has sent its hello. The goroutine that receives also sends
// the pings.
type link struct {
	conn     *frame.Conn
	distance func() core.Distance
	sameZone atomic.Bool // the peer is in this zone, where traffic costs less than its compression
	remote   atomic.Bool // the peer is in another datacentre
	packers  *sync.Pool  // of *packer

	writing sync.Mutex // held during a write, until the whole frame is sent; guards the fields below
	rest    []byte     // unsent rest of a frame; writing is locked until it is empty
	packer  *packer    // of the compressed stream; nil if there is none
	local   squeezer   // compresses the messages to a peer in this datacentre
}

var _ transport.Prompt = (*link)(nil)

// handshake sends the preface and reads the peer's hello.
func (l *link) handshake(nodes certs.Nodes) (wire.Hello, error) {
	if _, err := io.WriteString(l.conn, Preface); err != nil {
		return wire.Hello{}, err
	}
	begin, err := l.conn.Peek(len("HTTP"))
	if err != nil {
		return wire.Hello{}, err
	}
	if string(begin) == "HTTP" { // release 0.1 takes the preface for a bad HTTP request
		return wire.Hello{}, &transport.OlderReleaseError{}
	}
	b, err := l.conn.Next()
	if err != nil {
		return wire.Hello{}, err
	}
	return wire.DecodeHello(b, nodes)
}

// locate finds out whether to compress messages. The peer may come to another datacentre later, when an operator
// divides the cluster.
func (l *link) locate() {
	d := l.distance()
	l.sameZone.Store(d == core.SameZone)
	l.remote.Store(d == core.OtherDatacentre)
}

// Receive returns the next answer to a part, and skips the answers to pings.
func (l *link) Receive() (wire.PartAnswer, error) {
	for {
		b, err := l.listen()
		if err != nil {
			return wire.PartAnswer{}, err
		}
		if string(b) != ping {
			return wire.DecodeAnswer(b)
		}
	}
}

// listen returns the next message. If the peer is silent for transport.PingAfter, it sends a ping.
func (l *link) listen() ([]byte, error) {
	if err := l.conn.SetReadDeadline(time.Now().Add(transport.PingAfter)); err != nil {
		return nil, err
	}
	b, err := l.conn.Next()
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return b, err
	}
	until := time.Now().Add(transport.PingTimeout)
	if err := l.conn.SetDeadline(until); err != nil { // this also ends writes that are blocked
		return nil, err
	}
	if err := l.ping(); err != nil {
		return nil, err
	}
	if b, err = l.conn.Next(); errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, errNoPong
	}
	if err != nil {
		return nil, err
	}
	return b, l.conn.SetWriteDeadline(time.Time{})
}

// ping sends a ping, which ends the compressed stream.
func (l *link) ping() error {
	l.locate()
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.packer != nil { // release its memory
		l.packers.Put(l.packer)
		l.packer = nil
	}
	l.local.ping()
	_, err := io.WriteString(l.conn, pingFrame)
	return err
}

// alloc returns memory for the next message. The caller must hold writing, fill the memory, and call pack.
func (l *link) alloc(size int) []byte {
	if l.packer == nil && l.remote.Load() {
		l.packer = l.packers.Get().(*packer)
		l.packer.reset()
	}
	if l.packer == nil {
		return l.conn.Alloc(size)
	}
	return l.packer.alloc(size)
}

// pack puts a message in the memory from alloc into the connection's buffer. It returns the size on the link.
func (l *link) pack(message []byte, envelopes int) int {
	if l.packer == nil {
		return l.packLocal(message, envelopes)
	}
	b, err := l.packer.pack()
	if err != nil { // the message goes uncompressed, and the next one begins a new stream
		b, l.packer = message, nil
	}
	return copy(l.conn.Alloc(len(b)), b)
}

// packLocal is pack for a peer in this datacentre.
func (l *link) packLocal(message []byte, envelopes int) int {
	if l.sameZone.Load() {
		l.local.note(message) // the peer adds plain messages to its dictionary too
		return len(message)
	}
	b := l.local.pack(message, envelopes)
	if len(b) < len(message) {
		copy(l.conn.Alloc(len(b)), b)
	}
	return len(b)
}

// encode puts m into the connection's buffer. The caller must hold writing.
func (l *link) encode(m *transport.Message) {
	m.Begin(l.pack(m.Encode(l.alloc), max(len(m.Envelopes), 1)))
}

// Send sends m as one frame.
func (l *link) Send(m *transport.Message) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.encode(m)
	return l.conn.Send()
}

// Reserve locks writing if the connection can send without blocking. The compression for another
// datacentre would delay the caller.
func (l *link) Reserve() bool { return l.conn.Prompt() && !l.remote.Load() && l.writing.TryLock() }

// SendAtOnce sends as much of m as is possible without blocking. If that is all, it unlocks writing.
func (l *link) SendAtOnce(m *transport.Message) bool {
	if len(m.Envelopes) > 0 {
		l.encode(m)
		if l.rest = l.conn.SendAtOnce(); len(l.rest) > 0 {
			return false
		}
	}
	l.writing.Unlock()
	return true
}

// Finish sends the rest of a frame after SendAtOnce, and unlocks writing.
func (l *link) Finish() error {
	if len(l.rest) == 0 {
		return nil
	}
	defer l.writing.Unlock()
	err := l.conn.Finish(l.rest)
	l.rest = nil
	return err
}

// Close closes the connection.
func (l *link) Close() error { return l.conn.Close() }
